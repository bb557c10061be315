// Choosing the cut's frame rate and shape, and describing clips that differ from them.
import { fps, nearlyFits } from "./cut-timeline.js";
import { editFormat } from "../parts/film-format.js";
import { get } from "../parts/gate.js";
import { saveEdit } from "../parts/pending-edits.js";

/** @typedef {import("./cut-timeline.js").Format} Format */

/** @type {(rate: import("./cut-timeline.js").Rate) => string} */
export const rateLabel = (rate) => `${Number(fps(rate).toFixed(3))} fps`;

/** @type {(format: Format) => string} */
export const formatLabel = ({ shape, width, height, rate }) => `${shape ?? `${width} × ${height}`} · ${rateLabel(rate)}`;

/** @type {(clip: import("./cut-timeline.js").Clip, format: Format) => string} Says how a clip differs from the cut, or returns "". */
export function mismatch(clip, { rate, width, height }) {
  const extra = fps(clip.rate) - fps(rate);
  return [
    !clip.still && Math.abs(extra) > 0.005 && `${rateLabel(clip.rate)} clip: frames are ${extra > 0 ? "skipped" : "repeated"}.`,
    clip.width > 0 && !clip.card && !nearlyFits(clip, { rate, width, height }) && "Its shape leaves black bars.",
  ]
    .filter(Boolean)
    .join(" ");
}

/**
 * @param {Format} format The cut's.
 * @param {() => Promise<unknown>} changed
 */
export async function chooseFormat(format, changed) {
  const warning = !format.shape && `This cut has its own format, ${formatLabel(format)}. Saving replaces it with the film's.`;
  editFormat(await get("film"), (chosen) => saveEdit("film", chosen).then(changed), warning);
}
