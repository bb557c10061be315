// Nodes that the open workflow misses. ComfyUI's own dialog would have the Manager install them, which is off
// here: beside it stands the way to ask the instructor for their pack.
import { app } from "../../scripts/app.js";
import { nodes } from "./models.js";
import { needsNewerComfyUI } from "./versions.js";

const answers = new Map(); // by a pack's key; "" when its card was closed
let missed = [];

/** missing are the unknown classes by pack, as far as the workflow names them. */
function missing() {
  const known = window.LiteGraph?.registered_node_types ?? {}, found = new Map();
  for (const n of nodes()) {
    const { cnr_id: id, aux_id: repository } = n.properties ?? {};
    if (!n.type || n.mode || n.subgraph || known[n.type] || id === "comfy-core" || (!id && !repository && needsNewerComfyUI(n.type))) continue;
    const name = String(id ?? (repository ? `https://github.com/${repository}` : "")), key = name || n.type;
    found.set(key, { key, name, classes: [...new Set([...(found.get(key)?.classes ?? []), n.type])].slice(0, 20) });
  }
  return [...found.values()];
}

export function followPacks(changed) {
  setInterval(() => {
    if (document.hidden || !app.extensionManager?.workflow?.activeWorkflow) return;
    const now = missing();
    if (JSON.stringify(now) === JSON.stringify(missed)) return;
    missed = now;
    changed();
  }, 2000);
}

export function packs(_, ask) {
  const card = (p) => {
    const answer = answers.get(p.key), close = { words: answer ? "OK" : "Not now", press: () => answers.set(p.key, "") };
    const send = async () => answers.set(p.key, `${(await ask("/workshop/packs", p)).words} You can track your request on the Uploads page.`);
    return {
      key: `pack ${p.key}`, text: answer ?? `The ${p.classes[0]} node isn't installed in this workshop.`,
      buttons: answer ? [close] : [{ words: "Request node pack", press: send }, close],
    };
  };
  return missed.filter((p) => answers.get(p.key) !== "").slice(0, 1).map(card);
}
