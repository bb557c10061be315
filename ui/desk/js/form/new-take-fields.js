// The controls for the settings in a take's form. input-picker.js has those for files.
import { el } from "../parts/dom.js";

/**
 * @typedef {object} Field An entry of fields or others in GET new.
 * @property {string} node
 * @property {string} widget
 * @property {string} label
 * @property {string} [node_name]
 * @property {string} kind
 * @property {string} [role]
 * @property {string} value Numbers are text too, because seeds have 64 bits.
 * @property {string} [min]
 * @property {string} [max]
 * @property {string[]} [choices]
 * @property {boolean} [main] GPU time grows with it.
 * @property {number} [step] A size that is not a multiple of it may be rounded.
 * @property {number} [widget_step] A number is rounded to min plus the nearest multiple of it.
 * @property {number} [listed] Its position under More settings, from 1, if it is shown there.
 * @property {string} [listed_label]
 * @property {number} [pixel_power] The pixel count grows with this power of it.
 * @property {boolean} [optional] This file may be left empty.
 * @property {boolean} [unused] This file feeds no output.
 * @property {boolean} [dynamic] ComfyUI removes comments from this text, and picks from {a|b}.
 */

/**
 * @typedef {object} Control
 * @property {Field} field
 * @property {HTMLElement} node
 * @property {() => string} value
 */

/** @type {(field: Field) => boolean} */
export const isSeed = (field) => field.kind === "integer" && (field.role === "seed" || /seed(_\d+)?$/i.test(field.widget));

/** @type {(field: Field) => boolean} */
export const isNumber = (field) => ["integer", "number"].includes(field.kind);

/**
 * Creates the input for a field.
 * @param {Field} field
 * @param {string} value
 * @returns {HTMLInputElement} Or a select or textarea.
 */
function inputFor(field, value) {
  const name = field.role || field.widget;
  if (field.kind === "text") return el("textarea", { name, rows: field.role === "prompt" ? 5 : 2 }, value);
  if (isSeed(field)) return el("input", { name, value, inputmode: "numeric", pattern: "-?[0-9]+", title: "A whole number" });
  if (isNumber(field))
    return el("input", { name, value, type: "number", step: field.kind === "integer" ? 1 : "any", min: field.min, max: field.max });
  const options =
    field.kind === "boolean"
      ? [
          ["true", "On"],
          ["false", "Off"],
        ]
      : [...new Set([field.value, ...(field.choices ?? [])])].map((choice) => [choice, choice]);
  return el(
    "select",
    { name },
    options.map(([choice, text]) => el("option", { value: choice, selected: choice === value }, text)),
  );
}

/**
 * Says how a number will be rounded: first by its widget, as in ComfyUI, and then perhaps by the model.
 * @param {Field} field
 * @param {string} text
 * @returns {string} Or "".
 */
function roundingWarning({ step, widget_step: widgetStep, min, max, value }, text) {
  const typed = Number(text);
  if (!(typed > 0)) return "";
  let used = typed;
  if (widgetStep && text !== value) {
    const offset = Number(min ?? 0) % widgetStep;
    used = Math.round((typed - offset) / widgetStep) * widgetStep + offset;
    if (used > Number(max)) used -= widgetStep;
  }
  const rounded = used === typed ? "" : `${typed} will be rounded to ${used}.`;
  if (!step || used % step === 0) return rounded;
  const below = used - (used % step),
    nearest = [below, below + step].filter((n) => n > 0).join(" or ");
  return `${rounded} This workflow uses multiples of ${step}, so ${used} will probably be rounded down. Use ${nearest} for an exact size.`.trim();
}

/**
 * Refuses a seed that ComfyUI's page would round, as it does most above 2^53.
 * @param {Field} field
 * @param {string} text
 * @returns {string} Or "".
 */
export function seedError(field, text) {
  const rounded = /^-?\d+$/.test(text) && text !== field.value && String(Number(text)) !== String(BigInt(text));
  return rounded ? "ComfyUI would round this seed. Enter a number with up to 15 digits." : "";
}

/** @type {(text: string) => string} Says what ComfyUI will leave out of a dynamic prompt, or "". */
const promptWarning = (text) =>
  [
    /\{[^}]*\|[^]*\}/.test(text.replace(/\\./g, "")) &&
      "ComfyUI picks one option from braces that contain |. Type \\| to keep them as text.",
    /\/\/|\/\*[^]*\*\//.test(text) && "ComfyUI leaves out the rest of a line after //, and text between /* and */.",
  ]
    .filter(Boolean)
    .join(" ");

/**
 * Warns while the value that will be used differs from the one that was typed. Such a seed is invalid.
 * @param {HTMLInputElement} input
 * @param {Field} field
 * @returns {HTMLElement | undefined}
 */
function changeWarning(input, field) {
  if (!field.step && !field.widget_step && !field.dynamic && !isSeed(field)) return undefined;
  const warning = el("span.quiet.small", { role: "status" });
  input.addEventListener("input", () => {
    const error = isSeed(field) ? seedError(field, input.value) : "";
    input.setCustomValidity(error);
    warning.textContent = error || (field.dynamic ? promptWarning(input.value) : roundingWarning(field, input.value));
    warning.hidden = !warning.textContent;
  });
  warning.hidden = true;
  return warning;
}

/**
 * Creates a labelled control. A number that is left empty keeps the workflow's value.
 * @param {Field} field
 * @param {object} [options]
 * @param {string} [options.placeholder] If set, a number starts empty and shows this.
 * @param {boolean} [options.named] Adds the node's name, to tell similar settings apart.
 * @returns {Control & {input: HTMLInputElement}}
 */
export function settingControl(field, { placeholder, named } = {}) {
  const input = inputFor(field, placeholder && isNumber(field) ? "" : field.value);
  if (isNumber(field)) input.placeholder = placeholder ?? field.value;
  const initial = input.value; // a textarea changes line endings
  const node = el(
    "label",
    { "data-kind": field.kind },
    el("span", field.label, named && field.node_name && el("span.quiet", ` · ${field.node_name}`)),
    input,
    changeWarning(input, field),
  );
  return { field, input, node, value: () => (input.value === initial || (isNumber(field) && !input.value) ? field.value : input.value) };
}

/** Chooses how many takes to queue and, if there are settings to offer, what differs between them. */
export class BatchControl {
  /**
   * @param {number} count
   * @param {Field[]} settings
   * @param {boolean} seeded Whether new seeds give different results.
   */
  constructor(count, settings, seeded) {
    this.settings = settings;
    const onchange = () => this.#draw();
    const name = (/** @type {Field} */ field) =>
      [field.label, settings.some((other) => other !== field && other.label === field.label) && field.node_name]
        .filter(Boolean)
        .join(" · ");
    this.counter = el(
      "select",
      { name: "count", onchange },
      [1, 2, 3, 4].map((n) => el("option", { value: n, selected: n === count }, n > 1 ? `${n} takes` : "1 take")),
    );
    this.chooser = el(
      "select",
      { name: "vary", onchange },
      el("option", { disabled: !seeded }, "Vary: Seed"),
      settings.map((field) => el("option", { value: name(field) }, `Vary: ${name(field)}`)),
    );
    this.values = el("div.settings", { hidden: true });
    this.countLabel = el("label", el("span", "Takes"), this.counter);
    this.varyLabel = el("label", el("span", "Vary"), this.chooser);
    this.#draw();
  }

  get count() {
    return Number(this.counter.value);
  }

  /** @returns {Field | undefined} The setting to vary, or nothing for new seeds. */
  get setting() {
    return this.settings[this.chooser.selectedIndex - 1];
  }

  /** @returns {{node: string, widget: string, values: string[]} | undefined} */
  vary() {
    const { setting } = this;
    return setting && { node: setting.node, widget: setting.widget, values: this.inputs.slice(0, this.count).map((input) => input.value) };
  }

  #draw() {
    const { setting } = this;
    if (setting !== this.drawn) this.inputs = [];
    this.drawn = setting;
    this.values.hidden = !setting;
    const others = (setting?.choices ?? ["true", "false"]).filter((choice) => choice !== setting?.value);
    this.values.replaceChildren(
      ...Array.from({ length: setting ? this.count : 0 }, (_, i) => {
        const input = (this.inputs[i] ??= inputFor(
          setting,
          isNumber(setting) ? "" : setting.kind === "text" ? setting.value : (others[i] ?? setting.value),
        ));
        Object.assign(input, { name: `value-${i + 1}`, required: setting.kind !== "text" });
        if (isNumber(setting)) input.placeholder = `Now ${setting.value}`;
        return el("label", { "data-kind": setting.kind }, `${setting.label} ${i + 1}`, input, changeWarning(input, setting));
      }),
    );
  }
}
