// Choosing the cut's frame rate and shape, and describing shots that differ from them.
import { fps } from "./cut-timeline.js";
import { dialog, el, toast } from "./dom.js";
import { distance, filmShapes, frameRates } from "./format-presets.js";
import { get, post } from "./gate.js";

/** @typedef {import("./cut-timeline.js").Format} Format */

const shapeTolerance = 0.04; // Models round their sizes.

/** @type {(rate: import("./cut-timeline.js").Rate) => string} */
export const rateLabel = (rate) => `${Number(fps(rate).toFixed(3))} fps`;

/** @type {(format: Format) => string} */
export const formatLabel = ({ shape, width, height, rate }) => `${shape ?? `${width} × ${height}`} · ${rateLabel(rate)}`;

/** @type {(clip: import("./cut-timeline.js").Clip, format: Format) => string} Says how a shot differs from the cut, or returns "". */
export function mismatch(clip, { rate, width, height }) {
  const extra = fps(clip.rate) - fps(rate);
  return [
    !clip.still && Math.abs(extra) > 0.005 && `This shot is ${rateLabel(clip.rate)} and the cut is ${rateLabel(rate)}, so some frames are ${extra > 0 ? "skipped" : "repeated"}.`,
    clip.width > 0 && !clip.card && distance(clip.width / clip.height, width / height) > shapeTolerance && "This shot has a different shape, so it gets black bars.",
  ].filter(Boolean).join(" ");
}

/**
 * @param {Format} format The cut's.
 * @param {() => Promise<unknown>} changed
 */
export async function chooseFormat(format, changed) {
  const film = await get("film");
  /** @type {(name: string, values: any[], unit?: string) => HTMLSelectElement} */
  const select = (name, values, unit = "") => el("select", { name }, values.map((value) => el("option", { value, selected: value === film[name] }, value + unit)));
  const shape = select("shape", filmShapes), rate = select("fps", frameRates, " fps");
  dialog({
    title: "Film format", yes: "Save",
    body: [
      el("div.columns", el("label", "Shape", shape), el("label", "Frame rate", rate)),
      !format.shape && el("p", `This cut has its own format, ${formatLabel(format)}. Saving replaces it with the film's.`),
      el("p.quiet", "The cut, its renders, its exports and new takes use this format. Shots keep their speed."),
    ],
    do: () => post("film", { shape: shape.value, fps: Number(rate.value) }).then(changed).then(() => true, (error) => {
      toast(error.message, null, "bad");
      return false;
    }),
  });
}
