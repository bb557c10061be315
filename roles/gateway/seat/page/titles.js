// Titles for the workshop's templates in ComfyUI's Templates dialog. The stock frontend accepts only file
// names for them, so the titles are written into its template store, where search and sorting read them too.
// If a frontend has no such store, the file names stay.
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";
import { findStore } from "./names.js";

/** @type {Map<string, string>} By template name. */
let titles = new Map();
let watching = false;

function applyTitles() {
  const store = findStore("workflowTemplates");
  if (!store) return;
  if (!watching) {
    watching = true;
    store.$subscribe(applyTitles, { detached: true, flush: "sync" });
    store.$onAction(applyTitles, true); // a change of language rebuilds the list
  }
  for (const template of store.enhancedTemplates ?? []) {
    if (template.sourceModule === "workshop") template.title = titles.get(template.name) ?? template.title;
  }
}

async function loadTitles() {
  try {
    const answer = await api.fetchApi("/workshop/templates");
    if (!answer.ok) return;
    titles = new Map((await answer.json()).map((/** @type {{name: string, title: string}} */ t) => [t.name, t.title]));
    applyTitles();
  } catch {
    // The last titles stay until the gateway answers again.
  }
}

/** Keeps the titles up to date. */
export function followTitles() {
  loadTitles();
  setInterval(() => document.hidden || loadTitles(), 60_000);
  const { getWorkflowTemplates } = api;
  api.getWorkflowTemplates = function (/** @type {unknown[]} */ ...args) {
    Promise.resolve().then(applyTitles);
    return getWorkflowTemplates.apply(this, args);
  };
}
