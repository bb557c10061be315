// The Costs card on the Plan page: spent, expected and budget, with a breakdown.
import { showMoney, showSums } from "../costs.js";
import { el } from "../dom.js";
import { named } from "../names.js";
import { button } from "../parts/button.js";
import { figure, fill, folded, section } from "../parts/card.js";
import { table } from "../parts/table.js";
import { plan, unknown } from "../plan.js";
import { setBudget } from "../verbs/renting.js";
import { clock, day, joined, span } from "../words.js";
import { dayOfDate } from "../zone.js";
import { drawGPUTime, gpuTimeCard } from "./gpu-time.js";

const figures = el("dl.figures.totals"),
  bar = el("div.spend", { "aria-hidden": "true" }),
  loading = el("p.verdict.quiet"),
  others = el("p.verdict.quiet");

/** @type {(head: string, time: string, name: (name: string) => string) => any} */
const costTable = (head, time, name) =>
  table(
    `Costs by ${head.toLowerCase()}`,
    [
      { head, cell: (line) => name(line.name) },
      { head: time, class: "tight", cell: (line) => span(line.millis) },
      { head: "Cost", class: "tight", cell: (line) => line.shown },
    ],
    { key: "key" },
  );

const tables = {
  machines: costTable("Machine", "Time rented", named),
  days: costTable("Day", "Time rented", dayOfDate),
  people: costTable("Person", "GPU time", String),
};

export const costsCard = section(
  "Costs",
  [loading, figures, bar, folded("Cost breakdown", "By machine, day and person", [others, Object.values(tables), gpuTimeCard])],
  button("Budget and GPUs", { acts: true, press: () => setBudget() }),
);

/** @type {(costs: API.Costs, expected: number) => [string, boolean?]} Says how the budget stands, and whether that is a warning. */
function budgetNote({ budget, currencies = [], display, runs_out, used, until }, expected) {
  const gap = showMoney(Math.abs(budget.amount - expected), budget.currency, display);
  if (!budget.currency) return [""];
  if (budget.amount && currencies.length && !currencies.includes(budget.currency))
    return [`Needs an exchange rate to count ${currencies[0]}`, true];
  if (used >= budget.amount) return ["Fully spent", true];
  const at = Math.round(runs_out / 3e5) * 3e5,
    end = runs_out && `Runs out around ${day(at)}, ${clock(at)}`;
  if (expected > budget.amount) return [joined([`${gap} short`, end]), true];
  return end ? [end, true] : [`${gap} ${until ? "to spare" : "left"}`];
}

/** @param {API.Costs} c All three figures count from the budget's start, so that they can be compared. */
function drawFigures(c) {
  const { amount, currency, from } = c.budget;
  const earlier = currency ? (c.spent[currency] ?? 0) - c.used : 0;
  /** @type {(cost: Record<string, number>) => string} */
  const show = (cost) => showSums(earlier ? { ...cost, [currency]: (cost[currency] ?? 0) - earlier } : cost, c.display);
  const expected = c.until ? (c.forecast[currency] ?? 0) - earlier : c.used;
  const hourly = showSums(c.hour, c.display),
    highest = c.max_forecast ?? c.forecast_at_max_price;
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
        ? highest && `Up to ${show(highest)} ${c.max_forecast ? "with extra machines" : "at your highest price"}`
        : "No class days ahead",
    },
    { name: "Budget", value: currency ? showMoney(amount, currency, c.display) : "None", note, warn },
  ];
  fill(figures, all, "name", (f) => figure(f.warn ? { ...f, note: el("b.tone", { "data-tone": "hold" }, f.note) } : f));
  bar.toggleAttribute("data-short", Boolean(warn));
  bar.style.setProperty("--spent", `${(100 * c.used) / amount}%`);
  bar.style.setProperty("--expected", `${(100 * expected) / amount}%`);
}

export function drawCosts() {
  const c = plan?.costs;
  loading.textContent = unknown;
  figures.hidden = !c;
  bar.hidden = !c?.budget.amount;
  drawGPUTime(plan?.gpu_time);
  if (!c) return;
  drawFigures(c);
  const spent = showSums(c.spent, c.display);
  others.textContent = spent && `This course has cost ${spent}, including ${showSums(c.idle, c.display)} for storage and idle time.`;
  for (const [name, rows] of Object.entries(tables))
    rows.fill((c[name] ?? []).map((line, key) => ({ ...line, key, shown: showSums(line.cost, c.display) })));
}
