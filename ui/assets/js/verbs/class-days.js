// Planning, moving and removing class days. The server works out the days and their cost.
import { plus, showGap } from "../costs.js";
import { el } from "../dom.js";
import { post } from "../feed.js";
import { button } from "../parts/button.js";
import { costFigure, costFigures } from "../parts/cost-figures.js";
import { order, plan } from "../plan.js";
import { now, view } from "../store.js";
import { count, upper } from "../words.js";
import { browserZone, day, labelWithZone } from "../zone.js";
import { courseEstimate } from "./course-estimate.js";
import { dailiesWords, scheduleNight } from "./dailies.js";
import { ask, operation } from "./do.js";
import { field, formDialog, openDialog, readFields, reportSaved } from "./form.js";

/** @typedef {API.ClassDay} ClassDay */
/** @typedef {import("../costs.js").Sums} Sums */
/** @typedef {API.TimetableEstimate} Estimate */

/** @type {(classDay: ClassDay) => string} Such as "Monday 18 January". */
export const dateOf = ({ at }) => day(at, { weekday: "long" }).replace(",", "");

/** @type {(...content: unknown[]) => HTMLElement} */
export const warning = (...content) => el("div.trouble", { "data-tone": "hold" }, content);

/** @type {(estimate: Estimate) => unknown[]} */
export function costLines({ costs, added }) {
  if (!costs) return [el("p", "There is no cost estimate, because no machine price is known yet.")];
  const { all, expected, total } = costFigures(costs),
    before = plus(total, added ?? {}, -1),
    extra = showGap(plus(before, added ?? {}), before, costs.display);
  return [
    el("dl.figures", all.map(costFigure)),
    extra && el("p", `This change adds about ${extra}.`),
    costs.course
      ? courseEstimate(costs.course)
      : costs.budget.currency && expected > costs.budget.amount && warning("GPUs stop when the budget is spent, so raise it or plan less."),
  ];
}

/**
 * Opens a form for class days, with an estimate that follows its fields.
 * @param {{ form: "class-days" | "move-day", target?: string, title: string, create?: string, hint: string, body: (values: import("./form.js").Values) => unknown }} options
 */
async function estimateDialog({ form, target = "", body, hint, ...options }) {
  const outcome = el("div.estimate", { role: "status" });
  const content = (/** @type {import("./form.js").Values} */ values) => [body(values), outcome, el("p.quiet.small", hint)];
  const box = /** @type {HTMLDialogElement | undefined} */ (await formDialog({ form, target, ...options, body: content }));
  if (!box) return;
  let latest = 0;

  /** @type {(maximum: number, machines: string) => HTMLElement} */
  const aboveMaximum = (maximum, machines) =>
    warning(
      `Your renting maximum is ${count(maximum, "machine")}, so only ${maximum} of the ${machines} will be rented and counted in the cost.`,
      el(
        "div.line",
        button(
          `Raise the maximum to ${machines}`,
          /** @type {object} */ ({
            press: async () =>
              reportSaved(await ask({ form: "spending", zone: browserZone, fields: { max: machines } }, "api/form")) && update(),
          }),
        ),
      ),
    );

  async function update() {
    const request = ++latest;
    outcome.setAttribute("aria-busy", "true");
    await new Promise((done) => setTimeout(done)); // A field's own handler may change other fields.
    const fields = readFields(box);
    const incomplete = box.querySelector("input:invalid");
    const [why, answer] = incomplete
      ? ["Complete the fields to see the cost."]
      : await post({ form, target, zone: browserZone, fields: { ...fields, dry_run: "true" } }, "api/form");
    if (request !== latest) return;
    /** @type {Estimate | undefined} */
    const estimate = answer?.estimate;
    outcome.removeAttribute("aria-busy");
    outcome.replaceChildren(
      ...el(
        "div",
        !estimate
          ? warning(why || "No estimate is available.")
          : [
              el("b", upper(estimate.summary)),
              estimate.maximum > 0 && aboveMaximum(estimate.maximum, fields.machines),
              costLines(estimate),
              estimate.notes?.map((note) => note !== estimate.costs?.course?.payment && el("p.quiet", note)),
            ],
      ).childNodes,
    );
  }

  box.addEventListener("input", () => update(), { capture: true });
  update();
}

const required = { required: true };

/** @type {(label: string, name: string) => HTMLElement} */
const timeField = (label, name) => field(labelWithZone(label), name, { type: "time", ...required });

export const machinesField = () => field("GPU machines", "machines", { type: "number", min: 1, max: 100, ...required });

const weekdayNames = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

/**
 * The dates, weekdays and hours of new class days.
 * @param {string} start The name of the start time's field.
 * @param {boolean} optional Whether the first day may be left blank.
 */
export function dayFields(start, optional) {
  const first = el("input", { name: "date", type: "date", autofocus: true, required: !optional }),
    last = el("input", { name: "last", type: "date" });
  const weekdays = el(
    "div.weekdays",
    { role: "group", "aria-label": "Weekdays" },
    el("b", "Repeat on"),
    weekdayNames.map((name) =>
      el("label.inline", el("input", { type: "checkbox", name: name.toLowerCase(), "aria-label": name }), name.slice(0, 3)),
    ),
  );
  let chosen = false;
  weekdays.oninput = () => (chosen = true);
  // As on the server, a range of less than a week includes its weekend.
  const suggestWeekend = () => {
    const days = (last.valueAsNumber - first.valueAsNumber) / 86_400_000;
    for (const [name, weekday] of Object.entries({ saturday: 6, sunday: 7 }))
      weekdays.querySelector(`[name=${name}]`).checked = days < 6 && (weekday - first.valueAsDate.getUTCDay()) % 7 <= days;
  };
  first.oninput =
    last.oninput =
    last.onchange =
      () => {
        weekdays.hidden = !last.value || last.value === first.value;
        if (!chosen) suggestWeekend();
      };
  return [
    el(
      "div.field-pair",
      el("label", optional ? "First day to add (optional)" : "First day", first),
      el("label", "Last day (optional)", last),
    ),
    weekdays,
    el("div.field-pair", timeField("Start time", start), timeField("End time", "until")),
  ];
}

/** Plans class days for machines that the workshop doesn't rent. */
export const planDays = operation("forms.class-days.save", () =>
  estimateDialog({
    form: "class-days",
    title: "Plan the course",
    create: "Add to timetable",
    body: () => [dayFields("from", false), machinesField()],
    hint: "Machines warm up 30 minutes before each class, and rented ones are deleted afterwards. The total includes 15 minutes for deleting each, storage and what you have already spent.",
  }),
);

/** @type {(classDay: ClassDay) => boolean} The server allows it for an hour after the end. */
export const canExtend = ({ started, until }) => started && now() < until + 3_600_000;

/**
 * The start and end of a class. An earlier end means the next day, so a start that passes the end moves it too.
 * @param {import("./form.js").Fields} saved
 * @returns {HTMLElement[]}
 */
function linkedTimeFields(saved) {
  const pair = [timeField("Start time", "from"), timeField("End time", "until")];
  const [from, until] = pair.map((label) => /** @type {HTMLInputElement} */ (label.querySelector("input")));
  const [start, end] = [saved.from, saved.until].map((time) => Date.parse(`1970-01-01T${time}Z`));
  from.oninput = () => {
    const hasPassedEnd = start < end && from.valueAsNumber >= end;
    until.valueAsNumber = hasPassedEnd ? (from.valueAsNumber + end - start) % 86_400_000 : end;
  };
  until.oninput = () => (from.oninput = null);
  return pair;
}

export const moveDay = operation("forms.move-day.save", (/** @type {ClassDay} */ classDay) =>
  estimateDialog({
    form: "move-day",
    target: classDay.key,
    title: `${classDay.started ? "Change" : "Move"} the class on ${dateOf(classDay)}`,
    body: ({ fields }) => [
      "date" in fields && field("Date", "date", { type: "date", autofocus: true, ...required }),
      el(
        "div.field-pair",
        "from" in fields ? linkedTimeFields(fields) : timeField("End time", "until"),
        "machines" in fields && machinesField(),
      ),
    ],
    hint: classDay.started ? "This class has started, so its date and start time can't change." : "Its warm-up and class modes move too.",
  }),
);

/** @type {(classDay: ClassDay) => Promise<boolean>} */
const remove = ({ key }) => order({ verb: "timetable/remove-day", name: key });

/** @param {ClassDay} classDay */
function endClass(classDay) {
  const night = view.classroom.dailies,
    needsNight = night.waiting > 0 && !(night.until > now()),
    hasOwnSteps = plan?.steps?.some(
      (step) => step.at > Math.max(now(), classDay.at) && step.at < classDay.until && step.do !== "wind-down",
    );
  const box = openDialog({
    title: "End this class now?",
    danger: !needsNight,
    yes: needsNight ? "Schedule and end…" : "End class",
    do: () => (needsNight ? scheduleNight(() => remove(classDay)) : remove(classDay)), // In this order, its GPUs are kept for the renders.
    also: needsNight && button("End without scheduling", { press: async () => (await remove(classDay)) && box.close() }),
    body: [
      night.waiting > 0 && el("p", dailiesWords(night)),
      el(
        "p",
        `Rented machines will finish their running jobs and then be deleted${night.waiting ? ", unless a scheduled night needs them" : ""}.`,
      ),
      hasOwnSteps && el("p", "The steps that you added to this class will be removed."),
    ],
  });
}

export const removeDay = operation("timetable.remove-day", (/** @type {ClassDay} */ classDay) =>
  classDay.started
    ? endClass(classDay)
    : openDialog({
        danger: true,
        do: () => remove(classDay),
        title: `Remove the class on ${dateOf(classDay)}?`,
        yes: "Remove",
        body: el("p", "All of its steps will be removed, and no machines will be rented for it."),
      }),
);
