// The rehearsal, the timetable and the budget.
import { el } from "../dom.js";
import { dialog } from "../parts/dialog.js";
import { order, plan } from "../plan.js";
import { now, view } from "../store.js";
import { addDays, clock, isoDate, labelWithZone, parseTime } from "../zone.js";
import { can } from "./do.js";

export const rehearse = can(() => order("rehearsal/begin"));
export const stopRehearsal = can(() => order("rehearsal/stop"));

const field = (type, value, more) => el("input", { type, value, required: true, ...more });
const date = (ms) => field("date", isoDate(ms));
const at = (day, time) => parseTime(day.value, time?.value);

/** form is a dialog of fields by their labels, which sends when all are filled in. */
const form = (title, yes, fields, send, hint) => dialog({
  title, yes, body: [Object.entries(fields).map(([words, f]) => el("label", f.type === "time" ? labelWithZone(words) : words, f)), hint && el("p.quiet", hint)],
  do: () => Object.values(fields).every((f) => f.reportValidity()) && send(),
});

export const planDay = can(() => {
  const day = field("date", addDays(isoDate(now()), 1)), from = field("time", "09:00"), until = field("time", "17:00");
  const n = field("number", 1, { min: 1 });
  form("Plan a day", "Add to timetable", { Date: day, "Start time": from, "End time": until, "GPU machines": n },
    () => order("timetable/day", { at: at(day, from), until: at(day, until), n: Number(n.value) }),
    `Warm-up begins 30 minutes before class. ${plan?.renting?.on ? "The machines are rented automatically and deleted after class."
      : "Start the GPU machines before then, or go to Machines and turn on renting."}`);
});

const kinds = {
  demo: "Demo", "hands-off": "Instructor only", sprint: "Job limit", free: "Normal", "warm-up": "Warm up", "wind-down": "Wind down", end: "End of class",
};

export const addStep = can(() => {
  const next = plan?.steps.find((s) => !s.done)?.at ?? now();
  const day = date(next), time = field("time", ""), n = field("number", 1, { min: 1 });
  const kind = el("select", Object.entries(kinds).map(([value, words]) => el("option", { value }, words)));
  form("Add a step", "Add", { Step: kind, Date: day, Time: time, "Jobs per person (Job limit only) or number of machines (Warm up only)": n },
    () => order("timetable/add", { name: kind.value, at: at(day, time), n: Number(n.value) }));
});

export const moveStep = can((s) => {
  const day = date(s.at), time = field("time", clock(s.at), { autofocus: true });
  form("Reschedule step", "Save", { Date: day, Time: time }, () => order("timetable/move", { step: s.id, at: at(day, time) }), s.words);
});

export const skipStep = can((s) =>
  order(s.skipped ? "timetable/unskip" : "timetable/skip", { step: s.id }, () => skipStep({ ...s, skipped: !s.skipped })));
export const removeStep = can((s) => order("timetable/remove", { step: s.id }));

const currency = (known) => field("text", known || view.nodes.find((n) => n.currency)?.currency || "EUR", { pattern: "[A-Za-z]{3}" });

export const setBudget = can(() => {
  const was = plan?.costs.budget ?? {}, unit = currency(was.currency), since = date(was.from || now());
  const amount = field("number", was.zero ? 0 : was.amount / 1e6 || null, { required: false, min: 0, step: 0.01, autofocus: true });
  form("Set budget", "Save", { "Amount (leave blank for no budget)": amount, Currency: unit, "Start date": since },
    () => order("cost/budget", { amount: amount.value && `${amount.value} ${unit.value}`, at: at(since) }),
    "You'll be warned at 50% and 80%. At 100%, rented machines finish their running jobs and stop accepting new ones. "
      + "Machines rented through ComfyuME are then deleted. You'll keep paying for any others until you delete them. A budget of 0 is treated as fully spent.");
});

export const setRate = can(() => {
  const was = plan?.costs.display ?? {};
  const from = currency(was.from || plan?.costs.budget.currency || Object.keys(plan?.costs.spent ?? {})[0]), unit = currency(was.currency || "AUD");
  const rate = field("number", was.rate / 1e6 || null, { required: false, min: 0.000001, step: "any", autofocus: true });
  form("Show costs in your currency", "Save", { "Billing currency": from, "Your currency": unit, "Exchange rate (leave blank for no conversion)": rate },
    () => order("cost/rate", { name: from.value.toUpperCase(), amount: rate.value && `${rate.value} ${unit.value}` }),
    "For example, enter 1.65 if 1 EUR costs you 1.65 AUD. The rate isn't updated automatically, and doesn't change what you are billed.");
});

export const setPrice = can((n) => {
  const amount = field("number", n.price / 1e6 || null, { min: 0, step: "any", autofocus: true }), unit = currency(n.currency);
  form(`Set price for ${n.name}`, "Save", { "Price per hour": amount, Currency: unit },
    () => order("cost/price", { name: n.id, amount: `${amount.value} ${unit.value}` }));
});
