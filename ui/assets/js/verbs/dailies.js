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
  const waiting = `${upper(count(d.waiting, "daily", "dailies"))} waiting`;
  const needed = amount(Math.max(1000, d.expected));
  const limit = d.budget ? `for at most ${amount(d.budget, d.currency)}` : "without a limit";
  const made = [`${d.done} done`, d.rendering && `${d.rendering} rendering`, d.failed && `${d.failed} failed`];
  return [
    d.waiting ? `${waiting}, from ${count(d.people, "person", "people")}: roughly ${needed}.` : `${waiting}.`,
    d.until > now() ? `They render from ${clock(d.from)} until ${clock(d.until)}, ${limit}.` : "No night is planned.",
    (d.spent || d.done) && `${made.filter(Boolean).join(", ")}; ${amount(d.spent, d.currency)} spent.`,
  ].filter(Boolean).join(" ");
}

export const stopDailies = can(() => act({ verb: "dailies" }, "Dailies are stopped. The rest waits for the next night."));

export const planDailies = can(() => {
  const d = view.classroom.dailies, planned = d.until > now();
  const from = el("input", { type: "time", value: planned && d.from > now() && clock(d.from) });
  const until = el("input", { type: "time", value: planned ? clock(d.until) : "07:00", required: true });
  const budget = el("input", { type: "number", min: 0.01, step: "any", autofocus: true });
  if (d.budget) budget.value = d.budget / unit(d.currency);
  const units = new Set([...(d.budget ? [d.currency] : []), ...view.nodes.flatMap((n) => n.currency || []), ""]);
  const of = el("select", [...units].map((value) => el("option", { value }, value || "Minutes of GPU time")));
  dialog({
    title: "Plan the dailies", yes: "Render them",
    body: [
      el("p", dailiesWords(d)),
      el("label", labelWithZone("From (empty: now)"), from), el("label", labelWithZone("Until"), until),
      el("label", "Budget (empty: no limit)", budget), el("label", "Counted in", of),
      el("p.quiet", "Everybody gets an equal share, and any other job goes first. ",
        "A GPU machine must stay up. The budget counts rendering only: a rented machine costs money until you stop it."),
    ],
    do: () => {
      if (![from, until, budget].every((field) => field.reportValidity())) return false;
      const night = { from: from.value ? nextTime(from.value, now()) : Math.round(now()), currency: of.value };
      night.until = nextTime(until.value, night.from);
      night.budget = Math.round(budget.value * unit(of.value));
      return act({ verb: "dailies", night }, `Dailies render until ${clock(night.until)}.`);
    },
  });
});
