// The part of a start image that a take of another shape keeps.
import { el } from "../parts/dom.js";
import { distance } from "./format-presets.js";

const thumbnailRatio = 16 / 9;
const keySteps = { ArrowLeft: -0.05, ArrowUp: -0.05, ArrowRight: 0.05, ArrowDown: 0.05, Home: -1, End: 1 };

export class Crop {
  /** Marks the area on a thumbnail. */
  mark = el("div.crop", { hidden: true });
  image = el("img", { alt: "", draggable: "false" });
  #handle = el("div.crop", { role: "slider", tabindex: 0, "aria-label": "Crop position" });
  editor = el("div.crop-editor", { hidden: true }, el("div", this.image, this.#handle), el("p.quiet", "Drag to move the crop."));
  /** In fractions of the image. */
  area = { x: 0, y: 0, width: 1, height: 1 };
  #position = 0.5;

  /** @param {(position: number) => void} moved Gets 0 for the top or left edge, up to 1. */
  constructor(moved) {
    const handle = this.#handle,
      move = (/** @type {number} */ to) => moved(Math.min(1, Math.max(0, to)));
    handle.onkeydown = (e) => {
      if (!keySteps[e.key]) return;
      e.preventDefault();
      move(this.#position + keySteps[e.key]);
    };
    handle.onpointerdown = (down) => {
      const from = this.#position,
        [axis, side] = this.area.width < 1 ? ["clientX", "width"] : ["clientY", "height"],
        travel = this.image[side] * (1 - this.area[side]);
      handle.setPointerCapture(down.pointerId);
      handle.onpointermove = (e) => handle.hasPointerCapture(e.pointerId) && move(from + (e[axis] - down[axis]) / travel);
    };
  }

  /** @type {(own: number, wanted: number, position?: number) => void} Takes aspect ratios. It hides if little would be lost. */
  show(own, wanted, position = 0.5) {
    this.mark.hidden = this.editor.hidden = !(distance(own, wanted) > 0.05);
    const width = Math.min(1, wanted / own),
      height = Math.min(1, own / wanted);
    this.#position = position;
    this.area = { x: position * (1 - width), y: position * (1 - height), width, height };
    this.#handle.setAttribute("aria-valuenow", String(Math.round(100 * position)));
    this.#place(this.#handle, 1, 1);
    this.#place(this.mark, Math.min(1, own / thumbnailRatio), Math.min(1, thumbnailRatio / own));
  }

  /** @type {(node: HTMLElement, across: number, down: number) => void} The image fills these fractions of the node's parent. */
  #place(node, across, down) {
    const { x, y, width, height } = this.area,
      box = { left: 0.5 + (x - 0.5) * across, top: 0.5 + (y - 0.5) * down, width: width * across, height: height * down };
    for (const [name, value] of Object.entries(box)) node.style.setProperty(name, `${100 * value}%`);
  }
}
