// Unsent prompts and their settings, kept in this browser. Signing out clears its storage.
import { store } from "../parts/dom.js";
import { filmID } from "../parts/gate.js";

/** @typedef {import("./carry-over.js").Stored} Stored */

/**
 * @typedef {object} Draft
 * @property {string} [prompt]
 * @property {string[]} [prompts] Unsent ones that a failed job's prompt displaced, newest first.
 * @property {string} [plan] The shot's planned prompt at the time.
 * @property {Stored} [overrides]
 * @property {Stored[]} [used] Each workflow's last overrides, oldest first.
 * @property {string} [after] The shot that a new one follows.
 * @property {boolean} [sent]
 * @property {string[]} [jobs] That it was sent as.
 * @property {string[]} [variations] The jobs that varied their takes.
 * @property {string} [take] The ID of the shot's last take at that time.
 * @property {string} [target] The prompt bar's shot.
 * @property {string} [promptKey] Of the text that the bar fills in a workflow.
 */

const maxDrafts = 400;

/** @type {(key: string) => string} Each film has its own target, recent settings and new shot. */
const inFilm = (key) =>
  ["target", "recent", "shot ", "unsent "].includes(key) && (filmID() || "first") !== "first" ? `${filmID()} ${key}` : key;

/**
 * Converts the settings that release b4701f08 stored. It also stored every workflow's own length and files, so this
 * drops the length, and those files of a saved workflow that are neither a named reference nor the start image.
 * @type {(settings: any) => Stored}
 */
function fromSettings({ choices, files: list, ...rest }) {
  const files = list.flatMap((/** @type {any} */ { slot, input }, /** @type {number} */ i) => {
    const position = list.slice(0, i).filter((/** @type {any} */ other) => other.slot === slot).length;
    return input && (!rest.version || input.reference || slot === "image start_image") ? [[`${slot} ${position}`, input]] : [];
  });
  const inputs = list.map((/** @type {any} */ { slot }) => slot.split(" ")[0]);
  return { ...rest, ...choices, seconds: undefined, inputs, files: Object.fromEntries(files) };
}

/** @type {(draft: any) => Draft} */
const converted = ({ settings, recent, ...draft }) => ({
  overrides: settings && fromSettings(settings),
  used: recent?.map(fromSettings),
  ...draft,
});

export class Drafts {
  /** @param {string} owner Another participant's drafts are deleted. */
  constructor(owner) {
    this.owner = owner;
    if (store.get("drafts")?.owner !== owner) store.set("drafts", { owner, entries: [] });
  }

  /** @returns {Map<string, any>} It is read each time, because another tab may have changed it. */
  #read() {
    const saved = store.get("drafts");
    return new Map(saved?.owner === this.owner ? saved.entries : []);
  }

  /** @type {(key: string) => Draft | undefined} A new film starts with the recent settings of the film used last. */
  get(key) {
    const all = this.#read(),
      draft = all.get(inFilm(key)) ?? (key === "recent" ? [...all.values()].findLast(({ used, recent }) => used ?? recent) : undefined);
    return draft && converted(draft);
  }

  /** @type {(key: string, draft: Draft | undefined) => void} */
  set(key, draft) {
    const all = this.#read();
    all.delete(inFilm(key));
    if (draft) all.set(inFilm(key), draft);
    store.set("drafts", { owner: this.owner, entries: [...all].slice(-maxDrafts) });
    if (draft?.sent) for (const id of [key.slice("shot ".length), ""]) this.forgetUnsent(id, draft.prompt); // It may have been a new shot.
  }

  /** @type {(id: string, prompt: string) => void} A shot's displaced prompt can still be in the bar, in another tab or after a reload. */
  forgetUnsent(id, prompt) {
    const before = this.get(`unsent ${id}`)?.prompts ?? [],
      prompts = before.filter((other) => other !== prompt);
    if (prompts.length < before.length) this.set(`unsent ${id}`, prompts.length ? { prompts } : undefined);
  }
}
