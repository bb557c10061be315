// Opens templates, earlier runs and outdated edits as unsaved work. The stock frontend would show them as the saved
// file of the same name, which the next save then replaces.
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";
// @ts-expect-error ComfyUI's frontend serves this module.
import { app } from "../../scripts/app.js";
import { activeTab, checksum, contentOfTab, freeName, matchesFile, nameOfTab, workflows } from "./names.js";
import { isOutdated, markShown, readAnswer, readBases, reportBothKept, wasShown } from "./saves.js";

const lastWork = "where_you_were"; // the template name under which the gateway serves the user's latest workflow

/** @type {Map<string, boolean>} Whether each file that was read is one of the workshop's templates. */
const isTemplate = new Map();

/** @type {Map<string, {tab: any, content: string}>} */
const opened = new Map();

/** @type {(key: string, open: () => Promise<unknown>, options?: object) => Promise<unknown>} Reuses the key's tab until it is edited or saved. */
export async function openOnce(key, open, options) {
  const { tab, content } = opened.get(key) ?? {};
  const isUnchanged = content && workflows().openWorkflows.includes(tab) && tab.isTemporary && contentOfTab(tab) === content;
  if (isUnchanged) return app.loadGraphData(tab.activeState, true, true, tab, options);
  const before = activeTab(),
    result = await open();
  if (activeTab() !== before) opened.set(key, { tab: activeTab(), content: contentOfTab(activeTab()) });
  return result;
}

/** @type {(data: object, desk: any) => Promise<[object, any]>} The latest workflow is a saved file, or else a run under its name. */
async function findLastWork(data, desk) {
  const file = desk?.last_saved && workflows().getWorkflowByPath(`workflows/${desk.last}.json`);
  return file ? [(await file.load()).activeState, file] : [data, desk?.last || "Unsaved Workflow"];
}

/** @type {(data: object, target: any, options: any, load: (target: any) => Promise<unknown>) => Promise<unknown>} target is a tab or a name. */
async function chooseTab(data, target, options, load) {
  const isName = typeof target === "string";
  if (!target || (!isName && (target.isTemporary || wasShown(target)))) return load(target);
  const name = isName ? target.replace(/\.json$/, "") : nameOfTab(target),
    tab = isName ? workflows().getWorkflowByPath(`workflows/${name}.json`) : target,
    openUnsaved = () => openOnce(`${name} ${checksum(JSON.stringify(data))}`, () => load(freeName(name)), options);
  // A name stands for its file only while the frontend restores the browser's last tab.
  if (isName && (options?.openSource || (tab?.isPersisted && activeTab()))) return openUnsaved();
  if (!tab?.isPersisted) return load(target);
  if (!tab.isLoaded) await tab.load();
  const isEdited = (isName || tab.isModified) && !matchesFile(data, tab);
  if (!isTemplate.get(tab.path) && !(isEdited && isOutdated(tab))) return load(tab);
  await workflows().closeWorkflow(tab);
  tab.isModified = false;
  const result = await openUnsaved();
  if (isEdited) activeTab().isModified = true;
  if (!isTemplate.get(tab.path)) reportBothKept(name, nameOfTab(activeTab()));
  return result;
}

/** @type {(data: any) => Promise<object>} An older frontend's subgraph nodes would open with their original values instead of the saved ones. */
async function repairSubgraphs(data) {
  const body = data?.definitions?.subgraphs?.length && JSON.stringify(data);
  if (!body || !/\[\\?"-1\\?",(?!"\(unused\))/.test(body)) return data; // An entry of proxyWidgets, or of its quarantine list.
  try {
    const response = await api.fetchApi("/workshop/repair", { method: "POST", body });
    return response.status === 200 ? await response.json() : data;
  } catch {
    return data; // It still opens without a connection.
  }
}

export function protectSavedWorkflows() {
  const { getUserData } = api,
    { loadApiJson, loadGraphData } = app;
  const wantsLastWork = new URLSearchParams(location.search).get("template") === lastWork,
    desk =
      wantsLastWork &&
      api
        .fetchApi("/workshop/desk")
        .then(readAnswer)
        .catch(() => undefined);
  api.getUserData = async function (/** @type {string} */ path, /** @type {unknown[]} */ ...rest) {
    const response = await getUserData.call(this, path, ...rest);
    isTemplate.set(path, response.headers.has("Workshop-Template"));
    return response;
  };
  app.loadApiJson = function (/** @type {any[]} */ ...[prompt, name, ...rest]) {
    return loadApiJson.call(this, prompt, name && freeName(name.replace(/\.json$/, "")), ...rest);
  };
  app.loadGraphData = async function (/** @type {any[]} */ ...[data, clean, restoreView, target, options]) {
    if (target === lastWork) [data, target] = await findLastWork(data, await desk);
    const isRestoring = target && !activeTab(),
      repaired = wasShown(target) ? data : await repairSubgraphs(data),
      result = await chooseTab(data, target, options, (tab) => loadGraphData.call(this, repaired, clean, restoreView, tab, options));
    // The frontend restores unsaved work as unedited, so closing its tab or signing out wouldn't ask first.
    for (const tab of isRestoring ? workflows().openWorkflows : [target]) {
      if (tab?.isTemporary && !wasShown(tab) && readBases()[tab.path]) tab.isModified = true;
    }
    markShown(activeTab());
    return result;
  };
}
