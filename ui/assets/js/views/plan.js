// The Plan page: costs, renting and the timetable, then the course and its rehearsal.
import { el, parts } from "../dom.js";
import { button } from "../parts/button.js";
import { fill, more, row, section } from "../parts/card.js";
import { pill } from "../parts/pill.js";
import { followPlan, plan, unknown } from "../plan.js";
import { needs } from "../status.js";
import { now, view } from "../store.js";
import { canExtend, dateOf, moveDay, removeDay } from "../verbs/class-days.js";
import * as verbs from "../verbs/plan.js";
import { rehearse, rehearseOnRental } from "../verbs/rehearse.js";
import { clock, count, day } from "../words.js";
import { archiveCards, courseCard, drawCourse } from "./course.js";
import { costsCard, drawCosts } from "./costs.js";
import { fixButtons, problemRow } from "./fixes.js";
import { attemptPanel, drawAttempt, isRehearsing } from "./rehearsal.js";
import { drawReport, rehearsalReport } from "./rehearsal-report.js";
import { drawRenting, rentingCard } from "./renting.js";

export const title = "Plan";

const steps = el("ul.list"), risks = el("ul.list.problems");
const rented = el("p.pad.summary-line"), begin = el("div.line");
const when = (at) => `${day(at)}, ${clock(at)}`;
const act = (words, press, how) => button(words, { acts: true, press: () => press(), ...how });

/** These risks to money are also shown where the timetable is changed. */
const timetableRisks = ["days-outside-course", "days-in-other-zone"];

const page = el("div.page",
  el("div.halves.plan",
    el("div.stack", costsCard,
      section("Timetable", [risks, steps, rented], act("Plan the course", verbs.planCourse, { icon: "plus", look: "main" }),
        more("the timetable", [{ words: "Add a step", hint: "Schedule a class mode or a warm-up.", run: verbs.addStep }]))),
    el("div.stack", rentingCard,
      section("Rehearsal", [el("p.verdict.quiet", "Runs each template on a GPU, so that you find problems before class."), rehearsalReport], begin),
      courseCard)),
  archiveCards);

export function mount(main) {
  main.replaceChildren(page);
  rehearsalReport.before(attemptPanel); // The checklist shows it too.
  draw();
  followPlan(page, draw);
}

const step = (s) => row(when(s.at), s.words, (s.skipped || s.done) && pill(s.skipped ? "Skipped" : "Done", "none"),
  !s.done && more(`the step on ${when(s.at)}`, [
    { words: "Reschedule", run: () => verbs.moveStep(s) },
    { words: s.skipped ? "Don't skip" : "Skip", run: () => verbs.skipStep(s) },
    "-", { words: "Remove", danger: true, run: () => verbs.removeStep(s) },
  ]));

/** @typedef {import("../verbs/class-days.js").ClassDay} ClassDay */

/** @type {Set<number>} The class days whose steps are shown, by the ID of their last step. */
const expanded = new Set();

/** @type {(d: ClassDay & { steps: { id: number }[], expanded: boolean, elastic: boolean }) => HTMLElement} */
function classDay(d) {
  const { id } = d.steps.at(-1), name = `the class on ${dateOf(d)}`;
  const machines = d.machines ? count(d.machines, "GPU machine") + (d.elastic ? " or more" : "") : "No warm-up";
  const limited = d.maximum > 0 && !d.finished && el("span.sub.tone", { "data-tone": "hold" }, `Only ${d.maximum} will be rented (your renting maximum)`);
  const toggleSteps = () => {
    if (!expanded.delete(id)) expanded.add(id);
    draw();
  };
  const hours = `${clock(d.at)} to ${day(d.at) === day(d.until) ? clock(d.until) : when(d.until)}`;
  return el("li.class-day", el("div.grow", el("b", dateOf(d)), el("span", hours), el("span.quiet", machines), limited),
    d.started && (d.finished ? pill("Done", "none") : pill(now() < d.at ? "Warming up" : "In progress", "go")),
    more(name, [
      !d.finished && { words: d.started ? "Change end time or machines" : "Move", run: () => moveDay(d) },
      d.finished && canExtend(d) && { words: "Extend", run: () => moveDay(d) },
      { words: d.expanded ? "Hide steps" : "Show steps", acts: false, run: toggleSteps },
      "-", !d.finished && { words: d.started ? "End now" : "Remove", danger: true, run: () => removeDay(d) },
    ]), d.expanded && el("ul.list", d.steps.map(step)));
}

/** @type {(d: ClassDay) => boolean} Whether the target wait may add machines to a class. */
const isElastic = (d) => !d.finished && plan.renting.on && plan.renting.target_wait_seconds > 0 && d.machines < plan.renting.max_machines;

/** @type {() => object[]} The class days with their steps, and the steps outside them, in order of time. */
function timetableRows() {
  const all = plan?.steps ?? [];
  const days = (plan?.days ?? []).map((d) => ({ ...d, elastic: isElastic(d), steps: all.filter((s) => s.day === d.key) }));
  for (const d of days) d.expanded = expanded.has(d.steps.at(-1).id);
  return [...days, ...all.filter((s) => !s.day).map((s) => ({ ...s, key: s.id }))].sort((a, b) => a.at - b.at);
}

export function draw() {
  drawCourse();
  parts(begin, [
    ["rehearse", !isRehearsing(), () => act("Rehearse", rehearse, { icon: "play" })],
    ["more", !isRehearsing() && view.head.renting, () => more("the rehearsal", [{ words: "Rehearse on a newly rented GPU", run: rehearseOnRental }])],
  ]);
  drawAttempt();
  drawReport();
  drawCosts();
  drawRenting();
  fill(risks, needs(view, now()).filter((n) => timetableRisks.includes(n.condition.code)), "key",
    (n) => problemRow(n, fixButtons(n.condition).filter((b) => b.hasAttribute("data-acts"))));
  const { millis, warning } = plan?.rented_hours ?? {}, bound = plan?.days?.some(isElastic) ? "At least" : "Up to";
  const off = millis && !plan.renting.on && "Renting is off, so the workshop won't rent them.";
  rented.textContent = [millis && `${bound} ${count(Math.max(0.1, Number((millis / 3_600_000).toFixed(1))), "hour")} of machine time to come, including warm-ups.`, off, warning].filter(Boolean).join(" ");
  fill(steps, timetableRows(), "key", (item) => (item.steps ? classDay(item) : step(item)), unknown || "Nothing scheduled. Plan the course to have GPUs ready on time, and to see what they will cost.");
}
