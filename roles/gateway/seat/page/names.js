// Workflow names, which the stock frontend neither sends with a job nor restores in another browser.
// Without this module the gateway identifies a job's workflow by its id and content.
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";
// @ts-expect-error ComfyUI's frontend serves this module.
import { app } from "../../scripts/app.js";

const storageKey = `workshop.tabs ${location.pathname}`,
  maxRemembered = 50;
const layoutKeys = new Set(["pos", "size", "order", "flags", "ds", "frontendVersion"]);

/** @type {WeakMap<object, {file: string, content: string}>} Each saved workflow as this frontend opened it, which may have updated it. */
const asOpened = new WeakMap();

const rootGraph = () => app.rootGraph ?? app.graph;
export const workflows = () => app.extensionManager?.workflow;
export const activeTab = () => workflows()?.activeWorkflow;

/** @type {(id: string) => any} One of the frontend's stores, which exists from the first time the frontend needs it. */
export const findStore = (id) =>
  /** @type {any} */ (document.getElementById("vue-app"))?.__vue_app__?.config.globalProperties.$pinia?._s?.get(id);

/** @type {(tab: any) => string} */
export const nameOfTab = (tab) => tab.path.replace(/^workflows\//, "").replace(/\.json$/, "");

/** @type {(title: string, n?: number) => string} Adds a number if a tab or file has the name, or if n is above 1. */
export function freeName(title, n = 1) {
  const name = n > 1 ? title.replace(/(\.app)?$/, ` (${n})$1`) : title;
  return workflows().getWorkflowByPath(`workflows/${name}.json`) ? freeName(title, n + 1) : name;
}

/** @type {(text: string) => number} The gateway's userdata.Checksum. */
export const checksum = (text) =>
  new TextEncoder().encode(text).reduce((hash, byte) => Math.imul(hash ^ byte, 0x01000193), 0x811c9dc5) >>> 0;

/** @type {(workflow: object) => string} Leaves out the layout, but not a widget with one of its names. */
const contentOf = (workflow) =>
  JSON.stringify(workflow, (key, value) =>
    key.startsWith("widgets_values") ? JSON.stringify({ ...value, videopreview: undefined }) : layoutKeys.has(key) ? undefined : value,
  );

/** @type {<T>(work: () => T) => T | undefined} A full storage, an odd file or a node pack's error must not stop ComfyUI. */
export function attempt(work) {
  try {
    return work();
  } catch {
    return undefined;
  }
}

/** @type {Map<string, {shot?: string, film?: string}>} */
const remembered = attempt(() => new Map(JSON.parse(localStorage.getItem(storageKey)))) ?? new Map();

/** @type {(tab: any) => string | undefined} */
export const contentOfTab = (tab) => attempt(() => contentOf(tab === activeTab() ? rootGraph().serialize() : tab.activeState));

/** @type {(workflow: object, tab: any) => boolean | undefined} */
export const matchesFile = (workflow, tab) => attempt(() => contentOf(workflow) === contentOf(JSON.parse(tab.originalContent)));

const tabKey = () => `${activeTab().path} ${rootGraph().id}`;

/** @param {{shot?: string, film?: string}} choices Where the active tab's takes go. They outlast a reload, as the tab does. */
export function rememberForTab(choices) {
  remembered.set(tabKey(), { ...remembered.get(tabKey()), ...choices });
  attempt(() => localStorage.setItem(storageKey, JSON.stringify([...remembered].slice(-maxRemembered))));
}

/** @type {WeakMap<object, string>} */
const lastPaths = new WeakMap();

/** @param {any} tab Saving or renaming it keeps its film, and a shot from Film. Any other shot is named after its workflow. */
function followRename(tab) {
  const before = lastPaths.get(tab) !== tab.path && remembered.get(`${lastPaths.get(tab)} ${rootGraph().id}`);
  lastPaths.set(tab, tab.path);
  if (before) rememberForTab({ film: before.film, shot: before.shot?.includes("::copy:shot-") ? before.shot : undefined });
}

/** @returns {{id: string, hint: any} | undefined} The active tab's workflow id, and the hint for its jobs. */
export function describeTab() {
  const tab = activeTab();
  if (!tab) return undefined;
  followRename(tab);
  return { id: rootGraph().id, hint: { name: nameOfTab(tab), saved: !tab.isTemporary, ...remembered.get(tabKey()) } };
}

/** @returns {number | undefined} The FNV-1a hash of the active tab's file, unless the tab has changes. Film can then reuse its prompt. */
function savedChecksum() {
  const tab = activeTab(),
    file = tab.originalContent;
  if (tab.isTemporary || !file) return undefined;
  const unchanged = asOpened.get(tab)?.file === file ? asOpened.get(tab).content : contentOf(JSON.parse(file));
  if (contentOf(rootGraph().serialize()) !== unchanged) return undefined;
  return checksum(file);
}

/** Adds a description of the active tab to each job that this page queues. */
export function nameJobs() {
  const { fetchApi } = api,
    { loadGraphData } = app;
  app.loadGraphData = async function (/** @type {any[]} */ ...args) {
    const [data, , , tab] = args,
      file = tab?.originalContent,
      isFile = file && !tab.isTemporary && matchesFile(data, tab),
      result = await loadGraphData.apply(this, args);
    if (isFile && activeTab()?.path === tab.path) asOpened.set(activeTab(), { file, content: contentOfTab(activeTab()) });
    return result;
  };
  api.fetchApi = function (route, options, ...rest) {
    const isJob = route === "/prompt" && options?.method === "POST" && typeof options.body === "string";
    return fetchApi.call(this, route, isJob ? { ...options, body: withName(options.body) } : options, ...rest);
  };
}

/**
 * @param {string} body A POST /prompt request.
 * @returns {string} The request with the tab's name, or unchanged if it doesn't come from the active tab.
 */
function withName(body) {
  try {
    const request = JSON.parse(body),
      { id, hint } = describeTab();
    const fromTab = request.extra_data.extra_pnginfo.workflow.id === id;
    if (!fromTab || JSON.stringify(request) !== body) return body; // parsing may have rounded a 64-bit seed
    request.extra_data.workshop = { ...hint, checksum: attempt(savedChecksum) };
    return JSON.stringify(request);
  } catch {
    return body; // a custom node's own request
  }
}
