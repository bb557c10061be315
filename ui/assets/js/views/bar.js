// The bar that is on every page: what holds for everybody, in words and colour, and the way out of it.
import { classModes, classState } from "../class-state.js";
import { el, parts } from "../dom.js";
import { icon } from "../icons.js";
import { opener } from "../pages.js";
import { button } from "../parts/button.js";
import { menu } from "../parts/menu.js";
import { participants } from "../status.js";
import { now, quietFor, view } from "../store.js";
import { assistant } from "../tab.js";
import { demoNow, myComfyUI, pause, resume, said, say, setClass } from "../verbs/class.js";
import { moveDay } from "../verbs/class-days.js";
import { handouts, lesson, push } from "../verbs/handouts.js";
import { showBilled } from "../verbs/course.js";
import { addGpu } from "../verbs/add-gpu.js";
import { addPeople } from "../verbs/add-people.js";
import { takeOver } from "../verbs/takeover.js";
import { attentionButton, attentionTones } from "./attention.js";
import { classActions, classHours, drawClassHours } from "./class-hours.js";
import { fixes } from "./fixes.js";

const bar = document.getElementById("bar");

const deeds = [
  { icon: "bolt", words: "Demo now", run: demoNow },
  { icon: "say", words: "Announce", run: () => say() },
  { icon: "send", words: "Send workflow", run: () => push() },
];

const modes = () =>
  Object.entries(classModes).map(([mode, m]) => ({ ...m, checked: (view.head.doing || "free") === mode, run: () => setClass(mode) }));

/** The class in progress, which is only known on the Class page. */
let hours = null;

const more = (e) =>
  menu(e.currentTarget, [
    ...(hours ? [...classActions(hours), "-"] : []),
    ...deeds,
    { icon: "wall", words: "My ComfyUI", run: myComfyUI },
    "-",
    { icon: "list", words: view.classroom.lesson ? "End the lesson" : "Start a lesson", hint: "Each workflow you run is shared with everyone as a numbered step.", run: lesson },
    { icon: "send", words: "Sent workflows", hint: "See who has opened each workflow.", acts: false, run: handouts },
    { icon: "say", words: "Sent messages", acts: false, run: said },
    "-",
    "Class mode",
    ...modes(),
  ]);

/** @type {() => [words: string, icon: string, press: () => unknown]} The button that the server chose for the stop. */
function stopButton() {
  const [fix] = fixes(view.head.stopped);
  return fix ? [fix.label, "next", fix.press] : ["View machines", "next", opener("machines")];
}

/** wayOut is the one main button: it ends the state that the bar shows. */
const wayOut = {
  running: () => ["Pause", "pause", pause],
  paused: () => ["Resume", "play", resume],
  class: () => (hours && view.head.doing === "wind-down" ? ["Extend", "clock", () => moveDay(hours.day)] : ["Back to Normal", "close", () => setClass("free")]),
  "no-gpu": () => ["Add a GPU", "plus", addGpu],
  stopped: () => (assistant ? [] : stopButton()),
  setup: () => (assistant ? [] : stopButton()),
  standby: () => ["Pause", "pause", pause],
  billing: () => (assistant ? [] : ["Review costs", "next", showBilled]),
  empty: () => ["Add people", "plus", addPeople],
  ended: () => (assistant ? [] : ["View course", "next", () => (location.hash = "plan")]),
  lost: () => (assistant || view.head.leader ? [] : ["Take over", "next", takeOver]),
  "read-only": () => (assistant || view.head.leader ? [] : ["Take over", "next", takeOver]),
  offline: () => ["Reload", "retry", () => location.reload()],
};

/** deedsOf is what can be done in a state; without a GPU there is nothing to demonstrate. */
const deedsOf = (kind) => (kind === "running" || kind === "paused" ? deeds : deeds.slice(1));

/** The class's hours need the room that the labels take. */
const deed = (d) => button(hours ? "" : d.words, { icon: d.icon, label: hours && d.words, look: "plain", press: d.run });

const classMode = (mode) => {
  const { words } = classModes[mode];
  return el("div.deeds", button(words, { after: "down", label: `Class mode: ${words}`, press: (e) => menu(e.currentTarget, modes()) }));
};

/** Outside Class and Queue, the teaching controls are only in the menu. */
export function drawBar(page) {
  const teaching = page === "class" || page === "queue";
  const listedBelow = page === "class" && participants(view).length > 0;
  const s = classState(view, now(), quietFor());
  const acts = ["running", "paused", "class", "no-gpu", "setup", "stopped", "standby"].includes(s.kind);
  hours = listedBelow && acts ? classHours() : null;
  const [words, name, press] = wayOut[s.kind]?.() ?? [];
  const crowded = hours && s.kind === "stopped"; // Its explanation needs the room, and the buttons are also in the menu.
  const look = s.loud || (teaching && s.kind !== "setup" && !s.isPlanned) ? "main" : null;
  const [takeover] = fixes(view.attention?.find((a) => a.code === "on-standby" || a.code === "server-back") ?? {});
  // On phones two buttons of the top line stand on the bar, so that line takes its colours too.
  for (const e of [bar, document.querySelector("header")]) {
    e.dataset.tone = s.tone;
    e.toggleAttribute("data-loud", Boolean(s.loud));
  }
  parts(bar, [
    ["state", s.words, () => el("h1", s.icon && icon(s.icon), s.words)],
    ["line", [s.line, s.why], ([line, why]) => el("p", { role: "status" }, why && el("b.cut", { title: why }, why), line)],
    ["hours", hours && { ...hours, omit: crowded && !hours.over ? ["Extend", "End class"] : [words] }, drawClassHours],
    ["lesson", view.classroom.lesson && acts && view.classroom.lesson.name, (of) => button(el("span.cut", `Lesson: ${of}`), { icon: "list", look: "plain", "data-lesson": true, title: of, label: `End the lesson ${of}`, press: lesson })],
    ["takeover", takeover?.label, (label) => button(label, { press: takeover.press })],
    ["mode", teaching && s.kind === "running" && (view.head.doing || "free"), classMode],
    ["attention", view.head && !listedBelow && !quietFor() && attentionTones(), attentionButton],
    ["deeds", teaching && acts && !takeover && !crowded && [deedsOf(s.kind), Boolean(hours)], ([list]) => el("div.deeds", list.map(deed))],
    ["more", acts, () => button("", { icon: "more", label: "More class actions", press: more })],
    ["out", words && !(page === "checklist" && ["setup", "empty"].includes(s.kind)) && [words, look, view.head.stopped?.subject, view.head.stopped?.button], () => button(words, { icon: name, press, look, "data-way-out": true })],
  ]);
}
