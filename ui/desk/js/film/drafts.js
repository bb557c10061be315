// Unsent prompts and their settings, kept in this browser. Signing out clears its storage.
import { store } from "../parts/dom.js";
import { filmID } from "../parts/gate.js";

/**
 * @typedef {object} Draft
 * @property {string} [prompt]
 * @property {string} [plan] The shot's planned prompt at the time.
 * @property {import("./carry-over.js").Settings} [settings]
 * @property {import("./carry-over.js").Settings[]} [recent] Each workflow's last settings, oldest first.
 * @property {string} [after] The shot that a new one follows.
 * @property {boolean} [sent]
 * @property {string} [target] The prompt bar's shot.
 */

const maxDrafts = 200;

/** @type {(key: string) => string} Each film has its own target, recent settings and new shot. */
const inFilm = (key) => (["target", "recent", "shot "].includes(key) && (filmID() || "first") !== "first" ? `${filmID()} ${key}` : key);

export class Drafts {
  /** @param {string} owner Another participant's drafts are deleted. */
  constructor(owner) {
    this.owner = owner;
    if (store.get("drafts")?.owner !== owner) store.set("drafts", { owner, entries: [] });
  }

  /** @returns {Map<string, Draft>} It is read each time, because another tab may have changed it. */
  #read() {
    const saved = store.get("drafts");
    return new Map(saved?.owner === this.owner ? saved.entries : []);
  }

  /** @type {(key: string) => Draft | undefined} A new film starts with the recent settings of the film used last. */
  get(key) {
    const all = this.#read();
    return all.get(inFilm(key)) ?? (key === "recent" ? [...all.values()].findLast(({ recent }) => recent) : undefined);
  }

  /** @type {(key: string, draft: Draft | undefined) => void} */
  set(key, draft) {
    const all = this.#read();
    all.delete(inFilm(key));
    if (draft) all.set(inFilm(key), draft);
    store.set("drafts", { owner: this.owner, entries: [...all].slice(-maxDrafts) });
  }
}
