// The rehearsal report's time and cost per take, for each type of GPU that has been tried.
import { showMoney } from "../costs.js";
import { el, parts } from "../dom.js";
import { section } from "../parts/card.js";
import { table } from "../parts/table.js";
import { view } from "../store.js";
import { bytes, day } from "../words.js";
import { fasterWords, refreshSpeeds, speedOf, takeTime } from "./template-speed.js";

/**
 * @typedef {API.TakeTime} Take
 * @typedef {Take & { title: string, slow: string }} Row
 * @typedef {API.GPUTypeTimes} GPUType
 * @typedef {import("../costs.js").DisplayRate} DisplayRate
 */

const body = el("div");

export const takeTimesCard = section("Time and cost per take", [
  body,
  el(
    "p.quiet.pad.small",
    "The first take includes loading the models. Later takes are timed from a second take with a new prompt. Costs exclude idle time.",
  ),
]);

/** @type {Record<string, string>} */
const kernels = {
  on: "on",
  off: "off, so fp8 and other quantised models run more slowly. They need PyTorch for CUDA 13, and a driver that supports it",
};

/** @type {(gpu: GPUType & { takes: Row[] }, display?: DisplayRate) => HTMLElement} */
function gpuType(gpu, display) {
  /** @type {(millis?: number, cost?: number, currency?: string) => unknown} A take can cost less than a cent. */
  const figures = (millis, cost, currency) =>
    !millis ? "Unknown" : [takeTime(millis), cost > 0 && el("span.sub", showMoney(cost, currency, display, 3))];
  const name = gpu.device || gpu.type || "Unknown GPU";
  const rows = table(
    `Time and cost per take on ${name}`,
    [
      {
        head: "Template",
        class: "wraps",
        cell: (/** @type {Row} */ r) => [
          r.title,
          r.slow && el("span.sub", `Slow version. ${r.slow} `, el("a", { href: "#templates" }, "Open Templates")),
        ],
      },
      { head: "First take", class: "tight", cell: (/** @type {Row} */ r) => figures(r.first_millis, r.first_cost, r.currency) },
      {
        head: "Later takes",
        class: "tight",
        cell: (/** @type {Row} */ r) => [
          figures(r.warm_millis, r.warm_cost, r.currency),
          r.warm_millis > 0 && !r.warm_measured && el("span.sub", "Estimated"),
        ],
      },
    ],
    { key: "template" },
  );
  rows.fill(gpu.takes);
  const facts = [
    `Rehearsed on ${day(gpu.rehearsed)}`,
    `Model read speed: ${gpu.volume_speed ? `${bytes(gpu.volume_speed)}/s` : "not measured"}`,
    `Fast kernels: ${kernels[gpu.fast_kernels] ?? "unknown"}`,
  ];
  return el("div.take-times", el("p.pad", el("b", name), el("span.sub", facts.join(" · "))), rows);
}

/** @type {(take: Take) => Row[]} Nothing if its template has been removed or edited since. */
function rowOf(take) {
  const t = view.templates.find((/** @type {{ name: string }} */ one) => one.name === take.template),
    speed = speedOf(take.template);
  return t && t.version === take.version ? [{ ...take, title: t.title, slow: speed?.faster ? fasterWords(speed) : "" }] : [];
}

/** @type {(all: GPUType[] | undefined, display: DisplayRate | undefined, redraw: () => void) => void} */
export function drawTakeTimes(all, display, redraw) {
  const shown = (all ?? []).map((gpu) => ({ ...gpu, takes: gpu.takes.flatMap(rowOf) })).filter((gpu) => gpu.takes.length);
  takeTimesCard.hidden = !shown.length;
  if (shown.length) refreshSpeeds(redraw);
  parts(
    body,
    shown.map((gpu) => [`${gpu.device} ${gpu.type}`, [gpu, display], () => gpuType(gpu, display)]),
  );
}
