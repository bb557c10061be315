// The buttons of a condition. The server chooses them (cluster/condition), and this module runs them.
import { el } from "../dom.js";
import { icon } from "../icons.js";
import { button } from "../parts/button.js";
import { guidance } from "../parts/condition.js";
import { forAssistants } from "../permissions.js";
import { pauseOf } from "../status.js";
import { view } from "../store.js";
import { assistant } from "../tab.js";
import { addGpu } from "../verbs/add-gpu.js";
import { addPeople } from "../verbs/add-people.js";
import { testRestore } from "../verbs/backups.js";
import { removeDay } from "../verbs/class-days.js";
import { resume } from "../verbs/class.js";
import { useTestedVersion } from "../verbs/comfyui-version.js";
import { editConnection } from "../verbs/connections.js";
import { editCourse, endCourse, showBilled } from "../verbs/course.js";
import { planDailies } from "../verbs/dailies.js";
import { followCourse, keepTimes, removeOutsideDays } from "../verbs/follow-course.js";
import { switchFrontend } from "../verbs/frontend.js";
import { begin, drain, holdGpu, release, restart, showLog } from "../verbs/machines.js";
import { byLink, chooseLink, fetchModel, modelOf, prefetch, prefetchAll, replaceModel } from "../verbs/models.js";
import { pausePerson } from "../verbs/people.js";
import { setBudget, setPrice } from "../verbs/plan.js";
import { prepareTemplates } from "../verbs/prepare.js";
import { recoverWork } from "../verbs/recover-work.js";
import { rehearse, rehearseOnRental, unrehearsed } from "../verbs/rehearse.js";
import { ignoreBalance, manageAgain, removeDeployments, rentingSettings, widenRenting } from "../verbs/renting.js";
import { replaceMachine } from "../verbs/replace.js";
import { dismissBackups, setDynamicVram, settings } from "../verbs/settings.js";
import { addPack } from "../verbs/software.js";
import { addStandby } from "../verbs/standby.js";
import { continueHere, handBack, showTakeover, takeOver } from "../verbs/takeover.js";
import { revealCard, revealMachine } from "./reveal.js";

/** @typedef {API.Subject} Subject */
/** @typedef {API.Button} Button */
/** @typedef {{ code?: string, subject?: Subject, button?: Button, alternative?: Button }} Condition status.Condition in cluster/status. */
/** @typedef {(subject: Subject, button: Button, code?: string) => unknown} Action */

const isWebLink = (link = "") => /^https?:\/\//.test(link);

/** @type {(button: Button) => boolean} queue.resume is open to assistants, except for a GPU. */
const mayUse = ({ action, operation }) =>
  !assistant || !operation || (action !== "resume-worker" && forAssistants.has(/** @type {API.Operation} */ (operation)));

const showMachines = () => revealCard("machines", "All machines");

/** @type {(run: (machine: API.Node) => unknown) => Action} A finding can outlive its machine. */
const onMachine =
  (run) =>
  ({ node }) => {
    const machine = view.nodes.find((n) => n.name === node);
    return machine ? run(machine) : showMachines();
  };

/** @type {(run: (worker: API.Worker) => unknown) => Action} */
const onWorker =
  (run) =>
  ({ worker }) => {
    const found = [...view.workers, ...view.paid_workers].find((w) => w.id === worker);
    return found ? run(found) : showMachines();
  };

/** @type {Record<string, Action>} These also work while the workshop is read-only. */
const readers = {
  "continue-here": (subject) => continueHere(subject),
  "open": (_, { page, card }) => revealCard(page, card),
  "open-link": (_, { link }) => isWebLink(link) && open(link, "_blank", "noreferrer"),
  "recover": () => takeOver(),
  "show-takeover": () => showTakeover(),
  "view-log": onWorker(showLog),
  "view-machine": ({ node }) => (view.machines.some((m) => m.name === node) ? revealMachine(node) : showMachines()),
};

/** @type {Record<string, Action>} A finding stays until the next check, so a second press must not undo the first. */
const actions = {
  ...readers,
  "add-standby": () => addStandby(),
  "add-machine": () => addGpu(),
  "add-model-link": ({ model }) => byLink({ ...modelOf(model), needs_link: true }),
  "add-pack": () => addPack(),
  "add-people": () => addPeople(),
  "compiler-off": () => setDynamicVram("no-compiler"),
  "dismiss-backups": () => dismissBackups(),
  "download-model": ({ model }) => fetchModel(modelOf(model)),
  "download-models": ({ template }) => (template ? prefetch(template) : prefetchAll()),
  "dynamic-vram-off": () => setDynamicVram("off"),
  "edit-connection": ({ name }) => editConnection(name),
  "edit-course": () => editCourse(),
  "end-class": ({ name }) => removeDay(/** @type {API.ClassDay} */ ({ key: name, started: true })),
  "end-course": () => endCourse(),
  "follow-course": () => followCourse(),
  "hand-back": () => handBack(),
  "ignore-balance": () => ignoreBalance(),
  "keep-times": () => keepTimes(),
  "manage-again": ({ name }) => manageAgain(name),
  "replace-model": ({ model }) => replaceModel(modelOf(model)),
  "model-link": ({ model }) => chooseLink(model),
  "prepare-templates": () => prepareTemplates(),
  "remove-deployments": () => removeDeployments(),
  "remove-outside-days": () => removeOutsideDays(),
  "recover-work": () => recoverWork(),
  "rehearse": (_subject, _button, code) =>
    rehearse(["rehearsal-incomplete", "rehearsal-template-changed"].includes(code) ? unrehearsed() : undefined),
  "rehearse-on-rental": () => rehearseOnRental(),
  "release-worker": onWorker(release),
  "rent-machine": () => addGpu(),
  "renting-settings": () => rentingSettings(),
  "replace-machine": ({ name }) => replaceMachine(name),
  "restart-worker": onWorker(restart),
  "resume-machine": onMachine((machine) => machine.drained && drain(machine)),
  "resume-person": ({ user }) => pauseOf(view, `user/${user}`) && pausePerson(user),
  "resume-queue": () => resume(),
  "resume-worker": onWorker((worker) => holdGpu(worker, true)),
  "review-costs": () => showBilled(),
  "schedule-overnight": () => planDailies(),
  "set-budget": () => setBudget(),
  "set-price": onMachine(setPrice),
  "set-up-renting": () => addGpu(),
  "settings": () => settings(),
  "start-worker": onWorker(begin),
  "switch-frontend": () => switchFrontend(view.frontend.wanted),
  "test-restore": () => testRestore(() => revealCard("connections", "Backups")),
  "widen-renting": () => widenRenting(),
  "use-tested-comfyui": ({ name }) => useTestedVersion(name),
};

/**
 * Returns a condition's fixes, without any that only a newer server knows or that this user may not use.
 * @param {Condition} condition
 * @returns {{ label: string, link?: string, acts: boolean, press: () => unknown }[]}
 */
export const fixes = ({ code, subject = {}, button: first, alternative }) =>
  [first, alternative]
    .filter((b) => b && Object.hasOwn(actions, b.action) && mayUse(b))
    .map((b) => ({ label: b.label, link: b.link, acts: !(b.action in readers), press: () => actions[b.action](subject, b, code) }));

/** @type {(condition: Condition) => HTMLElement[]} */
export const fixButtons = (condition) =>
  fixes(condition).map(({ label, link, acts, press }) => {
    if (isWebLink(link)) return el("a.button", { href: link, title: link, target: "_blank", rel: "noreferrer" }, label);
    const model = acts && condition.subject?.model;
    return button(label, { acts, press, label: model ? `${label} for ${modelOf(model).name}` : undefined });
  });

/** @type {(need: { tone: string, icon: string, what: string, condition: object }, buttons: HTMLElement[]) => HTMLElement} Draws an entry of `needs`. */
export const problemRow = ({ tone, icon: shape, what, condition }, buttons) =>
  el(
    "li",
    { "data-tone": tone },
    icon(tone === "none" ? "clock" : shape),
    el("div.grow", el("b", what), guidance(condition), buttons.length > 0 && el("div.line.wrap", buttons)),
  );
