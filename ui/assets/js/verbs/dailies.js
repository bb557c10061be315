// The night in which people's dailies are rendered: its hours and its budget.
import { el } from "../dom.js";
import { dialog } from "../parts/dialog.js";
import { now, view } from "../store.js";
import { clock, count, money, span, upper } from "../words.js";
import { labelWithZone, nextTime } from "../zone.js";
import { act, can } from "./do.js";

const amount = (n, currency) => (currency ? money(n, currency) : `${span(n)} of GPU time`);
const unit = (currency) => (currency ? 1e6 : 60_000);

/** dailiesWords is how they stand, in a few sentences. */
export function dailiesWords(d) {
  const waiting = `${upper(count(d.waiting, "overnight render"))} waiting`;
  const needed = amount(Math.max(1000, d.expected));
  const limit = d.budget ? `with a budget of ${amount(d.budget, d.currency)}` : "with no budget limit";
  const made = [`${d.done} finished`, d.rendering && `${d.rendering} rendering`, d.failed && `${d.failed} failed`];
  return [
    d.waiting ? `${waiting} from ${count(d.people, "person", "people")} (about ${needed}).` : `${waiting}.`,
    d.until > now() ? `Scheduled from ${clock(d.from)} to ${clock(d.until)}, ${limit}.` : "Not scheduled yet.",
    (d.spent || d.done) && `${made.filter(Boolean).join(", ")}; ${amount(d.spent, d.currency)} spent.`,
  ].filter(Boolean).join(" ");
}

export const stopDailies = can(() => act({ verb: "dailies" }, "Overnight renders stopped. The remaining renders will wait until you schedule them again."));

export const planDailies = can(() => {
  const d = view.classroom.dailies, planned = d.until > now();
  const from = el("input", { type: "time", value: planned && d.from > now() && clock(d.from) });
  const until = el("input", { type: "time", value: planned ? clock(d.until) : "07:00", required: true });
  const budget = el("input", { type: "number", min: 0.01, step: "any", autofocus: true });
  if (d.budget) budget.value = d.budget / unit(d.currency);
  const units = new Set([...(d.budget ? [d.currency] : []), ...view.nodes.flatMap((n) => n.currency || []), ""]);
  const of = el("select", [...units].map((value) => el("option", { value }, value || "Minutes of GPU time")));
  dialog({
    title: "Schedule overnight renders", yes: "Schedule",
    body: [
      el("p", dailiesWords(d)),
      el("label", `${labelWithZone("Start time")}, or leave blank to start now`, from), el("label", labelWithZone("End time"), until),
      el("label", "Budget (leave blank for no limit)", budget), el("label", "Budget unit", of),
      el("p.quiet", "Everyone gets an equal share of GPU time, and regular jobs take priority. ",
        "At least one GPU machine must stay online. The budget only covers rendering time, so idle time on rented machines costs extra."),
    ],
    do: () => {
      if (![from, until, budget].every((field) => field.reportValidity())) return false;
      const night = { from: from.value ? nextTime(from.value, now()) : Math.round(now()), currency: of.value };
      night.until = nextTime(until.value, night.from);
      night.budget = Math.round(budget.value * unit(of.value));
      return act({ verb: "dailies", night }, `Overnight renders scheduled until ${clock(night.until)}.`);
    },
  });
});
