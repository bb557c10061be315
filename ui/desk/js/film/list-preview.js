// The preview of a shot list, where people correct how it was read.
import { el } from "../parts/dom.js";
import { online } from "../parts/connection.js";
import { post } from "../parts/gate.js";
import { count } from "../parts/words.js";

export const maxRequestBytes = 2_000_000;
const maxShots = 100;

/** @type {(column: string) => string} */
const shownName = (column) => (column === "Unlabelled text" ? "Main text" : column);

/** @type {(label: unknown, checked: boolean, change: (on: boolean) => void, name?: string) => HTMLElement} */
const checkbox = (label, checked, change, name) =>
  el("label.check", el("input", { type: "checkbox", name, checked, onchange: (/** @type {any} */ e) => change(e.target.checked) }), label);

/** @type {(label: string, options: string[], chosen: string, change: (value: string) => void) => HTMLElement | false} */
function select(label, options, chosen, change) {
  const items = options.map((value) => el("option", { value, selected: value === chosen }, shownName(value)));
  return (
    items.length > 1 && el("label", label, el("select", { name: label, onchange: (/** @type {any} */ e) => change(e.target.value) }, items))
  );
}

export class ListPreview {
  node = el("div.list-preview", { hidden: true });
  #text = "";
  #choices = {};
  /** @type {any} The response to POST film/list, or an error. */
  #list = { shots: [] };
  /** @type {Set<any>} */
  #unticked = new Set();
  #reading = Promise.resolve();

  /** @param {() => void} changed */
  constructor(changed) {
    this.changed = changed;
  }

  /** @returns {object[]} The ticked shots. */
  get shots() {
    return this.#list.shots.filter((/** @type {any} */ shot) => !this.#unticked.has(shot));
  }

  /** @returns {string} Why the ticked shots can't be added, or "". */
  get problem() {
    const { error, exported, shots } = this.#list;
    if (this.shots.length > maxShots && !exported) return `You can add up to ${maxShots} shots at a time.`;
    return error ?? (shots.length && !this.shots.length ? "Select at least one shot." : "");
  }

  /** @type {(text: string) => Promise<void>} */
  show(text) {
    return text === this.#text && !this.#list.error ? this.#reading : this.#read(text, text ? this.#choices : {});
  }

  /** @type {(text: string, choices: object) => Promise<void>} */
  #read(text, choices) {
    const response =
      new Blob([JSON.stringify(text)]).size > maxRequestBytes
        ? Promise.reject(new Error(`This list is too long. Paste up to ${maxShots} shots, or 128 kB of text, at a time.`))
        : post("film/list", { text, choices });
    const reading = response
      .catch((error) => {
        if (error.status === 0) online().then(() => reading === this.#reading && this.#read(text, choices));
        return { shots: [], error: error.message };
      })
      .then((list) => (reading === this.#reading ? this.#draw(list) : this.#reading));
    [this.#text, this.#choices, this.#reading] = [text, choices, reading];
    return reading;
  }

  /** @param {any} list An unticked row stays so, found by its position or, if rows have come or gone, by its prompt. */
  #keepTicks({ shots, exported, choices }) {
    const before = this.#list.shots,
      sameRows = before.length === shots.length && choices?.split === this.#list.choices?.split,
      prompts = new Set([...this.#unticked].map(({ prompt }) => prompt));
    /** @type {(shot: any, i: number) => boolean} */
    const isUnticked = (shot, i) => (sameRows ? this.#unticked.has(before[i]) : prompts.has(shot.prompt) || (i >= maxShots && !exported));
    this.#unticked = new Set(shots.filter(isUnticked));
  }

  /** @param {any} list */
  #draw(list) {
    this.#keepTicks(list);
    this.#list = list;
    const { shots, error, exported, left_out: leftOut = [] } = list,
      focused = this.node.querySelector(":focus")?.getAttribute("name"),
      limit = shots.length > maxShots && !exported && ` You can add up to ${maxShots} at a time.`;
    const row = (/** @type {any} */ shot) =>
      checkbox(el("span", shot.title && el("b", `${shot.title} `), shot.prompt), !this.#unticked.has(shot), (on) => {
        this.#unticked[on ? "delete" : "add"](shot);
        this.changed();
      });
    const lines = leftOut
      .filter((/** @type {any} */ { text }) => !/^[-=|:`~\s]+$/.test(text))
      .map((/** @type {any} */ { line, text }) => el("li", { value: line }, text));
    const parts = [
      ...this.#controls(),
      el(
        "p",
        { role: "status" },
        error ?? `Found ${count(shots.length, "shot")}.`,
        limit,
        lines.length > 0 && ` Left out text from ${count(lines.length, "line")}.`,
      ),
      shots.length > 0 && el("div.rows", { role: "group", "aria-label": "Shots to add" }, shots.map(row)),
      lines.length > 0 && el("details", { open: true }, el("summary", "Left out of the prompts"), el("ol.quiet", { tabindex: 0 }, lines)),
    ];
    this.node.hidden = !this.#text.trim();
    this.node.replaceChildren(...parts.filter(Boolean));
    if (focused) this.node.querySelector(`[name="${CSS.escape(focused)}"]`)?.focus();
    this.changed();
  }

  #controls() {
    /** @type {{splits?: string[], columns?: string[], choices?: {split?: string, prompt?: string[]}}} */
    const { splits = [], columns = [], choices: { split, prompt } = {} } = this.#list;
    const choose = (/** @type {object} */ choice) => this.#read(this.#text, { split, ...choice }),
      without = (/** @type {string} */ name) => prompt.filter((other) => other !== name);
    const others = columns
      .filter((name) => name !== prompt[0])
      .map((name) =>
        checkbox(shownName(name), prompt.includes(name), (on) => choose({ prompt: on ? [...prompt, name] : without(name) }), name),
      );
    return [
      el(
        "div.field-pair",
        select("Split into shots by", splits, split, (name) => choose({ split: name })),
        select("Take the prompt from", columns, prompt?.[0], (name) => choose({ prompt: [name, ...prompt.slice(1)] })),
      ),
      others.length > 0 && el("div.line.wrap", { role: "group", "aria-label": "Add to the prompt" }, "Add to the prompt:", others),
    ];
  }
}
