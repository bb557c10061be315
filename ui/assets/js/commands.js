// What Ctrl-K finds: who needs you, everything that can be done, everybody by name.
import { classModes } from "./class-state.js";
import { needs, statusOf } from "./status.js";
import { now, view } from "./store.js";
import { theme } from "./theme.js";
import { cards } from "./verbs/cards.js";
import { demoNow, myComfyUI, pause, resume, said, say, setClass } from "./verbs/class.js";
import { planDailies } from "./verbs/dailies.js";
import { handouts, lesson, push } from "./verbs/handouts.js";
import { addMachine } from "./verbs/machines.js";
import { planDay, rehearse } from "./verbs/plan.js";
import { addPack } from "./verbs/software.js";
import { addPeople, toldOfLooks } from "./verbs/people.js";
import { settings } from "./verbs/settings.js";
import { openPerson } from "./views/person.js";
import { isErrorId, showError } from "./views/refused.js";

/** group gives commands a heading. A command is [icon, words, run, hint]; hint stands at its right. */
const group = (name, list) => list.map(([icon, words, run, hint]) => ({ group: name, icon, words, run, hint }));

export const commands = () => [
  ...group("Needs you", needs(view, now()).filter((n) => n.user).map((n) => [n.icon, `${n.who} ${n.short}`, () => openPerson(n.user)])),
  ...group("Class", [
    ["bolt", "Demo now", demoNow, "Your next job starts at once"],
    ["wall", "My ComfyUI", myComfyUI],
    ["say", "Say something to everybody", () => say()],
    ["send", "Send a workflow to everybody", () => push()],
    view.head.paused ? ["play", "Resume the class", resume, "P"] : ["pause", "Pause the class", pause, "P"],
    ["list", view.classroom.lesson ? `End the lesson “${view.classroom.lesson.name}”` : "Begin a lesson", lesson, "Your runs become steps"],
    ["clock", "Plan the dailies", planDailies, "Starred drafts, rendered by night"],
    ["send", "Workflows that were sent", handouts],
    ["say", "Messages that were sent", said],
  ]),
  ...group("Class mode", Object.entries(classModes).map(([mode, m]) => [m.icon, m.words, () => setClass(mode), m.hint])),
  ...group("Workshop", [
    ["plus", "Add a GPU machine", addMachine],
    ["plus", "Add a pack of custom nodes", addPack],
    ["play", "Rehearse", rehearse],
    ["clock", "Plan a day", planDay],
    ["plus", "Add people", addPeople],
    ["print", "New sign-in cards", () => cards()],
    ["eye", view.classroom.told ? "Ask before you look into workspaces" : "The class was told that you may look", toldOfLooks],
    ["settings", "Workshop settings", settings],
    ["settings", "Dark colours", () => theme("dark")],
    ["settings", "Light colours", () => theme("light")],
  ]),
  ...group("People", view.people.map((p) => ["people", p.title, () => openPerson(p.name), statusOf(view, p, now()).line])),
];

/** typed is what only makes sense with what was typed: an error id that somebody reads out. */
export const typed = (text) => (isErrorId(text) ? group("Error", [["alert", `What is behind ${text.trim()}?`, () => showError(text)]]) : []);
