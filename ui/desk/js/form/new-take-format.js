// A take's shape, size, length and frame rate. They set the workflow's own width, height and frame count.
import { el } from "../parts/dom.js";
import { preview, typingPause } from "./estimate.js";
import { distance, filmShapes, fitSize, frameRates, framesFor, ratioIn, scaledValue } from "./format-presets.js";
import { isSeed } from "./new-take-fields.js";

/** @typedef {import("./new-take-fields.js").Control & {input: HTMLInputElement}} Control */
/** @typedef {import("./format-presets.js").Timing} Timing */
/** @typedef {{ratio?: number, draft?: boolean, custom?: string[], seconds?: number, fps?: number}} Choices */

/** @type {[string, number][]} */
const shapes = filmShapes.map((name) => [name, ratioIn(name)]);
const draftPixels = 0.4; // of the template's
const draftWarning = "With most models, a draft's composition differs from the full size's.";
const sameShape = 0.04; // a distance

/** @type {<T>(list: T[], ratio: number, ratioOf: (item: T) => number) => T} */
const nearestOf = (list, ratio, ratioOf) => list.toSorted((a, b) => distance(ratioOf(a), ratio) - distance(ratioOf(b), ratio))[0];

/** @type {(n: number) => string} */
const twoDecimals = (n) => String(Math.round(n * 100) / 100);

/** @type {(name: string, options: string[][], onchange: () => void) => HTMLSelectElement} */
const select = (name, options, onchange) =>
  el(
    "select",
    { name, onchange },
    options.map(([value, text]) => el("option", { value }, text)),
  );

export class FormatControl {
  /** @type {HTMLElement[]} Its labelled inputs. */
  nodes = [];
  /** @type {Control[]} The controls that it sets. */
  replaced = [];
  /** @type {Control[]} Those of them that a custom size shows. */
  #sides = [];
  /** @type {import("./new-take-fields.js").Field[]} Their fields at full size. */
  #full = [];
  /** @type {number | undefined} The start image's aspect ratio. */
  #image;
  sizeNote = el("span.quiet.small", { role: "status" });
  lengthNote = el("span.quiet.small", { role: "status" });
  /** @type {Control[]} Every setting of the form. */
  #settings;
  /** @type {Map<string, {width?: number, height?: number, frames?: number, fps?: number, learned?: boolean}>} The server's answers by query. */
  #delivered = new Map();
  #timer = 0;

  /**
   * @param {Control[]} controls The form's main settings.
   * @param {{timing?: Timing, delivered?: object, full?: any[]}} form The response to GET new, with its template's fields.
   * @param {import("./take-form.js").Source} source
   */
  constructor(controls, { timing, delivered = {}, full }, source) {
    this.source = source;
    this.#settings = controls;
    const only = (/** @type {string} */ role) => {
      const all = controls.filter(({ field }) => field.role === role && field.kind === "integer");
      return all.length === 1 ? all[0] : undefined;
    };
    this.timing = timing;
    this.width = only("width");
    this.height = only("height");
    this.frames = timing?.frame_step ? only("frames") : undefined;
    this.ratioChoice = controls.find(({ field }) => field.role === "size" && field.choices?.some((choice) => ratioIn(choice) > 0));
    if (this.width && this.height) this.#sides = [this.width, this.height];
    else this.scale = controls.find(({ field }) => field.role === "size" && field.pixel_power && !field.choices);
    if (this.scale) this.#sides = [this.scale];
    this.#full = this.#sides.map(({ field }) => full?.find(({ node, widget }) => node === field.node && widget === field.widget) ?? field);
    if (this.#sides.length > 1) this.#addShape();
    if (this.#sides.length) this.#addSize(full ? "Full size" : "Original size");
    this.duration = controls.find(({ field }) => field.role === "seconds" && !field.choices);
    if (this.frames) this.#addLength(this.frames);
    if (timing?.adjustable) this.#addRate(timing.fps);
    this.#delivered.set(this.query(), delivered);
    this.describe();
  }

  #addShape() {
    const [width, height] = this.#full.map(({ value }) => Number(value));
    this.ownRatio = width / height;
    const [named] = shapes.find(([, ratio]) => distance(ratio, width / height) < sameShape) ?? [];
    const options = [
      ["own", named ?? `${twoDecimals(width / height)}:1`],
      ...shapes.filter(([name]) => name !== named).map(([name, ratio]) => [String(ratio), name]),
    ];
    this.shape = select("shape", [...options, ["image", "Start image"], ["custom", "Custom"]], () => this.#setSize());
    for (const option of [...this.shape.options].slice(-2)) option.hidden = true;
    this.nodes.push(el("label", el("span", "Shape"), this.shape));
  }

  /** @param {string} fullName */
  #addSize(fullName) {
    const options = [
      ["1", fullName],
      [String(draftPixels), "Draft"],
      ["custom", "Custom size"],
    ];
    this.size = select("size", options, () => this.#setSize());
    this.nodes.push(el("label", { title: draftWarning }, el("span", "Size"), this.size));
    this.replaced.push(...this.#sides);
    this.#setValues(this.#values);
  }

  get #values() {
    return this.#sides.map(({ value }) => value());
  }

  /** @type {(values: string[], typed?: boolean) => void} Sets an exact size. Unless it was typed, any preset that gives it names it. */
  #setValues(values, typed = false) {
    const ratio = Number(values[0]) / Number(values[1]);
    const isPreset = [false, true].some((draft) => {
      this.#setPresets(ratio, draft);
      return String(this.#values) === String(values);
    });
    if (typed || !isPreset) this.size.value = "custom";
    for (const [i, { input }] of this.#sides.entries()) input.value = values[i];
  }

  /** @type {(ratio: number | undefined, draft: boolean) => void} */
  #setPresets(ratio, draft) {
    this.size.value = draft ? String(draftPixels) : "1";
    if (this.shape && ratio) {
      const ratioOf = (/** @type {HTMLOptionElement} */ option) => Number(option.value) || this.ownRatio,
        nearest = nearestOf([...this.shape.options].slice(0, -2), ratio, ratioOf);
      this.customRatio = ratio;
      this.shape.value = distance(ratioOf(nearest), ratio) < 2 * sameShape ? nearest.value : "custom";
    }
    this.#setSize();
  }

  /** @type {(values: string[]) => number} It is proportional to the pixel count. */
  #pixels = ([first, second]) => (this.scale ? Number(first) ** this.scale.field.pixel_power : Number(first) * Number(second));

  get #presetRatio() {
    const shape = this.shape?.value;
    return Number(shape) || { image: this.#image, custom: this.customRatio }[shape] || this.ownRatio;
  }

  #setSize() {
    if (this.isCustom) return;
    const values = this.#sizeFor(Number(this.size.value), this.#presetRatio);
    for (const [i, { input }] of this.#sides.entries()) input.value = values[i];
  }

  /** @returns {object[] | undefined} The values that render a draft in full. */
  get fullSize() {
    if (!this.isDraft || this.size.parentElement.hidden) return undefined;
    const values = this.#sizeFor(1, this.choices.ratio);
    if (String(values) === String(this.#values)) return undefined;
    return this.#sides.map(({ field: { node, widget } }, i) => ({ node, widget, value: values[i] }));
  }

  /**
   * @param {number} share Of the full size's pixels.
   * @param {number} ratio
   */
  #sizeFor(share, ratio) {
    let values = this.#full.map(({ value }) => value);
    if (this.scale) values = [scaledValue(this.#full[0], share)];
    else if (share < 1 || distance(ratio, this.ownRatio) >= sameShape)
      values = fitSize(ratio, this.#pixels(values) * share, this.#full).map(String);
    return values;
  }

  /** @param {Control} frames */
  #addLength(frames) {
    this.seconds = el("input", {
      name: "seconds",
      type: "number",
      min: 0.01,
      step: "any",
      value: twoDecimals(Number(frames.value()) / this.#fps),
      oninput: () => this.#setFrames(),
    });
    this.nodes.push(el("label", el("span", "Length (seconds)"), this.seconds));
    this.replaced.push(frames);
  }

  #setFrames() {
    if (this.frames) {
      const { input, field } = this.frames,
        seconds = Number(this.seconds.value);
      input.value = seconds > 0 ? String(framesFor(seconds, this.#fps, this.timing, field)) : field.value;
    }
    this.describe();
  }

  /** @param {number} own */
  #addRate(own) {
    const rates = [...new Set([own, ...frameRates])].sort((a, b) => a - b);
    this.rate = select(
      "frame-rate",
      rates.map((rate) => [String(rate), `${twoDecimals(rate)} fps`]),
      () => this.#setFrames(),
    );
    this.rate.value = String(own);
    this.nodes.push(el("label", el("span", "Frame rate"), this.rate));
  }

  get #fps() {
    return Number(this.rate?.value ?? this.timing?.fps);
  }

  /**
   * @param {...{node: string, widget: string, value: string}} varied
   * @returns {string} Asks what the present settings make.
   */
  query(...varied) {
    const values = this.#settings
      .filter(({ field, value }) => field.kind !== "text" && !isSeed(field) && value() !== field.value)
      .map(({ field: { node, widget }, value }) => ({ node, widget, value: value() }));
    return String(
      new URLSearchParams({ ...this.source, values: JSON.stringify([...values, ...varied]), frame_rate: String(this.frameRate ?? 0) }),
    );
  }

  /** @param {Control[]} [settings] States the size and length that arrive with these, as far as the server knows. */
  describe(settings = this.#settings) {
    this.#settings = settings;
    const query = this.query(),
      answer = this.#delivered.get(query);
    clearTimeout(this.#timer);
    // Outdated notes keep their space, so that no button moves.
    for (const note of [this.sizeNote, this.lengthNote]) note.style.visibility = answer ? "" : "hidden";
    if (answer) {
      const { width, height, frames, fps, learned } = answer,
        rate = this.rate && fps === this.#fps ? "" : ` at ${twoDecimals(fps)} fps`,
        basis = learned ? ", based on earlier takes" : "";
      this.sizeNote.textContent = width ? `${width} × ${height}${basis}` : "";
      this.lengthNote.textContent = frames && fps ? `${twoDecimals(frames / fps)} s, ${frames} frames${rate}` : "";
      return;
    }
    this.#timer = setTimeout(async () => {
      const form = await preview(query);
      if (!form) return;
      this.#delivered.set(query, form.delivered ?? {});
      if (query === this.query()) this.describe();
    }, typingPause);
  }

  /** @param {number | undefined} ratio The start image's aspect ratio, if it is known. */
  setImage(ratio) {
    if (!this.shape || Object.is(ratio, this.#image)) return;
    this.#image = ratio;
    [...this.shape.options].at(-2).hidden = !ratio && this.shape.value !== "image";
    if (ratio && this.shape.value === "image") this.#setSize();
  }

  /** @type {(field: object) => boolean} Reports whether choose sets a field. */
  sets = (field) => [...this.replaced, this.ratioChoice, this.duration].some((control) => control?.field === field);

  /** @returns {Choices} */
  get choices() {
    const seconds = this.frames ? Number(this.seconds.value) || undefined : this.duration && Number(this.duration.value());
    const size = this.size && { draft: this.isDraft, custom: this.isCustom ? this.#values : undefined },
      ratio = this.shape && !this.isCustom ? this.#presetRatio : this.ratio;
    return { ratio: ratio || undefined, seconds, fps: this.rate && this.#fps, ...size };
  }

  /** @param {Choices} choices Applies those that this form has a control for. */
  choose({ ratio, draft, custom, seconds, fps }) {
    if (this.size && custom?.length === this.#sides.length) this.#setValues(custom, true);
    else if (this.size) this.#setPresets(ratio, draft);
    if (!this.shape && ratio && this.ratioChoice) {
      this.ratioChoice.input.value = nearestOf(
        this.ratioChoice.field.choices.filter((choice) => ratioIn(choice) > 0),
        ratio,
        ratioIn,
      );
    }
    if (this.rate && [...this.rate.options].some((option) => option.value === String(fps))) this.rate.value = String(fps);
    if (seconds && this.frames) this.seconds.value = twoDecimals(seconds);
    if (this.frames && (seconds || this.frameRate)) this.#setFrames();
    if (seconds && this.duration) {
      const { input, field } = this.duration,
        wanted = field.kind === "integer" ? Math.max(1, Math.round(seconds)) : seconds;
      input.value = String(Math.min(Number(field.max ?? Infinity), Math.max(Number(field.min ?? 0), wanted)));
    }
    this.describe();
  }

  /** @returns {boolean} */
  get isDraft() {
    if (this.isCustom) return this.#pixels(this.#values) < 0.7 * this.#pixels(this.#full.map(({ value }) => value));
    return this.size?.value === String(draftPixels);
  }

  get isCustom() {
    return this.size?.value === "custom";
  }

  /** @param {object | undefined} varied A field that differs between the takes, so that its presets don't apply. */
  hideFor(varied) {
    const sizeVaries = this.#sides.some(({ field }) => field === varied);
    for (const control of this.replaced) control.node.hidden ||= control === this.frames || !(this.isCustom || sizeVaries);
    if (this.size) this.size.parentElement.hidden = this.sizeNote.hidden = sizeVaries;
    if (this.shape) this.shape.parentElement.hidden = sizeVaries || this.isCustom;
    this.lengthNote.hidden = Boolean(varied) && (this.frames ?? this.duration)?.field === varied;
    if (this.seconds) this.seconds.parentElement.hidden = this.frames.field === varied;
  }

  /** @returns {number} The take's aspect ratio, or NaN if the form doesn't set it. */
  get ratio() {
    if (this.shape && this.size.parentElement.hidden) return NaN;
    return this.width && this.height ? Number(this.width.value()) / Number(this.height.value()) : ratioIn(this.ratioChoice?.value() ?? "");
  }

  /** @returns {number | undefined} The frame rate, if the participant has changed it. */
  get frameRate() {
    return this.rate && this.#fps !== this.timing.fps ? this.#fps : undefined;
  }
}
