// Where GPU time goes: a stacked bar with its figures, for a period or for one rehearsal run.
import { el, parts } from "../dom.js";
import { section } from "../parts/card.js";

/** @typedef {Record<string, number>} Split Milliseconds by the keys of LABELS. */

const LABELS = {
  loading: "Loading",
  text_encoding: "Text encoding",
  sampling: "Sampling",
  decoding: "Decoding",
  saving: "Saving",
  other: "Other",
  not_measured: "Not measured",
  idle: "Idle on paid machines",
};

/** @param {Split} [split] @returns {number} */
const totalOf = (split) => Object.keys(LABELS).reduce((sum, key) => sum + (split?.[key] ?? 0), 0);

/** duration is exact enough to compare parts: "1 min 15 s", "3 h 20 min". @param {number} ms @returns {string} */
export function duration(ms) {
  if (ms < 1000) return "<1 s";
  const seconds = Math.round(ms / 1000),
    minutes = Math.round(seconds / 60);
  const units =
    seconds < 600
      ? [
          [Math.floor(seconds / 60), "min"],
          [seconds % 60, "s"],
        ]
      : [
          [Math.floor(minutes / 60), "h"],
          [minutes % 60, "min"],
        ];
  return units
    .filter(([n]) => n)
    .map((unit) => unit.join(" "))
    .join(" ");
}

/** splitBar draws the parts that took any time. @param {Split} split @returns {HTMLElement} */
export function splitBar(split) {
  const total = totalOf(split),
    keys = Object.keys(LABELS).filter((key) => split[key] > 0);
  const percent = (key) => (100 * split[key]) / total;
  return el(
    "span.split",
    el(
      "span.split-bar",
      { "aria-hidden": "true" },
      keys.map((key) => el("span", { "data-phase": key, title: LABELS[key], style: { "flex-grow": percent(key) } })),
    ),
    el(
      "span.split-figures",
      keys.map((key) =>
        el("span", { "data-phase": key }, `${LABELS[key]} `, el("b", duration(split[key])), ` (${Math.round(percent(key)) || "<1"}%)`),
      ),
    ),
  );
}

const body = el("div.gpu-time");
const note = "These are estimates: ComfyUI loads a model when it's first used, so the other phases include some loading.";

export const gpuTimeCard = section("Where GPU time goes", [body, el("p.verdict.sub", note)]);

/** @param {Record<string, Split>} [gpuTime] The plan's gpu_time, which an older server doesn't send. */
export function drawGPUTime({ today, course } = {}) {
  gpuTimeCard.hidden = !totalOf(course);
  const period = (name, split) => [name, totalOf(split) > 0 && split, () => el("div.stack", el("h3", name), splitBar(split))];
  parts(body, [period("Today", today), period("Whole course", course)]);
}
