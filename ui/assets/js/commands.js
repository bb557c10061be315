// What Ctrl-K finds: who needs you, everything that can be done, everybody by name.
import { classModes } from "./class-state.js";
import { needs, statusOf } from "./status.js";
import { now, view } from "./store.js";
import { assistant } from "./tab.js";
import { theme } from "./theme.js";
import { manageAssistants } from "./verbs/assistants.js";
import { allCards } from "./verbs/cards.js";
import { demoNow, myComfyUI, pause, resume, said, say, setClass } from "./verbs/class.js";
import { course, editCourse, endCourse, reopenCourse } from "./verbs/course.js";
import { planDailies } from "./verbs/dailies.js";
import { downloadDiagnostics } from "./verbs/diagnostics.js";
import { handouts, lesson, push } from "./verbs/handouts.js";
import { addMachine } from "./verbs/machines.js";
import { planDay, rehearse } from "./verbs/plan.js";
import { rentMachine } from "./verbs/renting.js";
import { addPack } from "./verbs/software.js";
import { addPeople } from "./verbs/add-people.js";
import { toldOfLooks } from "./verbs/people.js";
import { settings } from "./verbs/settings.js";
import { showStorage } from "./verbs/storage.js";
import { showChecklist } from "./views/course.js";
import { openPerson } from "./views/person.js";
import { isErrorId, showError } from "./views/refused.js";

/** group gives commands a heading. A command is [icon, words, run, hint, also]; hint is shown at its right, and also holds extra search terms. */
const group = (name, list) =>
  list.map(([icon, words, run, hint, also]) => ({ group: name, icon, words, run, hint, also })).filter((c) => !(assistant && c.run.instructorOnly));

export const commands = () => [
  ...group("Needs attention", needs(view, now()).filter((n) => n.user).map((n) => [n.icon, `${n.who} ${n.short}`, () => openPerson(n.user)])),
  ...group("Class", [
    ["bolt", "Demo now", demoNow, "Your jobs start first and can interrupt running jobs"],
    ["wall", "My ComfyUI", myComfyUI],
    ["say", "Send an announcement", () => say(), "", "announce message say something to everybody"],
    ["send", "Send a workflow to everyone", () => push(), "", "handout everybody"],
    view.head.paused ? ["play", "Resume the class", resume, "P"] : ["pause", "Pause the class", pause, "P"],
    ["list", view.classroom.lesson ? `End the lesson “${view.classroom.lesson.name}”` : "Start a lesson", lesson, "Share each workflow you run", "begin"],
    ["clock", "Schedule overnight renders", planDailies, "Final renders of starred drafts", "plan the dailies"],
    ["send", "Sent workflows", handouts, "", "handouts that were sent"],
    ["say", "Sent messages", said, "", "announcements that were sent"],
  ]),
  ...group("Class mode", Object.entries(classModes).map(([mode, m]) => [m.icon, m.words, () => setClass(mode), m.hint, m.also])),
  ...group("Course", [
    ["settings", "Course details", editCourse, "Title and dates"],
    ["check", "Setup checklist", showChecklist],
    course().ended ? ["retry", "Reopen course", reopenCourse] : ["leave", "End course", endCourse, "Download-only access, then archive"],
  ]),
  ...group("Workshop", [
    ["plus", "Add a GPU machine", addMachine],
    ["plus", "Rent a GPU", rentMachine, "", "Verda renting"],
    ["plus", "Add a node pack", addPack, "", "of custom nodes"],
    ["play", "Rehearse", rehearse],
    ["clock", "Plan a day", planDay],
    ["plus", "Add people", addPeople],
    ["people", "Assistants", manageAssistants, "", "add an assistant"],
    ["print", "New sign-in cards", allCards],
    ["eye", view.classroom.told ? "Ask before viewing workspaces" : "View workspaces without asking", toldOfLooks,
      view.classroom.told ? "" : "Let the class know before you turn this on", "the class was told that you may look into"],
    ["settings", "Workshop settings", settings],
    ["save", "Storage", showStorage, "See what uses the disk", "free space now full delete files"],
    ["alert", "Download a diagnostic file", downloadDiagnostics, "For a bug report", "diagnostics problem help support logs"],
    ["settings", "Dark theme", () => theme("dark"), "", "colours"],
    ["settings", "Light theme", () => theme("light"), "", "colours"],
  ]),
  ...group("People", view.people.map((p) => ["people", p.title, () => openPerson(p.name), statusOf(view, p, now()).line])),
];

/** typed is what only makes sense with what was typed: an error id that somebody reads out. */
export const typed = (text) => (isErrorId(text) ? group("Error", [["alert", `Look up error ID ${text.trim()}`, () => showError(text)]]) : []);
