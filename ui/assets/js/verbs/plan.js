// The timetable and the budget.
import { el } from "../dom.js";
import { order } from "../plan.js";
import { labelWithZone } from "../zone.js";
import { can } from "./do.js";
import { field, formDialog } from "./form.js";

export { planDay } from "./class-days.js";

const required = { required: true }, focused = { autofocus: true };
const date = (label, name) => field(label, name, { type: "date", ...required });
const time = (label, name, more) => field(labelWithZone(label), name, { type: "time", ...required, ...more });
const number = (label, name) => field(label, name, { type: "number", min: 1, ...required });
const hint = (...words) => el("p.quiet", words);

const kinds = {
  demo: "Demo", "hands-off": "Instructor only", sprint: "Job limit", free: "Normal", "warm-up": "Warm up", "wind-down": "Wind down", end: "End of class",
};

export const addStep = can(() => formDialog({
  form: "new-step", title: "Add a step", create: "Add",
  body: () => [
    el("label", "Step", el("select", { name: "kind" }, Object.entries(kinds).map(([value, words]) => el("option", { value }, words)))),
    date("Date", "date"), time("Time", "time"), number("Jobs per person (Job limit only) or number of machines (Warm up only)", "n"),
  ],
}));

export const moveStep = can((s) => formDialog({
  form: "step", target: String(s.id), title: "Reschedule step",
  body: () => [date("Date", "date"), time("Time", "time", focused), hint(s.words)],
}));

export const skipStep = can((s) =>
  order({ verb: s.skipped ? "timetable/unskip" : "timetable/skip", step: s.id }, () => skipStep({ ...s, skipped: !s.skipped })));
export const removeStep = can((s) => order({ verb: "timetable/remove", step: s.id }));

export const setBudget = can(() => formDialog({
  form: "budget", title: "Set budget",
  body: () => [
    field("Amount (leave blank for no budget)", "amount", focused), field("Currency", "currency", required), date("Start date", "since"),
    field("Billing currency of your machines", "from", required), field("Exchange rate (if the two currencies differ)", "rate", { placeholder: "For example, 1.65 if 1 EUR costs you 1.65 AUD" }),
    hint("You'll be warned at 50% and 80%. At 100%, rented machines finish their running jobs and stop accepting new ones. ",
      "Machines rented through ComfyuME are then deleted. You'll keep paying for any others until you delete them. A budget of 0 is treated as fully spent."),
  ],
}));

export const setRate = can(() => formDialog({
  form: "rate", title: "Show costs in your currency",
  body: () => [
    field("Billing currency", "from", required), field("Your currency", "currency", required),
    field("Exchange rate (leave blank for no conversion)", "amount", focused),
    hint("For example, enter 1.65 if 1 EUR costs you 1.65 AUD. The rate isn't updated automatically, and doesn't change what you are billed. A budget in your currency keeps its amount."),
  ],
}));

export const setPrice = can((n) => formDialog({
  form: "price", target: n.id, title: `Set price for ${n.name}`,
  body: () => [field("Price per hour", "amount", { ...required, ...focused }), field("Currency", "currency", required)],
}));
