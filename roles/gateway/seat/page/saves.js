// Keeps a save from replacing a version that its tab never showed. The stock frontend overwrites unconditionally.
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";
import { activeTab, attempt, checksum, findStore, freeName, nameOfTab, workflows } from "./names.js";

const basesKey = `workshop.bases ${location.pathname}`,
  maxNames = 100;

/** @type {WeakSet<object>} The change trackers of the tabs that this page has shown. Closing a tab discards its tracker. */
const shown = new WeakSet();

/** @type {Map<string, string>} The name of the user's version, by the name of the file that it didn't replace. */
const kept = new Map();
let changed = () => {};

/**
 * The frontend stores a tab's edits in the browser, but not which version they are based on.
 * @returns {Record<string, number>} That version's checksum, by path. Unsaved work has 1 if it was edited, or else 0.
 */
export const readBases = () => attempt(() => JSON.parse(localStorage.getItem(basesKey))) ?? {};

/** @type {(tab: any) => boolean} */
export const wasShown = (tab) => shown.has(tab?.changeTracker);

/** @type {(tab: any) => boolean} Whether the edits restored into a tab may be based on another version than its file. */
export const isOutdated = (tab) => !wasShown(tab) && readBases()[tab.path] !== checksum(tab.originalContent);

/** @param {any} tab */
function recordBase(tab) {
  if (!wasShown(tab)) return;
  const base = tab.isTemporary ? Number(tab.isModified) : checksum(tab.originalContent);
  attempt(() => localStorage.setItem(basesKey, JSON.stringify({ ...readBases(), [tab.path]: base })));
}

/** @param {any} tab The tab that has just been opened. */
export function markShown(tab) {
  if (!tab?.changeTracker) return;
  shown.add(tab.changeTracker);
  recordBase(tab);
  const file = Object.getPrototypeOf(tab.constructor.prototype); // The frontend doesn't export its classes.
  if (tab.path.startsWith("workflows/") && !Object.hasOwn(file, "stockSave")) Object.assign(file, { stockSave: file.save, save });
}

/** @type {(name: string, copy: string) => void} */
export function reportBothKept(name, copy) {
  kept.set(name, copy);
  changed();
}

/** @type {(this: any, options?: object) => Promise<any>} Replaces UserFile.save. After a conflict, the tab continues as a copy. */
async function save(options) {
  if (!this.changeTracker || !this.path.startsWith("workflows/")) return this.stockSave(options);
  const name = nameOfTab(this),
    body = this.content;
  for (let n = 0; ; n++) {
    const { path } = this,
      base = this.isTemporary || (this.isModified && isOutdated(this)) ? 0 : checksum(this.originalContent),
      response = await api.fetchApi(`/userdata/${encodeURIComponent(path)}?full_info=true&if_checksum=${base}`, { method: "POST", body });
    if (response.status !== 409 || n === maxNames) {
      const { modified, size } = await readAnswer(response);
      return Object.assign(this, { lastModified: modified, size, originalContent: body });
    }
    this.size = -1; // This makes the tab unsaved work, so renaming it doesn't move the file.
    await workflows().renameWorkflow(this, `workflows/${freeName(name, 2)}.json`);
    workflows().attachWorkflow(new this.constructor({ path, modified: Date.now(), size: 0 }));
    reportBothKept(name, nameOfTab(this));
  }
}

/** @type {(response: Response) => Promise<any>} Throws the gateway's message if the request failed. */
export async function readAnswer(response) {
  if (response.ok) return response.json();
  const answer = await response.json().catch(() => ({}));
  throw new Error(answer.error?.message ?? `The request failed (HTTP ${response.status}).`);
}

/** @param {() => void} onChange Called when there is a new notice. */
export function followEdits(onChange) {
  changed = onChange;
  api.addEventListener("graphChanged", () => recordBase(activeTab()));
  const drafts = findStore("workflowDraftV2");
  if (!drafts) return; // Frontend 1.37 stores only the active tab.
  const { getDraft, saveDraft } = drafts;
  drafts.saveDraft = (/** @type {string} */ path, /** @type {unknown[]} */ ...rest) => {
    recordBase(workflows().getWorkflowByPath(path));
    return saveDraft(path, ...rest);
  };
  // The frontend would discard edits whose file is newer, or no longer exists.
  drafts.getDraft = (/** @type {string} */ path, /** @type {unknown[]} */ ...rest) => {
    const draft = getDraft(path, ...rest),
      file = workflows().getWorkflowByPath(path);
    return draft && { ...draft, isTemporary: draft.isTemporary || !file, updatedAt: Math.max(draft.updatedAt, file?.lastModified ?? 0) };
  };
}

/** @returns {object[]} The inbox's cards about versions that were both kept. */
export const keptVersions = () =>
  [...kept].map(([name, copy]) => ({
    key: `kept ${copy}`,
    urgent: true,
    text: `A different version of “${name}” is already saved, so both were kept. Yours is now “${copy}”.`,
    buttons: [{ words: "OK", press: () => kept.delete(name) }],
  }));
