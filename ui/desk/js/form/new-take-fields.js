// The controls for the settings in a take's form. input-picker.js has those for files.
import { el } from "../parts/dom.js";
import { isNumber, isSeed, keyOf } from "./form-model.js";

/** @typedef {import("./form-model.js").Field} Field */
/** @typedef {{node: HTMLElement, input: HTMLInputElement, show: (value: string) => void}} Control */

export const maxTakes = 4; // of one request

/**
 * Connects an input to a planned value. What is being typed isn't replaced by the value that follows from it.
 * @param {HTMLElement} node Its label.
 * @param {HTMLInputElement} input
 * @param {(value: string) => void} set
 * @returns {Control}
 */
export function control(node, input, set) {
  let planned,
    isEditing = false;
  for (const type of ["input", "change"])
    input.addEventListener(type, () => {
      isEditing = input.tagName !== "SELECT";
      set(input.value);
      isEditing = false;
    });
  const show = (/** @type {string} */ value) => {
    if (value !== planned && !isEditing) {
      input.value = value;
      input.dispatchEvent(new Event("planned"));
    }
    planned = value;
  };
  return { node, input, show };
}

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
export const promptWarning = (text) =>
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
  const update = () => {
    const error = isSeed(field) ? seedError(field, input.value) : "";
    input.setCustomValidity(error);
    warning.textContent = error || (field.dynamic ? promptWarning(input.value) : roundingWarning(field, input.value));
    warning.hidden = !warning.textContent;
  };
  input.addEventListener("input", update);
  input.addEventListener("planned", () => (input.value === field.value && !isSeed(field) ? (warning.hidden = true) : update()));
  warning.hidden = true;
  return warning;
}

/**
 * Creates a labelled control. A number that is left empty keeps the workflow's value.
 * @param {Field} field
 * @param {(value: string | undefined) => void} set Gets undefined for the workflow's own value, or for a random seed.
 * @returns {Control}
 */
export function settingControl(field, set) {
  const input = inputFor(field, field.value),
    unchanged = isSeed(field) ? "" : input.value; // a textarea changes line endings
  if (isNumber(field)) input.placeholder = field.value;
  const node = el("label", { "data-kind": field.kind }, el("span", field.label), input, changeWarning(input, field));
  return control(node, input, (value) => set(value === unchanged || (isNumber(field) && !value) ? undefined : value));
}

/** @type {(label: string, name: string, options: string[][], set: (value: string) => void) => Control} An option is a value and its text. */
export function selectControl(label, name, options, set) {
  const input = el(
    "select",
    { name },
    options.map(([value, text]) => el("option", { value }, text)),
  );
  return control(el("label", el("span", label), input), input, set);
}

/** Chooses what differs between variations. */
export class VaryControl {
  values = el("div.settings", { hidden: true });
  /** @type {HTMLInputElement[]} */
  #inputs = [];

  /**
   * @param {import("./form-model.js").Form} form
   * @param {(vary?: import("./take-plan.js").Overrides["vary"]) => void} set Gets nothing for new seeds.
   */
  constructor({ settings, response }, set) {
    const name = (/** @type {Field} */ field) =>
      [field.label, settings.some((other) => other !== field && other.label === field.label) && field.node_name]
        .filter(Boolean)
        .join(" · ");
    const report = (/** @type {Field | undefined} */ field) =>
      set(field && { node: field.node, widget: field.widget, values: this.#inputs.map(({ value }) => value) });
    const selected = () => settings[chooser.selectedIndex - 1];
    const chooser = el(
      "select",
      { name: "vary", onchange: () => report(this.#draw(selected())) },
      el("option", { disabled: !response.seeded }, "Vary: Seed"),
      settings.map((field) => el("option", { value: name(field) }, `Vary: ${name(field)}`)),
    );
    for (const type of ["input", "change"]) this.values.addEventListener(type, () => report(selected()));
    this.node = el("label", el("span", "Vary"), chooser);
    /** @param {import("./take-plan.js").Overrides["vary"]} [earlier] What was entered, but not queued. */
    this.start = (earlier) => {
      const index = earlier ? settings.findIndex((field) => keyOf(field) === keyOf(earlier)) : -1;
      if (index >= 0) chooser.selectedIndex = index + 1;
      report(this.#draw(selected(), index >= 0 ? earlier.values : []));
    };
  }

  /** @param {number} count */
  show(count) {
    for (const [i, input] of this.#inputs.entries()) input.parentElement.hidden = input.disabled = i >= count;
  }

  /** @type {(field: Field | undefined, values?: string[]) => Field | undefined} Adds an input for each variation that there can be. */
  #draw(field, values = []) {
    const others = (field?.choices ?? ["true", "false"]).filter((choice) => choice !== field?.value);
    this.#inputs = Array.from({ length: field ? maxTakes : 0 }, (_, i) => {
      const input = inputFor(field, values[i] ?? (isNumber(field) ? "" : field.kind === "text" ? field.value : (others[i] ?? field.value)));
      if (isNumber(field)) input.placeholder = `Now ${field.value}`;
      return Object.assign(input, { name: `value-${i + 1}`, required: field.kind !== "text" });
    });
    this.values.hidden = !field;
    this.values.replaceChildren(
      ...this.#inputs.map((input, i) =>
        el("label", { "data-kind": field.kind }, `${field.label} ${i + 1}`, input, changeWarning(input, field)),
      ),
    );
    return field;
  }
}
