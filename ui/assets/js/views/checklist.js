// The setup checklist. Each step is a button, and is ticked from the workshop's real state.
import { el, keep } from "../dom.js";
import { button } from "../parts/button.js";
import { dialog } from "../parts/dialog.js";
import { pill } from "../parts/pill.js";
import { isThere, participants } from "../status.js";
import { view } from "../store.js";
import { addPeople } from "../verbs/add-people.js";
import { course, editCourse } from "../verbs/course.js";
import { addMachine } from "../verbs/machines.js";
import { prefetchAll } from "../verbs/models.js";
import { planDay, rehearse } from "../verbs/plan.js";
import { settings } from "../verbs/settings.js";
import { browserZone, zoneLabel } from "../zone.js";
import { useBrowserZone } from "./zone.js";

/** @typedef {{key: string, label: string, hint: string, done: boolean}} Step */

const backupHelp = () => dialog({
  title: "Set up backups", yes: null,
  body: [
    el("p", "Backups are set up on the server, because you need to store their recovery kit somewhere else."),
    el("ol.steps",
      el("li", el("span", "Start the server with a backup folder or bucket, such as ", el("code", "--backup-to=dir:/mnt/backup"))),
      el("li", el("span", "Run ", el("code", "comfyume-agent backup init"), " and keep the recovery kit that it prints."))),
    view.backups.map((b) => b.problem && el("div.trouble", { "data-tone": "hold" }, el("b", b.place), b.problem)),
  ],
});

/** @type {Record<string, () => unknown>} */
const actions = {
  course: editCourse, zone: () => (view.head.time_zone || !browserZone ? settings() : useBrowserZone()), people: addPeople, gpu: addMachine,
  models: prefetchAll, rehearsal: rehearse, timetable: planDay, backups: backupHelp,
};

/** @returns {Step[]} */
function steps() {
  const { title, rehearsed, scheduled } = course(), zone = view.head.time_zone;
  /** @type {[string, string, string, unknown][]} */
  const rows = [
    ["course", "Name the course", title || "The title appears on the sign-in page, cards and desks.", title],
    ["zone", "Set the time zone", zone ? `Times are in ${zoneLabel(zone)}.` : `Uses your browser's time zone (${browserZone}).`, zone],
    ["people", "Add people", "Paste their names to create a sign-in card for each person.", participants(view).length],
    ["gpu", "Add a GPU machine", "Run a setup script on the machine to connect it.", view.workers.some(isThere) || view.head.renting],
    ["models", "Download models", "Downloads the models that your templates need.", view.templates.length && view.templates.every((t) => t.runs?.length)],
    ["rehearsal", "Rehearse", "Runs every template on every GPU machine.", rehearsed],
    ["timetable", "Plan a day", "Warms up the GPUs before class, and releases them afterwards.", scheduled],
    ["backups", "Set up backups", "Needed to archive the course when it ends.", view.backups.some((b) => b.made && !b.problem)],
  ];
  return rows.map(([key, label, hint, done]) => ({ key, label, hint, done: Boolean(done) }));
}

/** @returns {string} Such as "3 of 8 done", or "" once everything is. */
export function checklistProgress() {
  const all = steps(), done = all.filter((s) => s.done).length;
  return done < all.length ? `${done} of ${all.length} done` : "";
}

/** @type {(step: Step & {next: boolean}) => HTMLElement} */
const row = ({ key, label, hint, done, next }) => el("li", { "data-step": key, "data-done": done },
  button(label, { look: next ? "main" : null, acts: key !== "backups", press: () => actions[key]() }),
  el("span.quiet", hint), done && pill("Done", "go", /** @type {object} */ ({ icon: "check" })));

const list = el("ol.checklist");

/** Brings the checklist up to date, and returns it. */
export function checklist() {
  const all = steps(), next = all.find((s) => !s.done);
  keep(list, all.map((s) => ({ ...s, next: s === next })), "key", row);
  return list;
}
