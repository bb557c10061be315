// The setup checklist. The server decides which steps are done, and why the others are open.
import { el, keep } from "../dom.js";
import { opener } from "../pages.js";
import { button } from "../parts/button.js";
import { section } from "../parts/card.js";
import { guidance, summary } from "../parts/condition.js";
import { pill } from "../parts/pill.js";
import { followPlan, plan } from "../plan.js";
import { view } from "../store.js";
import { addPeople } from "../verbs/add-people.js";
import { testRestore } from "../verbs/backups.js";
import { editConnection } from "../verbs/connections.js";
import { course, editCourse } from "../verbs/course.js";
import { addMachine } from "../verbs/machines.js";
import { prefetchAll } from "../verbs/models.js";
import { planDay, rehearse } from "../verbs/plan.js";
import { rentingSettings } from "../verbs/renting.js";
import { settings } from "../verbs/settings.js";
import { browserZone, zoneLabel } from "../zone.js";
import { fixButtons } from "./fixes.js";
import { revealCard } from "./reveal.js";
import { useBrowserZone } from "./zone.js";

/** @typedef {[label: string, press: () => unknown]} Action */
/** @typedef {{ actions: Action[], hint: string, optional?: boolean }} Controls */
/** @typedef {{ key: string, done: boolean, reason?: any }} Step status.ChecklistStep in cluster/status. */

export const title = "Checklist";

/** @type {(label: string, press: () => unknown, hint: string) => Controls} */
const step = (label, press, hint) => ({ actions: [[label, press]], hint });

/** @type {(name: string, site: string) => Controls} */
const tokenStep = (name, site) => step("Add a token", () => editConnection(name), `Gated models can only be downloaded with a ${site} token.`);

const showBackups = opener("connections");

/** Once backups are connected, what remains to be done is on their card. */
const setUpBackups = () => (view.connections.some((c) => c.name === "backups" && c.connected) ? showBackups() : editConnection("backups"));

/** @returns {Controls} */
function gpuStep() {
  /** @type {Action} */
  const rent = plan?.renting?.connected ? [view.head.renting ? "Renting settings" : "Turn on renting", rentingSettings] : ["Connect Verda", () => editConnection("verda")];
  return { actions: [rent, ["Add a GPU machine", addMachine]], hint: "Rent GPUs from Verda automatically, or connect a machine of your own." };
}

/** @returns {Record<string, Controls>} */
function controls() {
  const zone = view.head.time_zone;
  return {
    course: step("Name the course", editCourse, course().title || "The title appears on the sign-in page, cards and desks."),
    zone: step("Set the time zone", () => (zone || !browserZone ? settings("time-zone") : useBrowserZone()),
      zone ? `Times are in ${zoneLabel(zone)}.` : `Uses your browser's time zone (${browserZone}).`),
    people: step("Add people", addPeople, "Paste their names to create a sign-in card for each person."),
    templates: step("Add templates", opener("templates"), "Upload a workflow, or choose one from ComfyUI's catalogue."),
    huggingface: tokenStep("huggingface", "Hugging Face"),
    civitai: tokenStep("civitai", "Civitai"),
    gpu: gpuStep(),
    models: step("Download models", prefetchAll, "Downloads your templates' models to the GPU machines."),
    rehearsal: step("Rehearse", async () => (await rehearse()) && revealCard("plan", "Rehearsal"), "Runs every template on every GPU machine."),
    timetable: step("Plan a day", planDay, "Warms up the GPUs before class, and releases them afterwards."),
    backups: step("Set up backups", setUpBackups, "Keeps a copy of everyone's work outside the server."),
    drill: step("Test a restore", () => (view.backups.length ? testRestore(showBackups) : showBackups()), "Checks that your recovery kit can restore a backup."),
    notifications: { ...step("Get notifications", () => editConnection("notifications"), "Optional. Sends problems and budget warnings to your phone or email."), optional: true },
  };
}

/** @returns {(Step & Controls)[]} The server's steps, without any that only a newer server knows. */
function steps() {
  const known = controls();
  return view.checklist.filter((s) => s.key in known).map((s) => ({ ...s, ...known[s.key] }));
}

/** @type {(reason: any, hint: string, failing: boolean) => HTMLElement} Says why a step is open. */
const explanation = (reason, hint, failing) => el("div.explanation",
  reason && el("p", { "data-reason": reason.code }, summary(reason)),
  failing ? [guidance(reason), el("div.line.wrap", fixButtons(reason))] : el("p.quiet", reason?.level === "warn" ? reason.advice : hint));

const list = el("ol.checklist"), progress = el("span.quiet", { role: "status" });
const page = el("div.page.welcome", section("Set up your course", list, progress));

/** @type {(step: Step & Controls & {next: boolean, failing: boolean}) => HTMLElement} */
const row = ({ key, actions, hint, done, reason, next, failing }) => el("li", { "data-step": key, "data-done": done },
  el("div.actions", actions.map(([label, press], i) => button(label, { look: next && !i ? "main" : null, acts: true, press: () => press() }))),
  explanation(reason, hint, failing), done ? pill("Done", "go", { icon: "check" }) : failing && pill("Needs attention", "bad", { icon: "alert" }));

/** @param {HTMLElement} main */
export function mount(main) {
  main.replaceChildren(page);
  draw();
  followPlan(page, draw);
}

export function draw() {
  const all = steps(), required = all.filter((s) => !s.optional), left = required.filter((s) => !s.done);
  const words = left.length ? `${required.length - left.length} of ${required.length} done` : all.length ? "All done" : "Open the dashboard at the workshop's web address to see the checklist.";
  if (progress.textContent !== words) progress.textContent = words;
  /** @type {(s: Step) => boolean} A failure's fix is shown once, at the first step that it keeps open. */
  const failing = (s) => s.reason?.level === "fail" && s === all.find((other) => other.reason?.code === s.reason.code && other.reason.subject?.name === s.reason.subject?.name);
  keep(list, all.map((s) => ({ ...s, next: s === left[0], failing: failing(s) })), "key", row);
}
