// The button that fixes a finding of the readiness check, where the dashboard has one.
import { button } from "../parts/button.js";
import { view } from "../store.js";
import { resume } from "../verbs/class.js";
import { addMachine, restart, showLog } from "../verbs/machines.js";
import { prefetch } from "../verbs/models.js";
import { rehearse, setBudget } from "../verbs/plan.js";
import { settings } from "../verbs/settings.js";
import { addPack } from "../verbs/software.js";
import { addLinkButton } from "./models.js";

/** @typedef {{ check: string, node: string, level: string, what: string, cure?: string }} Finding */

/** @type {(words: string, press: () => unknown) => HTMLElement} */
const action = (words, press) => button(words, { acts: true, press: () => press() });

/** @type {() => HTMLElement} */
const openMachines = () => button("Open Machines", { press: () => (location.hash = "machines") });

/** @type {Record<string, (finding: Finding) => HTMLElement | HTMLElement[] | null>} By the name of the check. */
const fixes = {
  GPUs: () => action("Add a GPU machine", addMachine),
  rehearsal: () => action("Rehearse", rehearse),
  quotas: () => action("Change limits", settings),
  models: openMachines,
  templates({ what }) {
    const unlinked = view.templates.flatMap((t) => t.no_link ?? []).find((id) => what.includes(` needs ${id.split("/").pop()},`));
    if (unlinked) return addLinkButton(unlinked);
    const template = view.templates.find((t) => what.startsWith(`${t.name} runs `));
    if (!template) return openMachines();
    if (template.lacks?.includes("node ")) return action("Add a node pack", addPack);
    return action("Download models", () => prefetch(template.name));
  },
  ComfyUI({ node, what, level }) {
    const worker = view.workers.find((w) => w.node === node && w.ours && what.includes(w.id));
    if (!worker) return null;
    const log = button("View log", { press: () => showLog(worker) });
    return level === "fail" ? [log, action("Restart", () => restart(worker))] : log;
  },
  dashboard({ what, cure = "" }) {
    if (view.head.paused && what.startsWith("the queue is paused")) return action("Resume", resume);
    return cure.includes("cost budget") ? action("Set budget", setBudget) : openMachines();
  },
};

/**
 * @param {Finding} finding
 * @returns {HTMLElement | HTMLElement[] | null} null if nothing is wrong, or if the fix is on the machine itself.
 */
export const fixButtons = (finding) => (finding.level === "ok" ? null : fixes[finding.check]?.(finding) ?? null);
