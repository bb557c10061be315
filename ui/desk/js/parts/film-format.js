// The dialog that changes a film's shape and frame rate.
import { dialog, el } from "./dom.js";
import { reopenIfRefused } from "./pending-edits.js";
import { filmShapes, frameRates } from "../form/format-presets.js";

/** @type {(film: {shape: string, fps: number}) => {node: HTMLElement, value: () => {shape: string, fps: number}}} */
export function formatFields(film) {
  /** @type {(name: string, values: any[], unit?: string) => HTMLSelectElement} */
  const select = (name, values, unit = "") =>
    el(
      "select",
      { name },
      values.map((value) => el("option", { value, selected: value === film[name] }, value + unit)),
    );
  const shape = select("shape", filmShapes),
    fps = select("fps", frameRates, " fps");
  return {
    node: el("div.columns", el("label", "Shape", shape), el("label", "Frame rate", fps)),
    value: () => ({ shape: shape.value, fps: Number(fps.value) }),
  };
}

/**
 * @param {{shape: string, fps: number}} film
 * @param {(format: {shape: string, fps: number}) => Promise<unknown>} save
 * @param {string | false} [warning]
 */
export function editFormat(film, save, warning = false) {
  const fields = formatFields(film);
  dialog({
    title: "Film format",
    yes: "Save",
    body: [
      fields.node,
      warning && el("p", warning),
      el(
        "p.quiet",
        "Your cut uses this format, and new takes follow it wherever their workflow can. Some models have a fixed frame rate. Existing takes don't change.",
      ),
    ],
    do: (box) => reopenIfRefused(box, save(fields.value())),
  });
}
