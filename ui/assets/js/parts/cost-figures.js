// Spent, expected and budget, as the Plan page, the timetable's dialogs and the class bar show them.
import { showGap, showMoney, showSums } from "../costs.js";
import { el } from "../dom.js";
import { clock, day, joined } from "../words.js";
import { figure } from "./card.js";

/** @type {(costs: API.Costs, expected: number) => [string, boolean?]} Says how the budget stands, and whether that is a warning. */
function budgetNote({ budget, currencies = [], display, runs_out, used, until, course }, expected) {
  const gap = showGap({ [budget.currency]: budget.amount }, { [budget.currency]: expected }, display);
  if (!budget.currency) return [""];
  if (budget.amount && currencies.length && !currencies.includes(budget.currency))
    return [`Needs an exchange rate to count ${currencies[0]}`, true];
  if (used >= budget.amount) return ["Fully spent", true];
  const at = Math.round(runs_out / 3e5) * 3e5,
    end = runs_out && `Runs out around ${day(at)}, ${clock(at)}`;
  if (expected > budget.amount) return [joined([`${gap} short`, end]), true];
  if (course?.short && !end) return ["Means longer waits", true];
  return end ? [end, true] : [`${gap} ${until ? "to spare" : "left"}`];
}

/** @param {API.Costs} c All three figures count from the budget's start, so that they can be compared. */
export function costFigures(c) {
  const { amount, currency, from } = c.budget;
  const earlier = currency ? (c.spent[currency] ?? 0) - c.used : 0;
  /** @type {(cost: Record<string, number>) => Record<string, number>} */
  const counted = (cost) => (earlier ? { ...cost, [currency]: (cost[currency] ?? 0) - earlier } : cost);
  const show = (/** @type {Record<string, number>} */ cost) => showSums(counted(cost), c.display);
  const expected = c.until ? (c.forecast[currency] ?? 0) - earlier : c.used;
  const hourly = showSums(c.hour, c.display),
    most = c.max_forecast ?? c.forecast_at_max_price,
    highest = most && !(c.course && most[currency] - earlier > amount) && most; // Renting stops at the budget.
  const onlyStorage = c.billed?.every((item) => ["volume", "deployment"].includes(item.kind));
  const [note, warn] = budgetNote(c, expected);
  const all = [
    {
      name: Math.abs(earlier) >= 10_000 ? `Spent since ${day(from)}` : "Spent",
      value: show(c.spent) || "Nothing",
      note: hourly ? `Now ${hourly} an hour${onlyStorage ? ", for storage" : ""}` : "Your own machines count once they have a price",
    },
    {
      name: "Expected in total",
      value: (c.until && show(c.forecast)) || "–",
      note: c.until
        ? highest && `Up to ${show(highest)} ${c.max_forecast ? "at your renting limits" : "at your highest price"}`
        : "No class days ahead",
    },
    { name: "Budget", value: currency ? showMoney(amount, currency, c.display) : "None", note, warn },
  ];
  return { all, expected, warn, total: counted(c.forecast) };
}

/** @type {(f: ReturnType<typeof costFigures>["all"][number]) => HTMLElement} */
export const costFigure = (f) => figure(f.warn ? { ...f, note: el("b.tone", { "data-tone": "hold" }, f.note) } : f);
