// Marks the templates and nodes that need a newer ComfyUI than the workshop runs. The stock
// frontend doesn't compare versions, and would suggest installing a node pack.
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";
// @ts-expect-error ComfyUI's frontend serves this module.
import { app } from "../../scripts/app.js";
import { nodes } from "./models.js";

/**
 * The answer to GET /workshop/templates/versions. Each value is the version needed, or "" if that is unknown.
 * @typedef {{comfyui_version: string, templates: Record<string, string>, nodes: Record<string, string>}} Report
 */

/** @type {Report} */
let report = { comfyui_version: "", templates: {}, nodes: {} };
let notice = "",
  dismissed = "";
const badges = document.createElement("style");

/** @param {string} type */
const registered = (type) => Boolean(/** @type {any} */ (window).LiteGraph?.registered_node_types?.[type]);

/**
 * Reports whether a node class is known to be part of a newer ComfyUI.
 * @param {string} type
 */
export const needsNewerComfyUI = (type) => Object.hasOwn(report.nodes, type);

/** @param {string} version */
const needed = (version) => (version ? `ComfyUI ${version}` : "a newer ComfyUI");

/** Labels the cards of the template browser, which have the same test IDs in frontends 1.37 to 1.62. */
function drawBadges() {
  const cards = Object.entries(report.templates).map(([name, version]) => [
    `[data-testid=${CSS.escape(`template-workflow-${name}`)}]`,
    version,
  ]);
  const rules = cards.map(([card, version]) => `${card} { position: relative; } ${card}::after { content: "Needs ${needed(version)}"; }`);
  badges.textContent = `${rules.join("\n")}
    [data-testid^="template-workflow-"]::after {
      position: absolute; z-index: 10; top: 48px; left: 16px; max-width: calc(100% - 32px); padding: 3px 8px; border-radius: 6px;
      background: #ffcf5c; color: #1d1d1d; font: 600 12px/1.35 system-ui, sans-serif; pointer-events: none;
    }`;
  document.head.append(badges);
}

async function loadReport() {
  try {
    const answer = await api.fetchApi("/workshop/templates/versions");
    if (!answer.ok) return;
    report = await answer.json();
    drawBadges();
  } catch {
    // The last report stays until the gateway answers again.
  }
}

/** Returns the notice about the open workflow, or "" if it needs none. */
function describeOpenWorkflow() {
  const missing = nodes()
    .filter((n) => n.type && !n.mode && !n.subgraph && !registered(n.type))
    .filter((n) => needsNewerComfyUI(n.type) || n.properties?.cnr_id === "comfy-core");
  if (!missing.length || !report.comfyui_version) return "";
  const needs = missing.map((n) => ({ type: n.type, version: needsNewerComfyUI(n.type) ? report.nodes[n.type] : "" }));
  const [highest] = needs.sort((a, b) => b.version.localeCompare(a.version, "en", { numeric: true }));
  return (
    `This workflow needs ${needed(highest.version)}. The workshop runs ${report.comfyui_version}, which doesn't have the ${highest.type} node. ` +
    "Choose another template, or ask your instructor to update ComfyUI."
  );
}

/**
 * Keeps the badges and the notice up to date.
 * @param {() => void} changed Called when the notice changes.
 */
export function followVersions(changed) {
  loadReport();
  setInterval(() => document.hidden || loadReport(), 60_000); // ComfyUI can be updated during class
  setInterval(() => {
    if (document.hidden || !app.extensionManager?.workflow?.activeWorkflow) return;
    const now = describeOpenWorkflow();
    if (now === notice) return;
    notice = now;
    dismissed = "";
    changed();
  }, 2000);
  // A refused job brings the notice back.
  const { queuePrompt } = api;
  api.queuePrompt = async function (/** @type {unknown[]} */ ...args) {
    try {
      return await queuePrompt.apply(this, args);
    } catch (error) {
      dismissed = "";
      changed();
      throw error;
    }
  };
}

/** Returns the workshop panel's card about the open workflow, if it needs one. */
export function versions() {
  if (!notice || notice === dismissed) return [];
  return [{ key: "comfyui version", text: notice, buttons: [{ words: "OK", press: () => (dismissed = notice) }] }];
}
