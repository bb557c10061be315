// Keeps a save from replacing a version that its tab never showed. The stock frontend overwrites unconditionally.
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";
import { activeTab, attempt, checksum, findStore, freeName, nameOfTab, workflows } from "./names.js";

const basesKey = `workshop.bases ${location.pathname}`,
  maxNames = 100;

/**
 * The tabs that this page has shown, each with the checksums that it has sent. Closing a tab discards its key, the change tracker.
 * @type {WeakMap<object, Set<number>>}
 */
const shown = new WeakMap();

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

/** @type {(path: string, base: number) => void} */
const writeBase = (path, base) => attempt(() => localStorage.setItem(basesKey, JSON.stringify({ ...readBases(), [path]: base })));

/** @param {any} tab */
function recordBase(tab) {
  if (wasShown(tab)) writeBase(tab.path, tab.isTemporary ? Number(tab.isModified) : checksum(tab.originalContent));
}

/** @param {any} tab The tab that has just been opened or edited. */
export function markShown(tab) {
  if (!tab?.changeTracker) return;
  if (!wasShown(tab)) shown.set(tab.changeTracker, new Set());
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
    body = this.content,
    sent = shown.get(this.changeTracker)?.add(checksum(body));
  let base = this.isTemporary || (this.isModified && isOutdated(this)) ? 0 : checksum(this.originalContent);
  for (let n = 0; ; n++) {
    const { path } = this,
      response = await api.fetchApi(`/userdata/${encodeURIComponent(path)}?full_info=true&if_checksum=${base}`, { method: "POST", body });
    if (response.status !== 409 || n === maxNames) {
      const { modified, size } = await readAnswer(response);
      return Object.assign(this, { lastModified: modified, size, originalContent: body });
    }
    base = checksum(await (await api.getUserData(path)).text());
    if (sent?.has(base)) continue; // This tab saved that version, but didn't get the answer.
    base = 0;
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
  api.addEventListener("graphChanged", () => markShown(activeTab()));
  const drafts = findStore("workflowDraftV2");
  if (!drafts) return; // Frontend 1.37 stores only the active tab.
  const { getDraft, moveDraft, saveDraft } = drafts;
  drafts.moveDraft = (/** @type {string} */ from, /** @type {string} */ to, /** @type {unknown[]} */ ...rest) => {
    writeBase(to, readBases()[from]);
    return moveDraft(from, to, ...rest);
  };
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
