// The player's side panel: a take's actions, and its settings.
import { button, el, icon, menu } from "../parts/dom.js";
import { address } from "../parts/file.js";
import { modelName } from "../parts/take-names.js";

/**
 * Entries that are false are left out.
 * @typedef {object} Actions
 * @property {any} [main] The first button, which is highlighted.
 * @property {any[]} [shown] The buttons below it.
 * @property {any[][]} [menu] Groups of buttons, which become the items of More actions.
 * @property {any[]} [notes] Sentences above the comments.
 * @property {any} [late] An element that arrives with the take's details, and is shown with them.
 */

const maxCompanions = 4;

/** @type {(control: any) => boolean} */
const isOffered = (control) => control && !(control.hasAttribute("data-acts") && document.body.hasAttribute("data-download-only"));

/** @type {(control: HTMLElement) => object} */
const menuItem = (control) => ({
  words: control.textContent,
  icon: control.querySelector("svg")?.dataset.icon,
  danger: control.dataset.look === "danger",
  run: () => control.click(),
});

/** @type {(actions: Actions) => any[]} */
const menuItems = ({ menu: groups = [] }) =>
  groups.flatMap((group) => (group.some(isOffered) ? ["-", ...group.filter(isOffered).map(menuItem)] : []));

/** @type {(actions: Actions, latest: () => Actions) => HTMLElement[]} */
export function actionButtons(actions, latest) {
  const buttons = [actions.main, ...(actions.shown ?? [])].filter(isOffered);
  if (actions.main) actions.main.dataset.look = "main";
  if (!menuItems(actions).length) return buttons;
  const more = button("More actions", { square: true, icon: "more", press: () => menu(more, menuItems(latest())) });
  return [...buttons.slice(0, -1), el("div.line", buttons.at(-1), more)];
}

/** @type {(text: string) => any[]} Lets a file name wrap between its words. */
export const breakable = (text) => text.split(/(?<=[_/])|(?=\.[a-z])/).flatMap((part) => [part, el("wbr")]);

/** @type {(fact: string[]) => HTMLElement[]} */
const row = ([name, text]) => [el("dt", name), el("dd", breakable(text))];

/** @type {(take: any, facts: string[][], details?: any) => HTMLElement} Size and Length have their rows before the file has loaded. */
export function mainFacts({ kind }, facts, { workflow_title: workflow, loras = [] } = {}) {
  const known = Object.fromEntries(facts),
    [heading, prompt] = facts.find(([name]) => name.startsWith("Prompt")) ?? [];
  const rows = Object.entries({
    Workflow: workflow,
    "Save node": known["Save node"],
    Model: modelName(known.Model ?? ""),
    [loras.length > 1 ? "LoRAs" : "LoRA"]: loras.map(modelName).join(", "),
    Size: ["film", "picture"].includes(kind) && (known.Size ?? "–"),
    Length: ["film", "sound"].includes(kind) && [known.Length ?? "–", known["Frame rate"]].filter(Boolean).join(" · "),
    Seed: known.Seed,
  });
  return el("section", prompt && [el("h2", heading), el("p", prompt)], el("dl", rows.filter(([, text]) => text).map(row)));
}

/** @type {(take: any, facts: string[][], open: boolean) => HTMLElement} */
export function allFacts(take, facts, open) {
  const /** @type {string[]} */ names = take.companions ?? [],
    others = names.length - maxCompanions;
  const links = names
    .slice(0, maxCompanions)
    .map((filename) => el("div", el("a", { href: address(take, { filename }), download: filename }, filename)));
  const companions = links.length > 0 && [el("dt", "Also saved"), el("dd", links, others > 0 && el("div", `and ${others} more`))];
  const rows = facts.filter(([name]) => !/^(Prompt|Save node|Size|Length|Seed)( \(|$)/.test(name)).map(row);
  return el("details", { open }, el("summary", "All settings and files", icon("down")), el("dl", companions, rows));
}
