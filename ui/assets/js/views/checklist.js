// The setup checklist. Each step is a button, and is ticked from the workshop's real state.
import { el, keep } from "../dom.js";
import { opener } from "../pages.js";
import { button } from "../parts/button.js";
import { section } from "../parts/card.js";
import { pill } from "../parts/pill.js";
import { followPlan, plan } from "../plan.js";
import { isThere, participants } from "../status.js";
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
import { followModels, gatedSites } from "./models.js";
import { revealCard } from "./reveal.js";
import { useBrowserZone } from "./zone.js";

/** @typedef {[label: string, press: () => unknown]} Action */
/** @typedef {{key: string, actions: Action[], hint: string, done: unknown, optional?: boolean}} Step */

export const title = "Checklist";

/** @type {(key: string, label: string, press: () => unknown, hint: string, done: unknown) => Step} */
const step = (key, label, press, hint, done) => ({ key, actions: [[label, press]], hint, done });

/** @type {(name: string) => boolean} */
const isConnected = (name) => Boolean(view.connections?.some((c) => c.name === name && (c.connected || c.override) && !c.problem));

/** @type {(person: {name: string, title: string}) => boolean} A new workshop has numbered accounts that belong to nobody yet. */
const isNamed = ({ name, title }) => title !== name || !/\d{3}$/.test(name);

const showBackups = opener("connections");

/** @returns {Step} */
function gpuStep() {
  /** @type {Action} */
  const rent = plan?.renting?.connected ? [view.head.renting ? "Renting settings" : "Turn on renting", rentingSettings] : ["Connect Verda", () => editConnection("verda")];
  return {
    key: "gpu", actions: [rent, ["Add a GPU machine", addMachine]], hint: "Rent GPUs from Verda automatically, or connect a machine of your own.",
    done: view.head.renting || view.workers.some((w) => isThere(w) && w.state !== "being set up"),
  };
}

/** @type {(template: {name: string, rehearsal?: string, changed?: number}) => boolean} A template that the rehearsal has to skip doesn't hold up the step. */
const wasRehearsed = ({ name, rehearsal, changed = 0 }) =>
  rehearsal === "passed" || Boolean(changed <= plan?.rehearsal?.began && plan.rehearsal.runs?.some((/** @type {any} */ run) => run.template === name && run.result === "skipped"));

/** @returns {Step[]} */
function steps() {
  const { title: name, rehearsed, scheduled } = course(), zone = view.head.time_zone;
  const own = view.templates.filter((t) => t.source !== "example" && !t.hidden);
  const backups = (view.backups ?? []).filter((b) => b.made && !b.problem);
  return [
    step("course", "Name the course", editCourse, name || "The title appears on the sign-in page, cards and desks.", name),
    step("zone", "Set the time zone", () => (zone || !browserZone ? settings("time-zone") : useBrowserZone()),
      zone ? `Times are in ${zoneLabel(zone)}.` : `Uses your browser's time zone (${browserZone}).`, zone),
    step("people", "Add people", addPeople, "Paste their names to create a sign-in card for each person.", participants(view).some(isNamed)),
    step("templates", "Add templates", opener("templates"), "Upload a workflow, or choose one from ComfyUI's catalogue.", own.length),
    ...gatedSites().map((site) => step(site.name, "Add a token", () => editConnection(site.name),
      `Gated models can only be downloaded with a ${site.title} token.`, isConnected(site.name))),
    gpuStep(),
    step("models", "Download models", prefetchAll, "Downloads your templates' models to the GPU machines.", own.length && own.every((t) => t.runs?.length)),
    step("rehearsal", "Rehearse", async () => (await rehearse()) && revealCard("plan", "Rehearsal"), "Runs every template on every GPU machine.",
      rehearsed && own.length && own.every(wasRehearsed)),
    step("timetable", "Plan a day", planDay, "Warms up the GPUs before class, and releases them afterwards.", scheduled),
    step("backups", "Set up backups", () => editConnection("backups"), "Ticked once the first backup has finished.", backups.length),
    step("drill", "Test a restore", () => (backups.length ? testRestore(showBackups) : showBackups()), "Checks that your recovery kit can restore a backup.", backups.some((b) => b.proven)),
    { ...step("notifications", "Get notifications", () => editConnection("notifications"), "Optional. Sends problems and budget warnings to your phone or email.", isConnected("notifications")), optional: true },
  ];
}

const list = el("ol.checklist"), progress = el("span.quiet", { role: "status" });
const page = el("div.page.welcome", section("Set up your course", list, progress));

/** @type {(step: Step & {next: boolean}) => HTMLElement} */
const row = ({ key, actions, hint, done, next }) => el("li", { "data-step": key, "data-done": Boolean(done) },
  el("div.actions", actions.map(([label, press], i) => button(label, { look: next && !i ? "main" : null, acts: true, press: () => press() }))),
  el("span.quiet", hint), Boolean(done) && pill("Done", "go", { icon: "check" }));

/** @param {HTMLElement} main */
export function mount(main) {
  main.replaceChildren(page);
  draw();
  followPlan(page, draw);
  followModels(draw, page);
}

export function draw() {
  const all = steps(), required = all.filter((s) => !s.optional), left = required.filter((s) => !s.done);
  const words = left.length ? `${required.length - left.length} of ${required.length} done` : "All done";
  if (progress.textContent !== words) progress.textContent = words;
  keep(list, all.map((s) => ({ ...s, next: s === left[0] })), "key", row);
}
