// Workflows that the instructor hands out. The page reads its list of workflows when it
// starts; what comes later is put into it here. Reading all of it again would not do: the
// frontends of 2025 forget then what is open and not saved.
import { app } from "../../scripts/app.js";

let listed = [];
let late = 0;

// listHandouts brings the page's list up to date. Before the first workflow is open there is nothing to make an entry of.
export function listHandouts(all) {
  const store = app.extensionManager?.workflow, Workflow = store?.activeWorkflow?.constructor;
  clearTimeout(late);
  if (!Workflow) {
    late = setTimeout(() => listHandouts(all), 1000);
    return;
  }
  for (const h of all) {
    const known = store.getWorkflowByPath(h.path);
    if (!known) store.attachWorkflow(new Workflow({ path: h.path, modified: h.at, size: h.size }));
    if (!h.opened) withFiles(store.getWorkflowByPath(h.path));
  }
  const oldest = all.at(-1)?.number ?? 0; // older ones may stand and are not told any more
  for (const h of listed) {
    const w = store.getWorkflowByPath(h.path);
    if (h.saved || h.number < oldest || !w || store.isOpen(w) || all.some((other) => other.path === h.path)) continue;
    w.delete = async () => {}; // it is gone at the gateway
    store.deleteWorkflow(w);
  }
  listed = all;
}

// withFiles has the page read its lists of files again when a handout is opened, from the card or
// from the list: the gateway has just put those that it loads among the participant's. Frontends of
// 2026 would call them missing; older ones, which cannot do this quietly, do not look.
const ready = new WeakSet();
function withFiles(w) {
  if (ready.has(w)) return;
  ready.add(w);
  const { load } = w;
  w.load = async function (...options) {
    const loaded = await load.apply(this, options);
    await app.reloadNodeDefs?.();
    return loaded;
  };
}

export async function openHandout(h) {
  const store = app.extensionManager.workflow, w = store.getWorkflowByPath(h.path);
  if (!w) throw new Error("Reload the page, then open this handout from the Class folder under Workflows.");
  if (store.isActive(w)) return;
  if (!w.isLoaded) await w.load();
  await app.loadGraphData(w.activeState, true, true, w);
}
