// The part of a start image that a take of another shape keeps.
import { el } from "../parts/dom.js";
import { thumbnailOf } from "../parts/file.js";
import { head } from "../player/head.js";

/** @typedef {import("./input-picker.js").Input} Input */

const thumbnailRatio = 16 / 9;
const keySteps = { ArrowLeft: -0.05, ArrowUp: -0.05, ArrowRight: 0.05, ArrowDown: 0.05, Home: -1, End: 1 };

/** @type {Map<string, number>} */
const ratios = new Map();

/** @type {(input: Input) => string} An upload can be replaced under the same name. */
const imageKey = ({ value, media }) => `${value} ${media?.v}`;

/** @type {(input: Input) => number} The aspect ratio of an image or video, or NaN until it has been measured. */
export const ratioOf = (input) => ratios.get(imageKey(input)) ?? NaN;

/** @param {Input} input It stays unmeasured if it can't be read. */
export async function measureImage(input) {
  const { media, thumbnail } = input;
  if (ratios.has(imageKey(input)) || !(media || thumbnail)) return;
  let size = media?.kind === "film" ? await head(media) : {};
  if (!size.width && (thumbnail || media.kind === "picture")) {
    size = el("img", { src: thumbnail ?? thumbnailOf(media, 400) });
    await /** @type {HTMLImageElement} */ (size).decode().catch(() => {});
  }
  if (size.width > 0) ratios.set(imageKey(input), size.width / size.height);
}

export class Crop {
  /** Marks the area on a thumbnail. */
  mark = el("div.crop", { hidden: true });
  image = el("img", { alt: "", draggable: "false" });
  #handle = el("div.crop", { role: "slider", tabindex: 0, "aria-label": "Crop position" });
  editor = el("div.crop-editor", { hidden: true }, el("div", this.image, this.#handle), el("p.quiet", "Drag to move the crop."));
  /** @type {import("./format-presets.js").Area} */
  #area;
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
        [axis, side] = this.#area.width < 1 ? ["clientX", "width"] : ["clientY", "height"],
        travel = this.image[side] * (1 - this.#area[side]);
      handle.setPointerCapture(down.pointerId);
      handle.onpointermove = (e) => handle.hasPointerCapture(e.pointerId) && move(from + (e[axis] - down[axis]) / travel);
    };
  }

  /** @type {(area: import("./format-presets.js").Area | undefined, own: number, position?: number) => void} own is the image's aspect ratio. */
  show(area, own, position = 0.5) {
    this.mark.hidden = this.editor.hidden = !area;
    if (!area) return;
    this.#position = position;
    this.#area = area;
    this.#handle.setAttribute("aria-valuenow", String(Math.round(100 * position)));
    this.#place(this.#handle, 1, 1);
    this.#place(this.mark, Math.min(1, own / thumbnailRatio), Math.min(1, thumbnailRatio / own));
  }

  /** @type {(node: HTMLElement, across: number, down: number) => void} The image fills these fractions of the node's parent. */
  #place(node, across, down) {
    const { x, y, width, height } = this.#area,
      box = { left: 0.5 + (x - 0.5) * across, top: 0.5 + (y - 0.5) * down, width: width * across, height: height * down };
    for (const [name, value] of Object.entries(box)) node.style.setProperty(name, `${100 * value}%`);
  }
}
