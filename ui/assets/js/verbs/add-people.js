// Adding people from a class list. The server reads the list; this dialog shows what it found.
import { el, keep } from "../dom.js";
import { post } from "../feed.js";
import { button } from "../parts/button.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { isNamedParticipant } from "../status.js";
import { view } from "../store.js";
import { bytes, count, day } from "../words.js";
import { showCards } from "./cards.js";
import { operation } from "./do.js";

/**
 * @typedef {API.RosterRemoved} Removed
 * @typedef {API.RosterPlanned} Planned
 * @typedef {API.ClasslistColumn} Column
 * @typedef {API.RosterPreview} Preview
 * @typedef {API.Post["api/people"]["request"]} List
 */

const MAX_FILE = 1 << 20;
const FILE_KINDS = "Excel, CSV or text";
const TYPING_PAUSE_MS = 250;

/** @param {Planned} p */
const willBeAdded = (p) => !p.skipped && !p.error;

/** @param {Planned} p */
const isUndecided = (p) => Boolean(p.error && p.removed);

/**
 * Reads a file as base64. One byte over the limit is enough for the server to explain the refusal.
 * @param {File} file
 */
async function encode(file) {
  const data = new Uint8Array(await file.slice(0, MAX_FILE + 1).arrayBuffer());
  return btoa(Array.from(data, (byte) => String.fromCharCode(byte)).join(""));
}

/**
 * @param {string} name
 * @param {string[][]} options pairs of value and text
 * @param {string} value
 * @param {(value: string) => void} changed
 */
function select(name, options, value, changed) {
  const box = el(
    "select",
    { "aria-label": name },
    options.map(([is, text]) => el("option", { value: is, selected: is === value }, text)),
  );
  box.addEventListener("change", () => changed(box.value));
  return box;
}

/**
 * @param {string} name
 * @param {boolean} checked
 * @param {(checked: boolean) => void} changed
 */
function checkbox(name, checked, changed) {
  const box = el("input", { type: "checkbox", "aria-label": name, checked });
  box.addEventListener("change", () => changed(box.checked));
  return box;
}

/**
 * @param {Preview} preview
 * @param {(columns: number[]) => void} chosen
 */
function columnPicker(preview, chosen) {
  const options = preview.columns.map((c) => [String(c.number), `${c.heading || `Column ${c.number}`} (${c.example})`]);
  const [first = "", second = ""] = (preview.chosen ?? []).map(String);
  const pick = (/** @type {string[]} */ ...values) => chosen(values.filter(Boolean).map(Number));
  return el(
    "div.columns",
    el(
      "label",
      "Name or first name",
      select("Name or first name", [["", "Choose a column"], ...options], first, (value) => pick(value, second)),
    ),
    el(
      "label",
      "Last name (optional)",
      select("Last name (optional)", [["", "None"], ...options], second, (value) => pick(first, value)),
    ),
  );
}

/**
 * @param {Planned} p
 * @param {string} choice
 * @param {(choice: string) => void} choose
 */
function personRow(p, choice, choose) {
  const restore = (p.removed ?? []).map((old) => [
    `restore:${old.user}`,
    `Restore ${old.user} (${bytes(old.bytes)}, removed ${day(old.at)})`,
  ]);
  const tick = checkbox(`Add ${p.title}`, !p.skipped && (!p.error || isUndecided(p)), (on) =>
    choose(p.same_name ? (on ? "add" : "") : on ? "" : "skip"),
  );
  tick.disabled = Boolean(p.error) && !isUndecided(p) && !p.same_name;
  return el(
    "li",
    el("label", tick, el("b", p.title), el("span.quiet.small", p.user)),
    p.removed && el("p.small", "Someone with this name was removed, and their files were kept."),
    p.removed &&
      select(
        `Account for ${p.title}`,
        [["", "Is this the same person?"], ...restore, ["new", "Create a new, empty account"]],
        choice,
        choose,
      ),
    p.error && !p.removed && el("p.quiet.small", p.error),
  );
}

/** @param {Preview} preview */
function skippedLines({ skipped }) {
  return el(
    "details",
    { open: skipped.length <= 5 },
    el("summary", `${count(skipped.length, "line")} skipped`),
    el(
      "ul.quiet.small",
      skipped.map((s) => el("li", `Line ${s.line} (${s.reason}): ${s.text}`)),
    ),
  );
}

/**
 * Describes the parts of a preview. A part is redrawn only when its data changes, so it keeps the focus.
 * @param {Preview} preview
 * @param {List} list
 * @param {(changes: Partial<List>) => void} change
 */
function parts(preview, list, change) {
  const { people, unused = [], notes = [], columns, chosen, skipped, question } = preview;
  const reused = people.filter((p) => p.reused).length;
  const choose = (/** @type {Planned} */ p) => (/** @type {string} */ choice) =>
    change({ choices: { ...list.choices, [p.key ?? p.title]: choice } });
  const option = (/** @type {"keep_unused" | "remove_unused"} */ key, /** @type {string} */ words, /** @type {string} */ hint) =>
    el(
      "label.choice",
      checkbox(words, Boolean(list[key]), (on) => change({ [key]: on })),
      words,
      el("small", hint),
    );
  return [
    question && { key: "question", question, draw: () => el("p.trouble", { "data-tone": "hold" }, question) },
    columns && { key: "columns", columns, chosen, draw: () => columnPicker(preview, (numbers) => change({ columns: numbers })) },
    notes.length > 0 && {
      key: "notes",
      notes,
      draw: () =>
        el(
          "ul.trouble.small",
          { "data-tone": "hold" },
          notes.map((note) => el("li", note)),
        ),
    },
    people.length > 0 && {
      key: "people",
      people,
      draw: () =>
        el(
          "ul.people-choices",
          people.map((p) => personRow(p, list.choices[p.key ?? p.title] ?? "", choose(p))),
        ),
    },
    skipped && { key: "skipped", skipped, draw: () => skippedLines(preview) },
    people.length > 0 &&
      (reused > 0 || list.keep_unused) && {
        key: "keep",
        draw: () =>
          option(
            "keep_unused",
            "Don't reuse the default accounts",
            "New people normally take over default accounts that have never been used. Select this if you've already handed out those passwords.",
          ),
      },
    people.length > 0 &&
      unused.length > 0 &&
      !list.keep_unused && {
        key: "remove",
        left: unused.length,
        draw: () =>
          option(
            "remove_unused",
            `Remove ${count(unused.length, "unused default account")}`,
            "Keep them if you've handed out their passwords. You can still add more people later.",
          ),
      },
  ].filter(Boolean);
}

/** @type {(preview: Preview, list: List) => number} */
const toRemove = ({ unused = [] }, list) => (list.remove_unused && !list.keep_unused ? unused.length : 0);

/** @type {(preview: Preview, removing: number) => string} */
function summary({ people, question, columns }, removing) {
  if (question) return columns ? "Choose the columns that contain the names." : "Edit the list to continue.";
  if (!people.length) return "No names found yet.";
  const [adding, undecided] = [people.filter(willBeAdded).length, people.filter(isUndecided).length];
  const removal = adding && removing ? `, ${count(removing, "unused default account")} to remove` : "";
  return `${adding ? count(adding, "person", "people") : "No one"} to add${removal}${undecided ? `, ${undecided} waiting for your decision` : ""}.`;
}

/** addPeople takes a pasted list or a file, previews it, and ends with the sign-in cards. */
export const addPeople = operation("people.add", () => {
  // Once the class has begun, the default accounts may have been handed out, or kept on purpose.
  const hasBegun = view.people.some((p) => isNamedParticipant(p) || (p.visited && !p.instructor));
  /** @type {List} */
  const list = { choices: {}, remove_unused: !hasBegun };
  /** @type {Preview | null} null while the preview on screen is out of date */
  let shown = null;
  let [version, timer] = [0, 0];

  const status = el("p", { role: "status" });
  const found = el("div.stack");
  const area = el("textarea", { rows: 5, autofocus: true, placeholder: "Mara Lindqvist\nJonas Weber" });
  const picker = el("input", { type: "file", hidden: true });
  const source = el("span.quiet.small", FILE_KINDS);

  async function refresh() {
    clearTimeout(timer);
    const mine = ++version;
    shown = null;
    const [why, preview] = await post(list, "api/people/preview");
    if (mine !== version) return;
    shown = why ? null : preview;
    status.textContent = why || summary(preview, toRemove(preview, list));
    keep(found, why ? [] : parts(preview, list, change), "key", (part) => part.draw());
  }

  /** @param {Partial<List>} changes */
  function change(changes) {
    Object.assign(list, changes);
    return refresh();
  }

  area.addEventListener("input", () => {
    Object.assign(list, { text: area.value, file: undefined, columns: undefined });
    source.textContent = FILE_KINDS;
    shown = null;
    version++;
    clearTimeout(timer);
    timer = setTimeout(refresh, TYPING_PAUSE_MS);
  });
  picker.addEventListener("change", async () => {
    const [file] = picker.files;
    if (!file) return;
    const data = await encode(file).catch(() => null);
    picker.value = ""; // so that the same file can be chosen again after editing it
    if (data === null) return toast(`Couldn't read ${file.name}.`, { bad: true });
    [area.value, source.textContent] = ["", file.name];
    return change({ text: undefined, file: data, columns: undefined });
  });

  async function add() {
    if (!shown) {
      await refresh(); // Nobody is added before their name has been shown.
      return false;
    }
    if (shown.people.some(isUndecided) || !shown.people.some(willBeAdded)) {
      const open = shown.people.find(isUndecided);
      (open
        ? found.querySelector(`[aria-label="${CSS.escape(`Account for ${open.title}`)}"]`)
        : (found.querySelector("select") ?? area)
      ).focus();
      return false;
    }
    status.textContent = `Adding ${count(shown.people.filter(willBeAdded).length, "person", "people")}…`;
    const [why, answer] = await post({ ...list, remove_unused: toRemove(shown, list) > 0 }, "api/people");
    if (why) {
      toast(why, { bad: true });
      await refresh();
      return false;
    }
    box.close();
    return showCards(answer.cards);
  }

  const chooseFile = el("div.line", button("Choose a file", { press: () => picker.click() }), source, picker);
  const hint = el("p.quiet.small", "This is for participants. To add an assistant, choose Assistants in the People page's menu.");
  const body = [el("label", "Paste names, spreadsheet cells or email recipients", area), chooseFile, hint, status, found];
  const box = dialog({ title: "Add people", yes: "Add and create cards", danger: false, wide: false, body, do: add });
  box.addEventListener("close", () => clearTimeout(timer));
});
