// Workflow names, which the stock frontend neither sends with a job nor restores in another browser.
// Without this module the gateway identifies a job's workflow by its id and content.
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";
// @ts-expect-error ComfyUI's frontend serves this module.
import { app } from "../../scripts/app.js";

const lastWork = "where_you_were"; // the template name under which the gateway serves the user's latest workflow

/** Adds the name of the active tab to each job that this page queues. */
export function nameJobs() {
  const { fetchApi } = api;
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
      tab = app.extensionManager.workflow.activeWorkflow;
    const fromTab = request.extra_data.extra_pnginfo.workflow.id === (app.rootGraph ?? app.graph).id;
    if (!fromTab || JSON.stringify(request) !== body) return body; // parsing may have rounded a 64-bit seed
    request.extra_data.workshop = { name: tab.path.replace(/^workflows\//, "").replace(/\.json$/, ""), saved: !tab.isTemporary };
    return JSON.stringify(request);
  } catch {
    return body; // a custom node's own request
  }
}

/** Opens the user's latest workflow under its own name, when the address asks for it. */
export function nameLastWork() {
  if (new URLSearchParams(location.search).get("template") !== lastWork) return;
  const found = api
    .fetchApi("/workshop/desk")
    .then((r) => r.json())
    .then(
      (desk) => desk.last,
      () => "",
    );
  const { loadGraphData } = app;
  app.loadGraphData = async function (data, clean, restoreView, name, ...rest) {
    const title = name === lastWork ? (await found) || "Unsaved Workflow" : name;
    return loadGraphData.call(this, data, clean, restoreView, title, ...rest);
  };
}
