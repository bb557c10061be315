// The night in which people's dailies are rendered: its hours and its budget.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { toast } from "../parts/toast.js";
import { now, view } from "../store.js";
import { clock, count, money, span, upper } from "../words.js";
import { browserZone, labelWithZone } from "../zone.js";
import { act, ask, operation } from "./do.js";
import { field, formDialog, reportSaved } from "./form.js";

const amount = (n, currency) => (currency ? money(n, currency) : `${span(n)} of GPU time`);

/** dailiesWords is how they stand, in a few sentences. */
export function dailiesWords(d) {
  const waiting = `${d.waiting ? upper(count(d.waiting, "overnight render")) : "No overnight renders"} waiting`;
  const needed = amount(Math.max(1000, d.expected));
  const limit = d.budget ? `with a budget of ${amount(d.budget, d.currency)}` : view.head.renting ? "paid from the course's budget" : "with no budget limit";
  const made = [`${d.done} finished`, d.rendering && `${d.rendering} rendering`, d.failed && `${d.failed} failed`];
  return [
    d.waiting ? `${waiting} from ${count(d.people, "person", "people")} (about ${needed}).` : `${waiting}.`,
    d.until > now() ? `Scheduled from ${clock(d.from)} to ${clock(d.until)}, ${limit}.` : "Not scheduled yet.",
    (d.spent || d.done) && `${made.filter(Boolean).join(", ")}; ${amount(d.spent, d.currency)} spent${d.currency ? " on rendering, not counting start-up and idle time" : ""}.`,
  ].filter(Boolean).join(" ");
}

export const stopDailies = operation("queue.set-overnight", () => act({ verb: "dailies" }, "Overnight renders stopped. The remaining renders will wait until you schedule them again."));

/** unitSelect offers the current unit, the machines' currencies and GPU time. */
function unitSelect(current) {
  const units = new Set([current, ...view.nodes.flatMap((n) => n.currency || []), ""]);
  return el("select", { name: "unit" }, [...units].map((value) => el("option", { value }, value || "Minutes of GPU time")));
}

/** @type {(costs: API.Costs, days?: API.ClassDay[]) => string} Why the night needs a larger budget, and what can spend it. */
function describeRaise(costs, days) {
  const hasLaterClass = days?.some(({ at }) => at > now() && at >= (view.classroom.dailies.from || 0));
  return [
    hasLaterClass ? "The rest of the budget is reserved for your classes," : "Too little of the budget is left,",
    "so these renders may not start or finish.",
    hasLaterClass && "The new amount includes a margin for a two-hour job. You only pay for the time that the GPU runs.",
    costs.course?.short && "The budget also limits your classes, so they can spend part of the increase on more or faster GPUs.",
  ].filter(Boolean).join(" ");
}

/** @param {() => unknown} [then] Runs once the night and its budget have been saved. */
export async function scheduleNight(then) {
  const [, { costs, days }] = await get("api/plan");
  const [currency, needed] = Object.entries(costs?.night_budget ?? {})[0] ?? [];
  const raise = el("input", { type: "checkbox", checked: Boolean(needed) });
  const box = await formDialog({
    form: "overnight", title: "Schedule overnight renders", create: "Schedule", saveUnchanged: Boolean(needed || then),
    body: ({ fields }) => [
      el("p", dailiesWords(view.classroom.dailies)),
      field(`${labelWithZone("Start time")}, or leave blank to start now`, "from", { type: "time" }),
      field(labelWithZone("End time"), "until", { type: "time", required: true, autofocus: true }),
      fields.budget && [field("Budget (leave blank for no limit)", "budget"), el("label", "Budget unit", unitSelect(fields.unit))],
      needed && el("p.trouble", { "data-tone": "hold" }, describeRaise(costs, days)),
      needed && el("label.inline", raise, `Raise the course's budget to ${money(needed, currency)}`),
      el("p.quiet", "Everyone gets an equal share of GPU time. Regular jobs take priority, and renders start two minutes after the last regular job. ",
        "Unless renting is on, a GPU machine must stay online. Machines that you started yourself can keep billing while renders wait. ",
        fields.budget ? "The budget only covers rendering time, so idle time on rented machines costs extra." : "A rented GPU only uses money that your classes don't need."),
    ],
    saved: async (words, _, isEdited) => {
      if (isEdited || !raise.checked) toast(words);
      if (raise.checked) reportSaved(await ask({ form: "budget", zone: browserZone, fields: { amount: String(needed / 1e6), currency } }, "api/form"));
      then?.();
    },
  });
  const main = needed && box?.querySelector("[data-yes]");
  if (!main) return;
  raise.onchange = () => (main.textContent = raise.checked ? "Raise budget and schedule" : "Schedule");
  raise.onchange();
}

export const planDailies = operation("forms.overnight.save", () => scheduleNight());
