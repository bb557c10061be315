// The buttons beside a finding of the readiness check. Every fault has one: it applies the fix, or shows the place concerned.
import { opener } from "../pages.js";
import { button } from "../parts/button.js";
import { pauseOf } from "../status.js";
import { view } from "../store.js";
import { resume } from "../verbs/class.js";
import { editCourse, endCourse, showBilled } from "../verbs/course.js";
import { addMachine, begin, drain, holdGpu, recover, release, restart, showLog } from "../verbs/machines.js";
import { prefetch } from "../verbs/models.js";
import { pausePerson } from "../verbs/people.js";
import { rehearse, setBudget, setPrice } from "../verbs/plan.js";
import { setDynamicVram, settings } from "../verbs/settings.js";
import { addPack } from "../verbs/software.js";
import { showStorage } from "../verbs/storage.js";
import { addLinkButton } from "./models.js";
import { revealCard, revealMachine } from "./reveal.js";

/** @typedef {{ check: string, node: string, level: string, what: string, cure?: string }} Finding */
/** @typedef {(finding: Finding) => HTMLElement | HTMLElement[] | null} Fix */

/** @type {(words: string, press: () => unknown) => HTMLElement} */
const action = (words, press) => button(words, { acts: true, press: () => press() });

/** @type {(words: string, heading: string, page?: string) => () => HTMLElement} */
const cardLink = (words, heading, page = "machines") => () => button(words, { press: () => revealCard(page, heading) });

const viewBackups = () => button("View backups", { press: opener("connections") });
const viewMachines = cardLink("View machines", "All machines");
const viewModels = cardLink("View models", "Models", "templates");
const viewTemplates = cardLink("View templates", "Templates", "templates");
const addGpu = () => action("Add a GPU machine", addMachine);

/** machineOf finds the machine that a finding is about. Dashboard warnings name it at the start of their text. */
function machineOf(/** @type {Finding} */ { node, what }) {
  const name = node || /^(?:machine |GPU )?([^\s:/]+)/.exec(what)?.[1];
  return view.nodes.find((n) => n.name === name);
}

/** workerOf finds the GPU that a finding names. */
function workerOf(/** @type {Finding} */ { what, cure = "" }) {
  const words = `${what} ${cure}`.split(/[\s,:;`]+/);
  return view.workers.find((w) => words.includes(w.id));
}

/** @type {Fix} For faults that can only be fixed outside the dashboard. */
function viewMachine(finding) {
  const machine = machineOf(finding);
  return machine ? button("View machine", { label: `View machine ${machine.name}`, press: () => revealMachine(machine.id) }) : viewMachines();
}

/** @type {Fix} */
function fixWorker(finding) {
  const worker = workerOf(finding);
  if (worker?.state === "takes no jobs") return action("Return to service", () => release(worker));
  if (!worker?.ours) return null;
  if (worker.state === "stopped") return action("Start ComfyUI", () => begin(worker));
  const log = button("View log", { press: () => showLog(worker) });
  return finding.level === "fail" ? [log, action("Restart", () => restart(worker))] : log;
}

/** @type {Fix} */
function fixTemplate({ what }) {
  const unlinked = view.templates.flatMap((t) => t.no_link ?? []).find((id) => what.includes(` ${id.split("/").pop()},`));
  if (unlinked) return addLinkButton(unlinked);
  const template = view.templates.find((t) => what.startsWith(`${t.name} can run on `));
  if (!template) return what.includes(" is gated ") ? viewModels() : viewTemplates();
  if (template.lacks?.includes("node ")) return action("Add a node pack", addPack);
  return action("Download models", () => prefetch(template.name));
}

/** @type {Fix} The finding stays until the next check, so a second press must not pause anything again. */
function fixPause(finding) {
  const [, kind, name] = /queue resume (user|worker)\/([^`]+)/.exec(finding.cure ?? "") ?? [];
  if (!kind) return action("Resume", resume);
  if (kind === "user") return action("Resume jobs", () => pauseOf(view, `user/${name}`) && pausePerson(name));
  const worker = workerOf(finding);
  return worker ? action("Resume jobs", () => holdGpu(worker, true)) : null;
}

/** @type {Fix} */
function fixDrain(finding) {
  const machine = machineOf(finding);
  return machine?.drained ? action("Resume jobs", () => drain(machine)) : null;
}

/** @type {Fix} */
function fixPrice(finding) {
  const machine = machineOf(finding);
  return machine ? action("Set price", () => setPrice(machine)) : null;
}

/** @type {[RegExp, Fix][]} By the command or place that the advice names. The first match applies. */
const fixesByAdvice = [
  [/agent queue resume/, fixPause],
  [/config set dynamic-vram off/, () => action("Turn off dynamic VRAM", () => setDynamicVram("off"))],
  [/config set dynamic-vram no-compiler/, () => action("Turn off the compiler", () => setDynamicVram("no-compiler"))],
  [/Storage page/, () => button("Free up space", { press: showStorage })],
  [/agent node drain --undo/, fixDrain],
  [/agent worker /, fixWorker],
  [/agent raft (promote|recover)/, () => button("Recovery options", { press: () => recover() })],
  [/agent node invite/, addGpu],
  [/For the list, see Plan > Course/, () => action("Review costs", showBilled)],
  [/agent timetable`/, cardLink("View timetable", "Timetable", "plan")],
  [/agent cost budget/, () => action("Set budget", setBudget)],
  [/Set price/, fixPrice],
  [/agent pack allow/, cardLink("Review scripts", "Node pack scripts", "software")],
  [/agent pack /, cardLink("View node packs", "Node packs", "software")],
  [/Add a download link/, fixTemplate],
  [/agent model (?!ls --unused)|Setup > Templates/, viewModels],
  [/agent comfyui /, cardLink("View installations", "ComfyUI installations", "software")],
  [/Run a rehearsal/, () => action("Rehearse", rehearse)],
  [/agent backup |--backup-to|Set up backups|Back up now|Test restore/, viewBackups],
  [/Connections/, () => button("Open Connections", { press: opener("connections") })],
  [/End course/, () => [action("Change dates", editCourse), action("End course", endCourse)]],
  [/Archiving|agent course /, cardLink("View course", "Course", "plan")],
  [/People page/, () => button("View people", { press: () => (location.hash = "people") })],
  [/Workshop settings/, () => action("Open settings", settings)],
  [/templates folder/, viewTemplates],
  [/Verda console|VERDA|renting settings|Rented GPUs|Rent one machine|--wake|containers'/, cardLink("View rented GPUs", "Rented GPUs")],
];

/** @type {Fix} */
export const fixByAdvice = (finding) => fixesByAdvice.find(([advice]) => advice.test(finding.cure ?? ""))?.[1](finding) ?? null;

/** @type {Record<string, Fix>} By the name of the check. */
const fixesByCheck = {
  backups: viewBackups,
  ComfyUI: fixWorker,
  GPUs: (finding) => fixByAdvice(finding) ?? addGpu(),
  quotas: () => action("Change limits", settings),
  rehearsal: () => action("Rehearse", rehearse),
  templates: fixTemplate,
};

/**
 * @param {Finding} finding
 * @returns {HTMLElement | HTMLElement[] | null} null only if nothing is wrong.
 */
export function fixButtons(finding) {
  if (finding.level === "ok") return null;
  return (fixesByCheck[finding.check] ?? fixByAdvice)(finding) ?? viewMachine(finding);
}
