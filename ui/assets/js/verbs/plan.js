// The timetable's steps, and a machine's price.
import { el } from "../dom.js";
import { order } from "../plan.js";
import { labelWithZone } from "../zone.js";
import { can } from "./do.js";
import { field, formDialog } from "./form.js";

export { planCourse, setBudget } from "./renting.js";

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

export const setPrice = can((n) => formDialog({
  form: "price", target: n.id, title: `Set price for ${n.name}`,
  body: () => [field("Price per hour", "amount", { ...required, ...focused }), field("Currency", "currency", required)],
}));
