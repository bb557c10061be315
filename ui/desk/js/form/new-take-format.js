// The controls for a take's shape, size, length and frame rate.
import { el } from "../parts/dom.js";
import { frameRates, twoDecimals } from "./format-presets.js";
import { control, selectControl } from "./new-take-fields.js";
import { draftPixels, shapesOf } from "./take-size.js";

/** @typedef {import("./take-plan.js").Plan} Plan */

const draftWarning = "With most models, a draft's composition differs from the full size's.";

export class FormatControl {
  /** @type {Plan} */
  #plan;

  /**
   * @param {import("./form-model.js").Form} form
   * @param {(change: import("./take-plan.js").Overrides) => void} set
   */
  constructor(form, set) {
    const { sides, frames, timing } = form;
    this.form = form;
    if (sides.length > 1) {
      const shapes = shapesOf(form),
        options = [...shapes.map(({ value, name }) => [value, name]), ["image", "Start image"], ["custom", "Custom"]];
      this.shape = selectControl("Shape", "shape", options, (value) =>
        set({ ratio: value === "image" ? value : (shapes.find((shape) => shape.value === value) ?? this.#plan).ratio }),
      );
    }
    if (sides.length) {
      const options = [
        ["1", form.knowsFullSize ? "Full size" : "Original size"],
        [String(draftPixels), "Draft"],
        ["custom", "Custom size"],
      ];
      this.size = selectControl("Size", "size", options, (value) =>
        set(value === "custom" ? { custom: this.#plan.sides } : { custom: undefined, draft: value !== "1" }),
      );
      this.size.node.title = draftWarning;
    }
    if (frames) {
      const input = el("input", { name: "seconds", type: "number", min: 0.01, step: "any" });
      this.seconds = control(el("label", el("span", "Length (seconds)"), input), input, (value) =>
        set({ seconds: Number(value) > 0 ? Number(value) : null }),
      );
    }
    if (timing?.adjustable) {
      const rates = [...new Set([timing.fps, ...frameRates])].sort((a, b) => a - b),
        options = rates.map((rate) => [String(rate), `${twoDecimals(rate)} fps`]);
      this.rate = selectControl("Frame rate", "frame-rate", options, (value) => set({ fps: Number(value) }));
    }
  }

  /** @param {Plan} plan */
  show(plan) {
    const { shape, size, seconds, rate, form } = this,
      sizeVaries = form.sides.includes(plan.varied);
    this.#plan = plan;
    shape?.show(plan.shape);
    size?.show(plan.isCustom ? "custom" : String(plan.isDraft ? draftPixels : 1));
    seconds?.show(twoDecimals(plan.seconds));
    rate?.show(String(plan.fps));
    if (size) size.node.hidden = sizeVaries;
    if (seconds) seconds.node.hidden = plan.varied === form.frames;
    if (!shape) return;
    const [image, custom] = /** @type {HTMLElement[]} */ ([...shape.input.children].slice(-2));
    shape.node.hidden = sizeVaries || plan.isCustom;
    image.hidden = !plan.imageRatio;
    custom.hidden = true;
  }
}
