// The workshop's other pages lead into ComfyUI with something to open: ?take=ID is the workflow that made a take,
// ?shot=NAME one that was saved under that name.
import { api } from "../../scripts/api.js";
import { app } from "../../scripts/app.js";

const aMoment = 250, patience = 240; // moments until the page has opened what it opens by itself

/** openAsked opens what the page's address names, once: a reload goes on with what is open then. */
export async function openAsked() {
  const address = new URL(location.href);
  const take = address.searchParams.get("take"), shot = address.searchParams.get("shot");
  if (!take && !shot) return;
  const all = await ready();
  for (const name of ["take", "shot"]) address.searchParams.delete(name);
  history.replaceState(history.state, "", address);
  try {
    await (take ? openTake(take) : openShot(all, shot));
  } catch (e) {
    app.extensionManager.toast.add({ severity: "error", summary: "Couldn't open the workflow", detail: e.message });
  }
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

async function openTake(id) {
  const from = `/workshop/takes/${encodeURIComponent(id)}`;
  const [{ shot, n }, workflow] = await Promise.all([from, `${from}/workflow`].map(read));
  const name = `${shot || "Unsaved Workflow"} take ${n ?? ""}`.trim();
  await (workflow.nodes ? app.loadGraphData(workflow, true, true, name) : app.loadApiJson(workflow, name));
}

async function read(path) {
  const answer = await api.fetchApi(path), said = await answer.json().catch(() => ({}));
  if (!answer.ok) throw new Error(said.error?.message ?? `The request failed (HTTP ${answer.status}).`);
  return said;
}

async function openShot(all, name) {
  const saved = all.getWorkflowByPath(`workflows/${name}.json`);
  if (!saved) return openLatestTake(name);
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
