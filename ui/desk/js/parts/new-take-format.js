// A take's shape, size, length and frame rate. They set the workflow's own width, height and frame count.
import { el } from "./dom.js";
import { distance, fitSize, framesFor } from "./format-presets.js";

/** @typedef {import("./new-take-fields.js").Control & {input: HTMLInputElement}} Control */
/** @typedef {import("./format-presets.js").Timing} Timing */

/** @type {[string, number][]} */
const shapes = [["16:9", 16 / 9], ["9:16", 9 / 16], ["1:1", 1], ["4:3", 4 / 3], ["2.39:1", 2.39]];
const frameRates = [24, 25, 30];
const draftPixels = 0.4; // of the template's
const draftWarning = "With most models, a draft's composition differs from the full size's.";
const sameShape = 0.04; // a distance

/** @type {(text: string) => number} The aspect ratio in a choice such as "16:9 (Widescreen)", or NaN. */
function ratioIn(text) {
  const [, width, height] = /(\d+(?:\.\d+)?):(\d+(?:\.\d+)?)/.exec(text) ?? [];
  return Number(width) / Number(height);
}

/** @type {(n: number) => string} */
const twoDecimals = (n) => String(Math.round(n * 100) / 100);

/** @type {(name: string, options: string[][], onchange: () => void) => HTMLSelectElement} */
const select = (name, options, onchange) => el("select", { name, onchange }, options.map(([value, text]) => el("option", { value }, text)));

export class FormatControl {
  /** @type {HTMLElement[]} Its labelled inputs. */
  nodes = [];
  /** @type {Control[]} The controls that it sets, which belong under More settings. */
  replaced = [];
  /** @type {number | undefined} The start image's aspect ratio. */
  #image;
  #shapeChosen = false;

  /**
   * @param {Control[]} controls The form's main settings.
   * @param {Timing | undefined} timing
   * @param {boolean} followsImage Whether the shape follows the start image until the participant chooses one.
   */
  constructor(controls, timing, followsImage) {
    const only = (/** @type {string} */ role) => {
      const all = controls.filter(({ field }) => field.role === role && field.kind === "integer");
      return all.length === 1 ? all[0] : undefined;
    };
    this.timing = timing;
    this.followsImage = followsImage;
    this.width = only("width");
    this.height = only("height");
    this.frames = timing?.frame_step ? only("frames") : undefined;
    this.ratioChoice = controls.find(({ field }) => field.role === "size" && field.choices?.some((choice) => ratioIn(choice) > 0));
    if (this.width && this.height) this.#addSize([this.width, this.height]);
    this.ratioChoice?.input.addEventListener("change", () => { this.#shapeChosen = true; });
    if (this.frames) this.#addLength(this.frames);
    if (timing?.adjustable) this.#addRate(timing.fps);
    this.#describe();
  }

  /** @param {Control[]} sides */
  #addSize(sides) {
    const [width, height] = sides.map(({ field }) => Number(field.value));
    this.own = { ratio: width / height, pixels: width * height };
    const [named] = shapes.find(([, ratio]) => distance(ratio, width / height) < sameShape) ?? [];
    const options = [["own", named ?? `${twoDecimals(width / height)}:1`], ...shapes.filter(([name]) => name !== named).map(([name, ratio]) => [String(ratio), name])];
    this.shape = select("shape", [...options, ["image", "Start image"], ["custom", "Custom"]], () => {
      this.#shapeChosen = true;
      this.#setSize();
    });
    for (const option of [...this.shape.options].slice(-2)) option.hidden = true;
    this.size = select("size", [["1", "Standard"], [String(draftPixels), "Draft"]], () => this.#setSize());
    this.sizeNote = el("span.quiet.small", { role: "status" });
    this.nodes.push(el("label", "Shape", this.shape), el("label", "Size", this.size, this.sizeNote));
    this.replaced.push(...sides);
    for (const { input } of sides) {
      input.addEventListener("input", () => {
        this.#shapeChosen = true;
        this.shape.value = "custom";
        this.size.value = "1";
        this.custom = { ratio: this.ratio, pixels: Number(sides[0].value()) * Number(sides[1].value()) };
        this.#describe();
      });
    }
  }

  #setSize() {
    const sides = [this.width, this.height], shape = this.shape.value, share = Number(this.size.value);
    const base = shape === "custom" ? this.custom : this.own;
    const ratio = Number(shape) || (shape === "image" ? this.#image : base.ratio), fields = sides.map(({ field }) => field);
    const unchanged = share === 1 && base === this.own && distance(ratio, base.ratio) < sameShape;
    const size = unchanged ? fields.map(({ value }) => value) : fitSize(ratio, base.pixels * share, fields);
    sides.forEach(({ input }, i) => { input.value = String(size[i]); });
    this.#describe();
  }

  /** @param {Control} frames */
  #addLength(frames) {
    const inSeconds = () => twoDecimals(Number(frames.value()) / this.#fps);
    this.seconds = el("input", { name: "seconds", type: "number", min: 0.01, step: "any", value: inSeconds(), oninput: () => this.#setFrames() });
    this.lengthNote = el("span.quiet.small", { role: "status" });
    this.nodes.push(el("label", "Length (seconds)", this.seconds, this.lengthNote));
    this.replaced.push(frames);
    frames.input.addEventListener("input", () => {
      this.seconds.value = inSeconds();
      this.#describe();
    });
  }

  #setFrames() {
    if (this.frames) {
      const { input, field } = this.frames, seconds = Number(this.seconds.value);
      input.value = seconds > 0 ? String(framesFor(seconds, this.#fps, this.timing, field)) : field.value;
    }
    this.#describe();
  }

  /** @param {number} own */
  #addRate(own) {
    const rates = [...new Set([own, ...frameRates])].sort((a, b) => a - b);
    this.rate = select("frame-rate", rates.map((rate) => [String(rate), `${twoDecimals(rate)} fps`]), () => this.#setFrames());
    this.rate.value = String(own);
    this.nodes.push(el("label", "Frame rate", this.rate));
  }

  get #fps() {
    return Number(this.rate?.value ?? this.timing?.fps);
  }

  #describe() {
    if (this.sizeNote) {
      const [width, height] = [this.width, this.height].map(({ field, value }) => Number(value()) - Number(value()) % (field.step ?? 1));
      this.sizeNote.textContent = `${width} × ${height}${this.size.value === "1" ? "" : `. ${draftWarning}`}`;
    }
    if (this.lengthNote) {
      const frames = Number(this.frames.value());
      this.lengthNote.textContent = `${twoDecimals(frames / this.#fps)} s, ${frames} frames${this.rate ? "" : ` at ${twoDecimals(this.#fps)} fps`}`;
    }
  }

  /** @param {number | undefined} ratio The start image's aspect ratio, if it is known. */
  setImage(ratio) {
    this.#image = ratio;
    const follows = ratio && this.followsImage && !this.#shapeChosen;
    if (this.shape) {
      [...this.shape.options].at(-2).hidden = !ratio;
      if (follows) this.shape.value = "image";
      else if (!ratio && this.shape.value === "image") this.shape.value = "own";
      if (follows || this.shape.value === "image" || this.shape.value === "own") this.#setSize();
    } else if (follows && this.ratioChoice) {
      const choices = this.ratioChoice.field.choices.filter((choice) => ratioIn(choice) > 0);
      [this.ratioChoice.input.value] = choices.sort((a, b) => distance(ratioIn(a), ratio) - distance(ratioIn(b), ratio));
    }
  }

  /** @param {object | undefined} varied A field that differs between the takes, so that its presets don't apply. */
  hideFor(varied) {
    const sizeVaries = Boolean(varied) && [this.width?.field, this.height?.field].includes(varied);
    for (const input of [this.shape, this.size]) if (input) input.parentElement.hidden = sizeVaries;
    if (this.seconds) this.seconds.parentElement.hidden = this.frames.field === varied;
  }

  /** @returns {number} The take's aspect ratio, or NaN if the form doesn't set it. */
  get ratio() {
    if (this.shape?.parentElement.hidden) return NaN;
    return this.width && this.height ? Number(this.width.value()) / Number(this.height.value()) : ratioIn(this.ratioChoice?.value() ?? "");
  }

  /** @returns {number | undefined} The frame rate, if the participant has changed it. */
  get frameRate() {
    return this.rate && this.#fps !== this.timing.fps ? this.#fps : undefined;
  }
}
