// The workshop's other pages lead into ComfyUI with something to open: ?take=ID is the workflow that made a take,
// ?shot=NAME one that was saved under that name.
import { api } from "../../scripts/api.js";
import { app } from "../../scripts/app.js";
import { findStore, freeName, rememberForTab } from "./names.js";
import { readAnswer } from "./saves.js";
import { openOnce } from "./unsaved.js";

const aMoment = 250, patience = 240; // moments until the page has opened what it opens by itself

/** Opens what the page's address names, once, and then whatever the desk's tabs.js sends to this tab. */
export async function followOpenRequests() {
  const id = JSON.stringify(Math.random() + 1), key = `workshop.canvas ${location.pathname}`;
  const channel = new BroadcastChannel(`workshop ${location.pathname}`);
  let opening = Promise.resolve();
  channel.onmessage = ({ data }) => {
    if (JSON.stringify(data.to) !== id || Date.now() > data.until) return;
    channel.postMessage({ opening: true });
    if (data.open) opening = opening.then(() => open(new URLSearchParams(data.open), true));
  };
  const register = () => localStorage.setItem(key, id); // The tab that was used last gets the requests.
  for (const type of ["focus", "pageshow"]) addEventListener(type, register);
  addEventListener("storage", (e) => e.key === key && !e.newValue && register());
  addEventListener("pagehide", () => localStorage.getItem(key) === id && localStorage.removeItem(key));

  const address = new URL(location.href), query = new URLSearchParams(address.search);
  if (query.get("take") || query.get("shot")) {
    opening = ready().then(() => {
      for (const name of ["take", "shot"]) address.searchParams.delete(name);
      history.replaceState(history.state, "", address);
      return open(query, false);
    });
  }
  register();
}

/**
 * @param {URLSearchParams} query
 * @param {boolean} isLater The page's lists of files may be out of date.
 */
async function open(query, isLater) {
  const all = await ready(), { take, shot, template } = Object.fromEntries(query);
  hideTemplatesDialog();
  try {
    if (isLater) await app.reloadNodeDefs?.();
    if (take) await openTake(take);
    else if (shot) await openShot(all, shot);
    else if (template) await openUnsaved(await read(`/workflow_templates/workshop/${encodeURIComponent(template)}.json`), template);
  } catch (e) {
    app.extensionManager.toast.add({ severity: "error", summary: "Couldn't open the workflow", detail: e.message });
  }
}

/** Keeps the Templates dialog closed until the user does something. On a first visit, it can open after the workflow. */
function hideTemplatesDialog() {
  const dialogs = findStore("dialog");
  const timer = setInterval(() => dialogs?.closeDialog({ key: "global-workflow-template-selector" }), aMoment);
  for (const type of ["pointerdown", "keydown", "click"]) addEventListener(type, () => clearInterval(timer), { once: true, capture: true });
}

/** Resolves to the workflow store once the page has opened what it opens by itself. */
export async function ready() {
  // The spinner is shown until all tabs are restored; the last of them would replace what we open.
  const starting = () => !app.extensionManager?.workflow?.activeWorkflow || app.extensionManager.spinner;
  for (let i = 0; i < patience && starting(); i++) {
    await new Promise((then) => setTimeout(then, aMoment));
  }
  return app.extensionManager.workflow;
}

const openTake = (id) => openOnce(id, async () => {
  const from = `/workshop/takes/${encodeURIComponent(id)}`;
  const [{ shot, shot_id: key, n }, workflow] = await Promise.all([from, `${from}/workflow`].map(read));
  await openUnsaved(workflow, `${shot || "Unsaved Workflow"} take ${n ?? ""}`.trim());
  rememberForTab({ shot: key, film: undefined });
});

/** @type {(workflow: any, title: string) => Promise<void>} The tab gets a new name, because ComfyUI may replace one with the same. */
async function openUnsaved(workflow, title) {
  const name = freeName(title);
  await (workflow.nodes ? app.loadGraphData(workflow, true, true, name) : app.loadApiJson(workflow, name));
}

const read = (path) => api.fetchApi(path).then(readAnswer);

async function openShot(all, name) {
  const path = `workflows/${name}.json`;
  if (!all.getWorkflowByPath(path)) { // It may have been saved since this page loaded.
    const file = (await api.listUserDataFullInfo("workflows")).find((one) => one.path === `${name}.json`);
    if (!file) return openLatestTake(name);
    all.attachWorkflow(new all.activeWorkflow.constructor({ ...file, path }));
  }
  const saved = all.getWorkflowByPath(path);
  if (all.isActive(saved)) return;
  if (!saved.isLoaded) await saved.load();
  await app.loadGraphData(saved.activeState, true, true, saved);
}

/**
 * Opens a shot whose workflow isn't saved, such as an official template.
 * @param {string} name
 */
async function openLatestTake(name) {
  const take = (await read("/workshop/takes")).takes.find((t) => t.shot === name);
  if (!take) throw new Error(`The workflow ${name} no longer exists, and there are no takes to restore it from.`);
  await openTake(take.id);
}
