// What a page needs that a browser takes for another site's: storage and cookies of its
// own, which end with the tab. The stock frontend does not start without.
for (const name of ["localStorage", "sessionStorage"]) {
  const kept = new Map();
  const calls = {
    getItem: key => kept.get(String(key)) ?? null,
    setItem: (key, value) => void kept.set(String(key), String(value)),
    removeItem: key => void kept.delete(String(key)),
    clear: () => kept.clear(),
    key: i => [...kept.keys()][i] ?? null,
  };
  const storage = new Proxy(calls, {
    get: (_, key) => key === "length" ? kept.size : calls[key] ?? kept.get(key),
    set: (_, key, value) => (kept.set(key, String(value)), true),
    has: (_, key) => key in calls || kept.has(key),
    deleteProperty: (_, key) => (kept.delete(key), true),
    ownKeys: () => [...kept.keys()],
    getOwnPropertyDescriptor: (_, key) => kept.has(key) ? { value: kept.get(key), writable: true, enumerable: true, configurable: true } : undefined,
  });
  Object.defineProperty(window, name, { value: storage });
}
Object.defineProperty(window, "indexedDB", { value: undefined });
Object.defineProperty(document, "cookie", { get: () => "", set: () => {} });
localStorage.workflow = '{"nodes":[],"links":[],"version":0.4}'; // or the page begins with one that no workshop can run

// What the page shows follows whom it is about: the workflow that they ran or saved last,
// with what it made.
(() => {
  const bar = document.createElement("div");
  bar.setAttribute("role", "status");
  bar.style = "position:fixed;z-index:99999;left:50%;bottom:12px;transform:translateX(-50%);padding:8px 16px;border-radius:8px;background:#f5f5f7;color:#1d1d1f;" +
    "font:14px/1.4 system-ui,sans-serif;box-shadow:0 2px 12px #0008;pointer-events:none;white-space:nowrap";
  const base = location.pathname.replace(/[^/]*$/, "");
  const status = document.createTextNode("");
  const film = Object.assign(document.createElement("a"), { href: `${base}workshop/film`, textContent: "View Film" });
  film.style = "margin-left:12px;color:inherit;text-decoration:underline;pointer-events:auto";
  bar.append(status, film);
  const ask = async path => {
    const answer = await fetch(base + path);
    if (!answer.ok) throw Object.assign(new Error(path), { over: answer.status === 403 });
    return answer.json();
  };

  const ready = () => window.app?.vueAppReady && app.extensionManager?.workflow?.activeWorkflow;
  const open = async () => {
    const workflow = await ask("api/workflow_templates/workshop/where_you_were.json");
    await app.loadGraphData(workflow, true, true, app.extensionManager.workflow.activeWorkflow);
    showNodes();
  };
  // Loading into an open tab restores that tab's previous view, which may be far from the new nodes.
  const showNodes = () => {
    const { canvas } = app, nodes = canvas.graph.nodes;
    canvas.ds.computeVisibleArea(canvas.viewport);
    const [left, top, width, height] = canvas.ds.visible_area;
    const visible = ({ pos: [x, y], size: [w, h] }) => x < left + width && x + w > left && y < top + height && y + h > top;
    if (!nodes.length || nodes.some(visible)) return;
    const [x, y] = [0, 1].map(axis => Math.min(...nodes.map(n => n.pos[axis])));
    const [right, bottom] = [0, 1].map(axis => Math.max(...nodes.map(n => n.pos[axis] + n.size[axis])));
    canvas.ds.fitToBounds([x, y, right - x, bottom - y]);
    canvas.setDirty(true, true);
  };
  // Since 1.61, the frontend shows only the running job of the open tab, and this page queues none itself.
  const adopt = id => {
    const store = document.getElementById("vue-app").__vue_app__.config.globalProperties.$pinia._s.get("execution");
    store?.registerJobOwner?.(id, app.extensionManager.workflow.activeWorkflow);
    return Boolean(store?.registerJobOwner);
  };
  const pictures = async () => {
    const [[id, job] = []] = Object.entries(await ask("api/history?max_items=1"));
    const replay = (type, detail) => app.api.dispatchEvent(new CustomEvent(type, { detail: { ...detail, prompt_id: id } }));
    const adopted = job && adopt(id);
    if (adopted) replay("execution_start");
    for (const [node, output] of Object.entries(job?.outputs ?? {})) replay("executed", { node, display_node: node, output });
    if (adopted) replay("execution_success");
    app.canvas.setDirty(true, true);
  };

  let shown;
  const follow = async () => {
    const now = await ask("state");
    const zone = await import(`${base}workshop/ui/assets/js/zone.js`);
    zone.setZone(now.time_zone);
    status.data = `Viewing ${now.name}'s workspace (read-only). Access ends at ${zone.clockWithZone(now.until)}.`;
    if (!bar.isConnected) document.body.append(bar);
    if (!document.title.startsWith(now.name)) document.title = now.name + ": ComfyUI";
    if (!ready() || now.work === shown) return;
    if (shown === undefined) app.api.addEventListener("execution_start", ({ detail }) => adopt(detail.prompt_id));
    await open();
    shown = now.work;
    await pictures();
  };
  // When the look is over the gateway has another page here, which says so.
  const again = () => setTimeout(() => follow().then(again, e => e.over ? location.replace(base) : again()), 2000);
  addEventListener("DOMContentLoaded", again);
})();
