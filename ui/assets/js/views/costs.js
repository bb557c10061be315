// The Costs card on the Plan page: spent, expected and budget, with a breakdown.
import { plus, showGap, showSums } from "../costs.js";
import { el, parts } from "../dom.js";
import { named } from "../names.js";
import { button } from "../parts/button.js";
import { fill, folded, section } from "../parts/card.js";
import { costFigure, costFigures } from "../parts/cost-figures.js";
import { table } from "../parts/table.js";
import { plan, unknown } from "../plan.js";
import { courseEstimate } from "../verbs/course-estimate.js";
import { setBudget } from "../verbs/renting.js";
import { span } from "../words.js";
import { dayOfDate } from "../zone.js";
import { drawGPUTime, gpuTimeCard } from "./gpu-time.js";

const figures = el("dl.figures.totals"),
  bar = el("div.spend", { "aria-hidden": "true" }),
  estimate = el("div.pad"),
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
  [loading, figures, bar, estimate, folded("Cost breakdown", "By machine, day and person", [others, Object.values(tables), gpuTimeCard])],
  button("Budget and GPUs", { acts: true, press: () => setBudget() }),
);

/** @param {API.Costs} c */
function drawFigures(c) {
  const { all, expected, warn } = costFigures(c),
    { amount } = c.budget;
  fill(figures, all, "name", costFigure);
  bar.toggleAttribute("data-short", Boolean(warn));
  bar.style.setProperty("--spent", `${(100 * c.used) / amount}%`);
  bar.style.setProperty("--expected", `${(100 * expected) / amount}%`);
}

export function drawCosts() {
  const c = plan?.costs;
  loading.textContent = unknown;
  figures.hidden = !c;
  bar.hidden = !c?.budget.amount;
  estimate.hidden = !c?.course;
  parts(estimate, [["course", c?.course, courseEstimate]]);
  drawGPUTime(plan?.gpu_time);
  if (!c) return;
  drawFigures(c);
  const spent = showSums(c.spent, c.display);
  others.textContent = spent && `This course has cost ${spent}, including ${showSums(c.idle, c.display)} for storage and idle time.`;
  for (const [name, rows] of Object.entries(tables)) {
    /** @type {Record<string, number>} */
    const before = {};
    rows.fill(
      (c[name] ?? []).map((line, key) => {
        const after = plus(before, line.cost),
          shown = showGap(after, before, c.display);
        Object.assign(before, after);
        return { ...line, key, shown };
      }),
    );
  }
}
