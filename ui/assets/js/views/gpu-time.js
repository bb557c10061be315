// Where GPU time goes: a stacked bar with its figures, for a period or for one rehearsal run.
import { el, parts } from "../dom.js";
import { button } from "../parts/button.js";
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
let latest,
  period = "today";

const periods = Object.entries({ today: "Today", course: "Whole course" }).map(([key, words]) => [
  key,
  button(words, {
    look: "plain",
    press: () => {
      period = key;
      drawGPUTime(latest);
    },
  }),
]);

export const gpuTimeCard = section(
  "Where GPU time goes",
  body,
  el(
    "span.line.periods",
    periods.map(([, choice]) => choice),
  ),
);

/** @param {Record<string, Split>} [gpuTime] The plan's gpu_time, which an older server doesn't send. */
export function drawGPUTime(gpuTime) {
  latest = gpuTime;
  gpuTimeCard.hidden = !totalOf(gpuTime?.course);
  for (const [key, choice] of periods) choice.setAttribute("aria-pressed", String(key === period));
  const split = gpuTime?.[period];
  parts(
    body,
    totalOf(split)
      ? [
          ["bar", split, splitBar],
          [
            "note",
            true,
            () =>
              el(
                "p.sub",
                "ComfyUI moves a model to the GPU when it's first used, so text encoding and decoding include some loading, and loading during sampling is an estimate.",
              ),
          ],
        ]
      : [["none", true, () => el("p.quiet", "No GPU time yet today.")]],
  );
}
