// The controls of a template's or a take's form, and the request that they make.
import { describeEstimate, preview, typingPause } from "./estimate.js";
import { connection } from "../parts/connection.js";
import { InputPicker, isFileKind } from "./input-picker.js";
import { BatchControl, isNumber, isSeed, settingControl } from "./new-take-fields.js";
import { FormatControl } from "./new-take-format.js";

/** @typedef {import("./new-take-fields.js").Field} Field */
/** @typedef {import("./new-take-fields.js").Control & {input: HTMLInputElement}} Control */
/** @typedef {{template: string} | {take: string} | {job: string}} Source */

/** @type {(field: Field) => boolean} An overnight render can change numbers, models and samplers, but not the seed. */
const changesOvernight = (field) =>
  isNumber(field) ||
  (field.kind === "choice" &&
    (/^(sampler_name|scheduler)/.test(field.widget) || /\.(safetensors|sft|gguf|ckpt|pth?|bin)$/i.test(field.value)));

/**
 * Shows the first invalid input's message. An invalid number reads as "", which would mean unchanged.
 * @param {HTMLElement} root
 * @param {(input: HTMLInputElement) => void} reveal
 * @returns {boolean} Whether all are valid.
 */
export function checkInputs(root, reveal) {
  /** @type {HTMLInputElement} */
  const invalid = root.querySelector(":is(input, select, textarea):invalid");
  if (!invalid) return true;
  reveal(invalid);
  return invalid.reportValidity();
}

/** @type {(control: Control | InputPicker) => {node: string, widget: string, value: string}} */
const valueOfControl = (control) => ({ node: control.field.node, widget: control.field.widget, value: control.value() });

export class TakeForm {
  /** @type {{key: string, list: import("./estimate.js").Estimate[]}} The estimates for #queries. */
  #estimated;
  #timer = 0;

  /**
   * @param {Source} source
   * @param {any} form The response to GET new.
   * @param {object} options
   * @param {import("./input-picker.js").Input[]} options.inputs
   * @param {(message: string) => void} options.fail Shows an error.
   * @param {(chosen?: boolean) => void} options.changed Called when a file was chosen or measured, or an estimate arrives.
   * @param {"variations" | "overnight"} [options.mode]
   */
  constructor(source, form, { inputs, fail, changed, mode }) {
    this.source = source;
    this.form = form;
    this.mode = mode;
    const overnight = mode === "overnight",
      showsAll = overnight && (form.version || !form.template || !form.full); // Nobody has chosen the settings of a workflow from the canvas.
    const editable = (/** @type {Field[]} */ list) =>
      list.filter(
        (field) => field.kind !== "other" && !field.unused && !(mode && isSeed(field)) && (!overnight || changesOvernight(field)),
      );
    const fields = editable(form.fields),
      others = editable(form.others);
    const listed = others
      .filter((field) => field.listed || showsAll)
      .sort((a, b) => (showsAll ? Number(!a.main) - Number(!b.main) : a.listed - b.listed))
      .map((field) => ({ ...field, label: field.listed_label ?? field.label }));
    const isSetting = (/** @type {Field} */ field) => !isFileKind(field.kind);
    const settings = (/** @type {Field[]} */ list) =>
      list
        .filter(isSetting)
        .map((field) => settingControl(field, { placeholder: isSeed(field) ? "Random" : undefined, named: showsAll && !field.role }));
    const pickers = (/** @type {Field[]} */ list) =>
      list.filter((field) => !isSetting(field)).map((field) => new InputPicker(field, inputs, fail, changed));
    const all = settings(fields),
      main = all.filter(({ field }) => field.role !== "prompt");
    this.prompts = all.filter(({ field }) => field.role === "prompt");
    this.format = new FormatControl(main, overnight ? { ...form, timing: { ...form.timing, adjustable: false } } : form, source);
    this.files = pickers(fields);
    this.moreFiles = pickers(others);
    this.pickers = [...this.files, ...this.moreFiles];
    this.settings = [...this.prompts, ...main, ...settings(listed)];
    this.startImage = this.pickers.find(({ field }) => field.role === "start_image");
    const varied = mode === "variations" ? [...fields, ...listed].filter(isSetting) : undefined;
    this.batch = new BatchControl(varied ? 4 : 1, varied ?? [], form.seeded);
    this.changed = changed;
    this.#estimated = { key: String(this.#queries), list: [form.estimate] };
  }

  #seeds() {
    return this.settings.filter(({ field }) => isSeed(field));
  }

  #hasTypedSeed() {
    return this.#seeds().some(({ input }) => input.value);
  }

  /** Stops pending uploads. */
  close() {
    clearTimeout(this.#timer);
    for (const picker of this.pickers) picker.cancel();
  }

  /** Updates whatever depends on the form's values. */
  update() {
    const varied = this.batch.setting;
    for (const { field, node } of this.settings) node.hidden = field === varied;
    this.format.setImage(this.startImage?.ratio);
    this.format.hideFor(varied);
    this.format.describe(this.settings);
    this.startImage?.showCrop(this.format.ratio);
    for (const { input, field } of this.#seeds()) input.placeholder = this.#hasTypedSeed() ? field.value : "Random";
    clearTimeout(this.#timer);
    if (this.#estimated.key !== String(this.#queries)) this.#timer = setTimeout(() => this.refreshEstimate(), typingPause);
  }

  /** @returns {string[]} One for each varied value, or else one for all jobs. */
  get #queries() {
    if (!this.batch.setting || this.batch.setting.kind === "text") return [this.format.query()];
    const { node, widget, values } = this.batch.vary();
    return values.map((value) => (value ? this.format.query({ node, widget, value }) : this.format.query()));
  }

  async refreshEstimate() {
    const key = String(this.#queries),
      list = (await Promise.all(this.#queries.map(preview))).map((form) => form?.estimate ?? {});
    if (key !== String(this.#queries)) return;
    this.#estimated = { key, list };
    [this.form.estimate] = list;
    this.changed();
  }

  /**
   * @param {number} [jobs]
   * @returns {HTMLElement[]} See describeEstimate.
   */
  estimate(jobs = this.batch.count) {
    const { key, list } = this.#estimated,
      lines = describeEstimate(Array.from({ length: jobs }, (_, i) => list[i % list.length]));
    if (key !== String(this.#queries)) for (const line of lines) line.style.visibility = "hidden"; // No button moves meanwhile.
    return this.mode === "overnight" ? lines.slice(0, 1) : lines;
  }

  /**
   * Waits for uploads and extracts frames. It throws if a file is missing.
   * @param {{new_seeds?: boolean, allow_repeat?: boolean}} [overrides] The answer to a warning about a repeat.
   * @param {InputPicker} [except] A file that the caller supplies.
   * @returns {Promise<any>} The body of POST new, or null if an upload failed or was cancelled.
   */
  async request(overrides = {}, except = undefined) {
    const pickers = this.pickers.filter((picker) => picker !== except),
      { recoveries } = connection;
    if (!(await Promise.all(pickers.map((picker) => picker.prepare()))).every(Boolean)) return null;
    if (recoveries !== connection.recoveries) throw new Error("Nothing was queued, because the connection dropped. Select Queue again.");
    if (overrides.new_seeds) for (const { input } of this.#seeds()) input.value = "";
    const isSet = (/** @type {Control} */ control) =>
      control.field !== this.batch.setting && (isSeed(control.field) ? control.input.value : control.value() !== control.field.value);
    const values = [...this.settings.filter(isSet), ...pickers.filter((picker) => picker.value() !== picker.field.value)].map(
      valueOfControl,
    );
    if (this.mode === "overnight") return { ...this.source, values, count: 1, overnight: true };
    const vary = this.batch.vary();
    return {
      ...this.source,
      values,
      version: this.form.version,
      full_size: this.format.fullSize,
      frame_rate: this.format.frameRate,
      count: this.batch.count,
      new_seeds: !vary && !this.#hasTypedSeed(),
      vary,
      ...overrides,
    };
  }

  /** @returns {Control[]} The settings other than the prompt, the seeds and the format. */
  get extras() {
    return this.settings.filter((control) => control !== this.prompts[0] && !isSeed(control.field) && !this.format.sets(control.field));
  }

  /**
   * Returns the field for a file: the start image unless it is a reference, or else the first empty one, or else the last.
   * @param {{kind?: string, value?: string, reference?: boolean}} input
   */
  pickerFor({ kind, value, reference }) {
    const all = this.pickers.filter((picker) => picker.field.kind === kind && !(reference && picker === this.startImage));
    if (all.includes(this.startImage)) return this.startImage;
    return all.find(({ chosen }) => chosen?.value === value) ?? all.find(({ chosen }) => !chosen) ?? all.at(-1);
  }
}
