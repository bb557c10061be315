// The Plan page: the timetable and its cost, then the course and its rehearsal.
import { showBudget, showSums } from "../costs.js";
import { el, parts } from "../dom.js";
import { button } from "../parts/button.js";
import { fill, folded, more, row, section } from "../parts/card.js";
import { pill } from "../parts/pill.js";
import { progress } from "../parts/progress.js";
import { table } from "../parts/table.js";
import { followPlan, plan, unknown } from "../plan.js";
import { needs, personOf } from "../status.js";
import { now, view } from "../store.js";
import { dateOf, moveDay, removeDay } from "../verbs/class-days.js";
import * as verbs from "../verbs/plan.js";
import { rehearse, rehearseOnRental } from "../verbs/rehearse.js";
import { clock, count, day, span, sums } from "../words.js";
import { dayOfDate } from "../zone.js";
import { archiveCards, courseCard, drawCourse } from "./course.js";
import { fixButtons, problemRow } from "./fixes.js";
import { drawGPUTime, gpuTimeCard } from "./gpu-time.js";
import { attemptPanel, drawAttempt, isRehearsing } from "./rehearsal.js";
import { drawReport, rehearsalReport } from "./rehearsal-report.js";

export const title = "Plan";

const steps = el("ul.list"), totals = el("ul.list.totals"), risks = el("ul.list.problems");
const rented = el("p.verdict"), begin = el("div.line");
const when = (at) => `${day(at)}, ${clock(at)}`;
const act = (words, press, how) => button(words, { acts: true, press: () => press(), ...how });

/** These risks to money are also shown where the timetable is changed. */
const timetableRisks = ["days-outside-course", "days-in-other-zone", "budget-below-timetable"];

const costs = Object.entries({ machines: "Machine", days: "Day", people: "Person" }).map(([key, head]) => [key, table(`Costs by ${head.toLowerCase()}`, [
  { head, cell: (l) => (key === "days" ? dayOfDate(l.name) : key === "people" ? personOf(view, l.name).title : l.name) },
  { head: key === "people" ? "GPU time" : "Time rented", class: "tight", cell: (l) => span(l.millis) },
  { head: "Cost", cell: (l) => l.shown },
], { key: "key" })]);

const page = el("div.page",
  el("div.halves",
    section("Timetable", [rented, risks, steps], act("Plan class days", verbs.planDay, { icon: "plus", look: "main" }),
      more("the timetable", [{ words: "Add a step", hint: "Schedule a class mode or a warm-up.", run: verbs.addStep }])),
    el("div.stack",
      section("Costs", [totals, folded("Cost breakdown", "By machine, day and person", [costs.map(([, rows]) => rows), gpuTimeCard])],
        act("Set budget", verbs.setBudget), more("costs", [{ words: "Show costs in your currency", run: verbs.setRate }])),
      courseCard)),
  section("Rehearsal", [el("p.verdict.quiet", "Runs each template on a GPU, so that you find problems before class."), rehearsalReport], begin),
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

/** @type {(d: ClassDay & { steps: { id: number }[], expanded: boolean }) => HTMLElement} */
function classDay(d) {
  const { id } = d.steps.at(-1), name = `the class on ${dateOf(d)}`;
  const machines = d.machines ? count(d.machines, "GPU machine") : "No warm-up";
  const limited = d.maximum > 0 && !d.finished && el("span.sub.tone", { "data-tone": "hold" }, `Only ${d.maximum} will be rented (your renting maximum)`);
  const toggleSteps = () => {
    if (!expanded.delete(id)) expanded.add(id);
    draw();
  };
  const hours = `${clock(d.at)} to ${day(d.at) === day(d.until) ? clock(d.until) : when(d.until)}`;
  return el("li.class-day", el("div.grow", el("b", dateOf(d)), el("span.sub", `${hours} · ${machines}`), limited),
    d.started && (d.finished ? pill("Done", "none") : pill("In progress", "go")),
    more(name, [
      !d.finished && { words: d.started ? "Change end time or machines" : "Move", run: () => moveDay(d) },
      { words: d.expanded ? "Hide steps" : "Show steps", acts: false, run: toggleSteps },
      "-", !d.finished && { words: d.started ? "End now" : "Remove", danger: true, run: () => removeDay(d) },
    ]), d.expanded && el("ul.list", d.steps.map(step)));
}

/** @type {() => object[]} The class days with their steps, and the steps outside them, in order of time. */
function timetableRows() {
  const all = plan?.steps ?? [];
  const days = (plan?.days ?? []).map((d) => ({ ...d, steps: all.filter((s) => s.day === d.key) }));
  for (const d of days) d.expanded = expanded.has(d.steps.at(-1).id);
  return [...days, ...all.filter((s) => !s.day).map((s) => ({ ...s, key: s.id }))].sort((a, b) => a.at - b.at);
}

function totalsOf(c) {
  const b = c.budget, lasts = c.runs_out ? `. Expected to run out around ${when(Math.round(c.runs_out / 3e5) * 3e5)}` : "";
  const show = (cost) => showSums(cost, c.display), budget = showBudget(c);
  return [
    sums(c.spent)
      ? { name: `${show(c.spent)} spent so far`, line: sums(c.idle) && `Includes ${show(c.idle)} for idle time` }
      : { name: "Nothing spent so far", line: "Your own machines only count if you set their price on the Machines page." },
    sums(c.hour) && { name: `Currently ${show(c.hour)} per hour`, line: c.billed?.every((item) => ["volume", "deployment"].includes(item.kind)) && "For storage, which is billed even when no GPU is running" },
    sums(c.forecast) && { name: `About ${show(c.forecast)} in total`, line: `By ${when(c.until)}, including the timetable, storage and what you have already spent` },
    c.forecast_at_max_price && {
      name: `Up to ${show(c.forecast_at_max_price)} at your highest price`,
      line: "If cheaper GPUs are sold out for every class. Renting still stops when the budget is spent.",
    },
    c.max_forecast && {
      name: `Up to ${show(c.max_forecast)} with extra machines`,
      line: "If the target wait keeps your maximum number of machines running in every class. Renting still stops when the budget is spent.",
    },
    plan.renting?.on && sums(plan.renting.balance) && { name: `Verda balance of ${show(plan.renting.balance)}`, line: "Prepaid, and separate from your budget. Top it up in the Verda console." },
    budget.uncounted && { name: `Budget of ${budget.total}`, line: `It isn't counting your costs in ${budget.uncounted}. Choose Set budget and enter an exchange rate.` },
    !budget.uncounted && (b.amount || b.zero) && {
      name: `Budget of ${budget.total}`, line: `${budget.used} spent since ${day(b.from)}${lasts}`,
      percent: b.zero ? 100 : Math.min(100, Math.floor((100 * c.used) / b.amount)),
    },
  ].filter(Boolean);
}

const total = ({ name, line, percent }) =>
  row(name, [line, percent >= 0 && progress(percent, "Budget spent", percent >= 100 ? "bad" : percent >= 80 && "hold")]);

const keyed = (all = []) => all.map((one, key) => ({ ...one, key }));

export function draw() {
  drawCourse();
  parts(begin, [
    ["rehearse", !isRehearsing(), () => act("Rehearse", rehearse, { icon: "play" })],
    ["more", !isRehearsing() && view.head.renting, () => more("the rehearsal", [{ words: "Rehearse on a newly rented GPU", run: rehearseOnRental }])],
  ]);
  drawAttempt();
  drawReport();
  drawGPUTime(plan?.gpu_time);
  fill(risks, needs(view, now()).filter((n) => timetableRisks.includes(n.condition.code)), "key",
    (n) => problemRow(n, fixButtons(n.condition).filter((b) => b.hasAttribute("data-acts"))));
  const hours = plan?.steps.length ? plan.rented_hours : null;
  rented.hidden = !hours?.words;
  rented.textContent = hours?.words ?? "";
  fill(steps, timetableRows(), "key", (item) => (item.steps ? classDay(item) : step(item)), unknown || "Nothing scheduled. Plan your class days to have GPUs ready on time, and to see what they will cost.");
  fill(totals, plan ? totalsOf(plan.costs) : [], "name", total, unknown);
  for (const [key, rows] of costs) rows.fill(keyed(plan?.costs[key]).map((l) => ({ ...l, shown: showSums(l.cost, plan.costs.display) })));
}
