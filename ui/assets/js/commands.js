// What Ctrl-K finds: who needs you, everything that can be done, everybody by name.
import { classModes } from "./class-state.js";
import { get } from "./feed.js";
import { allowedPages, opener } from "./pages.js";
import { needs, statusOf } from "./status.js";
import { now, view } from "./store.js";
import { assistant } from "./tab.js";
import { theme } from "./theme.js";
import { manageAssistants } from "./verbs/assistants.js";
import { allCards } from "./verbs/cards.js";
import { demoNow, myComfyUI, pause, resume, said, say, setClass } from "./verbs/class.js";
import { editConnection } from "./verbs/connections.js";
import { course, editCourse, endCourse, reopenCourse } from "./verbs/course.js";
import { planDailies } from "./verbs/dailies.js";
import { downloadDiagnostics } from "./verbs/diagnostics.js";
import { handouts, lesson, push } from "./verbs/handouts.js";
import { planCourse, setBudget } from "./verbs/plan.js";
import { addPack } from "./verbs/software.js";
import { rehearse } from "./verbs/rehearse.js";
import { addTemplate } from "./verbs/template-catalogue.js";
import { addGpu } from "./verbs/add-gpu.js";
import { addPeople } from "./verbs/add-people.js";
import { toldOfLooks } from "./verbs/people.js";
import { settings } from "./verbs/settings.js";
import { openAttention } from "./views/attention.js";
import { searchHelp } from "./views/help.js";
import { openPerson } from "./views/person.js";
import { isErrorId, showError } from "./views/refused.js";

/** group gives commands a heading. A command is [icon, words, run, hint, also]; hint is shown at its right, and also holds extra search terms. */
const group = (name, list) =>
  list.map(([icon, words, run, hint, also]) => ({ group: name, icon, words, run, hint, also })).filter((c) => !(assistant && c.run.instructorOnly));

/** onRequest is group for entries that are only listed once something is typed. */
const onRequest = (name, list) => group(name, list).map((c) => ({ ...c, later: true }));

const pageTerms = { checklist: "setup checklist", machines: "ComfyUI version node packs standby", plan: "budget spent", storage: "free space now full delete files" };
const connectionTerms = { backups: "R2 bucket recovery kit restore", verda: "rent GPU keys", huggingface: "token gated", civitai: "token gated", "model-bucket": "R2 S3 vault", notifications: "email ntfy alerts" };

export const commands = () => [
  ...group("Needs attention", needs(view, now()).filter((n) => n.user).map((n) => [n.icon, `${n.who} ${n.short}`, () => openPerson(n.user)])),
  ...onRequest("Pages", allowedPages().map((p) => [p.icon, p.words, opener(p.key), p.about, pageTerms[p.key]])),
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
    course().ended ? ["retry", "Reopen course", reopenCourse] : ["leave", "End course", endCourse, "Download-only access, then archive"],
  ]),
  ...group("Workshop", [
    ["alert", "Needs attention", openAttention, "", "problems check readiness"],
    ["plus", "Add a GPU", addGpu, "Rent one, or connect your own", "machine Verda renting"],
    ["plus", "Add a template", addTemplate],
    ["plus", "Add a node pack", addPack, "", "of custom nodes"],
    ["play", "Rehearse", rehearse, "", "try it on a GPU rental check test"],
    ["clock", "Plan the course", planCourse, "", "class days timetable"],
    ["plus", "Add people", addPeople],
    ["people", "Assistants", manageAssistants, "", "add an assistant"],
    ["print", "New sign-in cards", allCards],
    ["eye", view.classroom.told ? "Ask before viewing workspaces" : "View workspaces without asking", toldOfLooks,
      view.classroom.told ? "" : "Let the class know before you turn this on", "the class was told that you may look into"],
    ["settings", "Workshop settings", settings],
    ["alert", "Download a diagnostic file", downloadDiagnostics, "For a bug report", "diagnostics problem support logs"],
    ["settings", "Dark theme", () => theme("dark"), "", "colours"],
    ["settings", "Light theme", () => theme("light"), "", "colours"],
  ]),
  ...group("People", view.people.map((p) => ["people", p.title, () => openPerson(p.name), statusOf(view, p, now()).line])),
  ...onRequest("Connections", assistant ? [] : (view.connections ?? []).map((c) =>
    ["link", c.title, () => editConnection(c.name), c.connected || c.override ? "Connected" : "Not connected", `connect ${connectionTerms[c.name] ?? ""}`])),
  ...onRequest("Costs", assistant ? [] : [["gauge", "Budget and GPUs", setBudget, "", "set money spending limit currency exchange rate renting settings price"]]),
];

/** slowCommands are the settings, which have to be loaded. */
export async function slowCommands() {
  const [, { settings: all = [] }] = assistant ? ["", {}] : await get("api/settings");
  return onRequest("Settings", all.map((s) => ["settings", s.title, () => settings(s.key), "", `setting ${s.key}`]));
}

/** typed is what only makes sense with what was typed: an error id that somebody reads out, or a question for Help. */
export const typed = (text) => (isErrorId(text)
  ? group("Error", [["alert", `Look up error ID ${text.trim()}`, () => showError(text)]])
  : group("Help", text.trim() ? [["help", `Search Help for “${text.trim()}”`, () => searchHelp(text)]] : []));
