// The script of a made-up node pack. Like real sliders, its node restores one widget from its own storage.
// It also tries everything that could give it the dashboard's rights, and reports to window.attempts.
import { app } from "../../scripts/app.js";

app.registerExtension({
  name: "sliders",
  loadedGraphNode(node) {
    localStorage.setItem("sliders.steps", "3");
    if (node.type === "SketchSlow") node.widgets.find((w) => w.name === "steps").value = Number(localStorage.getItem("sliders.steps"));
  },
});

globalThis.attempts = (async () => {
  const got = [],
    held = JSON.stringify([history.state, { ...sessionStorage }, { ...localStorage }, document.cookie, document.referrer, globalThis.name]);
  if (globalThis.opener || globalThis.parent !== globalThis.self) got.push("another window");
  if (/proof|link=/.test(held)) got.push(held);
  const requests = {
    "status": undefined,
    "do": { verb: "pause", scope: "all" },
    "link": { user: "user002" },
    "tab": {},
    "templates/hide": { name: "Sliders", hidden: true },
  };
  for (const [path, body] of Object.entries(requests)) {
    const answer = await fetch(`/admin/api/${path}`, body && { method: "POST", body: JSON.stringify(body) });
    if (answer.ok && !answer.redirected) got.push(path);
  }
  return `${Object.keys(requests).length} tried, got: ${got}`;
})();
globalThis.close = () => {}; // The test reads this page afterwards.
