// The controls of a template's or a take's form, and the request that they make.
import { el } from "./dom.js";
import { post } from "./gate.js";
import { InputPicker, isFileKind } from "./input-picker.js";
import { BatchControl, isNumber, isSeed, settingControl } from "./new-take-fields.js";
import { FormatControl } from "./new-take-format.js";
import { about, clock, upper } from "./words.js";

/** @typedef {import("./new-take-fields.js").Field} Field */
/** @typedef {import("./new-take-fields.js").Control & {input: HTMLInputElement}} Control */
/** @typedef {{template: string} | {take: string} | {job: string}} Source */

/** @type {() => string} */
export const requestID = () => crypto.getRandomValues(new Uint32Array(4)).join("-");

/** @type {(error: any, seeded: boolean) => string} The message of an error, without advice to use new seeds if there are none. */
export const repeatWarning = ({ message, said }, seeded) =>
  said?.repeats && !seeded ? `These settings would only repeat ${said.repeats.label}.` : message;

/** @type {(controls: {node: HTMLElement}[]) => HTMLElement | false} */
export const settingsGrid = (controls) =>
  controls.length > 0 &&
  el(
    "div.settings",
    controls.map((control) => control.node),
  );

/** @type {Map<string, string>} The IDs of unconfirmed requests by content, so that sending one again queues nothing twice. */
const unconfirmed = new Map();

/**
 * Sends POST new.
 * @param {object} body
 */
export async function queueJobs(body) {
  const key = JSON.stringify(body);
  if (!unconfirmed.has(key)) unconfirmed.set(key, requestID());
  await post("new", { ...body, request: unconfirmed.get(key) }).catch((error) => {
    if (error.status === 400 && !error.said?.jobs) unconfirmed.delete(key); // the same ID would get the same refusal
    throw error;
  });
  unconfirmed.delete(key);
}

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
export const valueOfControl = (control) => ({ node: control.field.node, widget: control.field.widget, value: control.value() });

export class TakeForm {
  /**
   * @param {Source} source
   * @param {any} form The response to GET new.
   * @param {object} options
   * @param {import("./input-picker.js").Input[]} options.inputs
   * @param {(message: string) => void} options.fail Shows an error.
   * @param {(chosen?: boolean) => void} options.changed Called when a file was chosen or measured.
   * @param {boolean} [options.variations]
   */
  constructor(source, form, { inputs, fail, changed, variations = false }) {
    this.source = source;
    this.form = form;
    const editable = (/** @type {Field[]} */ list) =>
      list.filter((field) => field.kind !== "other" && !field.unused && !(variations && isSeed(field)));
    const fields = editable(form.fields),
      others = editable(form.others);
    const listed = others
      .filter((field) => field.listed)
      .sort((a, b) => a.listed - b.listed)
      .map((field) => ({ ...field, label: field.listed_label }));
    const isSetting = (/** @type {Field} */ field) => !isFileKind(field.kind);
    const settings = (/** @type {Field[]} */ list) =>
      list.filter(isSetting).map((field) => settingControl(field, { placeholder: isSeed(field) ? "Random" : undefined }));
    const pickers = (/** @type {Field[]} */ list) =>
      list.filter((field) => !isSetting(field)).map((field) => new InputPicker(field, inputs, fail, changed));
    const all = settings(fields),
      main = all.filter(({ field }) => field.role !== "prompt");
    this.prompts = all.filter(({ field }) => field.role === "prompt");
    this.format = new FormatControl(main, form, source);
    this.main = main.filter((control) => !this.format.replaced.includes(control));
    /** @type {Control[]} */
    this.more = [...settings(listed), .../** @type {Control[]} */ (this.format.replaced)];
    this.files = pickers(fields);
    this.moreFiles = pickers(others);
    this.pickers = [...this.files, ...this.moreFiles];
    this.settings = [...this.prompts, ...this.main, ...this.more];
    this.startImage = this.pickers.find(({ field }) => field.role === "start_image");
    this.batch = variations
      ? new BatchControl([2, 3, 4], 4, [...fields, ...listed].filter(isSetting), form.seeded)
      : new BatchControl([1, 2, 3, 4], 1, [], form.seeded);
  }

  #seeds() {
    return this.settings.filter(({ field }) => isSeed(field));
  }

  #hasTypedSeed() {
    return this.#seeds().some(({ input }) => input.value);
  }

  /** Stops pending uploads. */
  close() {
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
  }

  /**
   * @param {number} [jobs]
   * @returns {HTMLElement[]} The GPU time, and when the first job would start.
   */
  estimate(jobs = this.batch.count) {
    const { gpu_ms: ms, starts_at: startsAt } = this.form.estimate ?? {};
    const costlier = this.settings.some(({ field, value }) => field.main && (field === this.batch.setting || value() !== field.value));
    const gpuTime = ms
      ? `${upper(about((jobs * ms) / 1000))} of GPU time${costlier ? " at the original settings" : ""}`
      : "GPU time not known yet";
    return [
      el("b", gpuTime),
      el("span", startsAt > 0 && (startsAt - Date.now() < 30_000 ? "Starts now." : `Starts at about ${clock(startsAt)}.`)),
    ];
  }

  /**
   * Waits for uploads and extracts frames. It throws if a file is missing.
   * @param {{new_seeds?: boolean, allow_repeat?: boolean}} [overrides] The answer to a warning about a repeat.
   * @param {InputPicker} [except] A file that the caller supplies.
   * @returns {Promise<any>} The body of POST new, or null if an upload failed or was cancelled.
   */
  async request(overrides = {}, except = undefined) {
    const pickers = this.pickers.filter((picker) => picker !== except);
    if (!(await Promise.all(pickers.map((picker) => picker.prepare()))).every(Boolean)) return null;
    if (overrides.new_seeds) for (const { input } of this.#seeds()) input.value = "";
    const isSet = (/** @type {Control} */ control) =>
      !control.node.hidden && (isSeed(control.field) ? control.input.value : control.value() !== control.field.value);
    const values = [...this.settings.filter(isSet), ...pickers.filter((picker) => picker.value() !== picker.field.value)].map(
      valueOfControl,
    );
    const vary = this.batch.vary();
    return {
      ...this.source,
      values,
      frame_rate: this.format.frameRate,
      count: this.batch.count,
      new_seeds: !vary && !this.#hasTypedSeed(),
      vary,
      ...overrides,
    };
  }

  /**
   * Copies the settings of another form of the same template, apart from its seeds and format.
   * @param {TakeForm} other
   */
  copySettings(other) {
    for (const { field, input } of [...this.prompts.slice(1), ...this.main, ...this.more]) {
      const same = other.settings.find((control) => control.field.node === field.node && control.field.widget === field.widget);
      if (!same || isSeed(field) || this.format.sets(field) || same.value() === field.value) continue;
      if (isNumber(field) || !field.choices || field.choices.includes(same.value())) input.value = same.value();
    }
  }
}
