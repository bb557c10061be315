// The setup checklist. The server decides which steps are done, and why the others are open.
import { el, keep, parts } from "../dom.js";
import { icon } from "../icons.js";
import { opener } from "../pages.js";
import { button } from "../parts/button.js";
import { section } from "../parts/card.js";
import { conditionTone, guidance, summary } from "../parts/condition.js";
import { pill } from "../parts/pill.js";
import { followPlan } from "../plan.js";
import { view } from "../store.js";
import { addCourseGpu } from "../verbs/add-gpu.js";
import { addPeople } from "../verbs/add-people.js";
import { testRestore } from "../verbs/backups.js";
import { editConnection } from "../verbs/connections.js";
import { editCourse } from "../verbs/course.js";
import { planCourse } from "../verbs/plan.js";
import { isRehearsalPending, prerequisites, rehearse } from "../verbs/rehearse.js";
import { settings } from "../verbs/settings.js";
import { addStandby } from "../verbs/standby.js";
import { addTemplate, offerOfficial } from "../verbs/template-catalogue.js";
import { count } from "../words.js";
import { browserZone } from "../zone.js";
import { fixButtons } from "./fixes.js";
import { attemptPanel, drawAttempt, isRehearsing, playWhenFinished, stopWatching } from "./rehearsal.js";
import { revealCard } from "./reveal.js";
import { useBrowserZone } from "./zone.js";

/** @typedef {API.ChecklistStep} Step */

export const title = "Checklist";

/** @type {(name: string) => () => unknown} */
const connect = (name) => () => editConnection(name);

/** Once backups are connected, what remains to be done is on their card. */
const setUpBackups = () =>
  view.connections.some((c) => c.name === "backups" && c.connected) ? opener("connections")() : editConnection("backups");
const viewModels = () => revealCard("templates", "Models");
const setZone = () => (browserZone ? useBrowserZone() : settings("time-zone"));

/** @type {Record<string, [title: string, label: string, press: () => unknown, hint: string]>} */
const steps = {
  templates: ["Templates", "Add a template", addTemplate, "A template is a workflow that every participant starts from."],
  huggingface: ["Hugging Face token", "Add token", connect("huggingface"), "Gated models can't be downloaded without one."],
  civitai: ["Civitai token", "Add token", connect("civitai"), "Gated models can't be downloaded without one."],
  gpu: [
    "GPU",
    "Add a GPU",
    addCourseGpu,
    "Rent or connect one. Check your GPU quota at Verda early: an increase takes about a business day.",
  ],
  models: ["Models", "View models", viewModels, "Every template needs its models on the GPU machines."],
  rehearsal: [
    "Rehearsal",
    "Rehearse",
    rehearse,
    "Runs each template and plays your first video. If it needs to rent a GPU, it asks first.",
  ],
  course: ["Course title", "Name the course", editCourse, "Shown on the sign-in page and cards."],
  zone: ["Time zone", "Set the time zone", setZone, `Not set yet. Your browser's is ${browserZone}.`],
  people: ["Participants", "Add people", addPeople, "Paste their names to create a sign-in card for each person."],
  timetable: ["Class days", "Plan the course", planCourse, "GPUs warm up before each class, and rented ones are deleted afterwards."],
  backups: ["Backups", "Set up backups", setUpBackups, "Keeps a copy of everyone's work in a bucket or on another disk."],
  drill: ["Restore test", "Test a restore", () => testRestore(opener("connections")), "Checks that your recovery kit works."],
  notifications: [
    "Notifications",
    "Get notifications",
    connect("notifications"),
    "Sends problems and budget warnings to your phone or email.",
  ],
  standby: ["Standby", "Add a standby", addStandby, "Your Mac or a Linux computer can continue the class if the server is lost."],
};

/** @type {(typeof steps)[string]} Replaces the GPU step while a machine is installing ComfyUI. */
const installing = [
  "GPU",
  "View progress",
  () => revealCard("machines", "Software"),
  "ComfyUI is being installed. You can add a template in the meantime.",
];

/** @type {(key: string) => (typeof steps)[string]} */
const describe = (key) => (key === "gpu" && view.workers.some((w) => w.state === "being set up") ? installing : steps[key]);

const offerStarter = () => offerOfficial((listing) => listing.starter, viewModels);

/** Sketch, the built-in simulator, can't run an official template. */
const hasRealGpu = () => view.workers.some((w) => !w.device?.startsWith("sketch"));

/** @type {(step: Step & { failing: boolean }) => unknown} Says why a step is open. */
function explanation({ key, reason, needs, failing }) {
  const text = (/** @type {string} */ words) => el("p.quiet", { "data-reason": reason.code }, words);
  if (failing) return [text(summary(reason)), guidance(reason)];
  if (needs) return text(prerequisites[needs]);
  return text(reason.level === "todo" || reason.code === "rehearsal-missing" ? describe(key)[3] : `${summary(reason)} ${reason.advice}`);
}

/** @type {(step: Step & { next: boolean, failing: boolean, waiting: boolean, starter: boolean }) => HTMLElement} */
function row(s) {
  const [name, label, press] = describe(s.key);
  const buttons = s.failing ? fixButtons(s.reason) : [];
  if (!s.done && !s.waiting && !buttons.length) buttons.push(button(label, { acts: true, press: () => press() }));
  const notice = s.notice && el("p.tone", { "data-tone": "hold" }, s.notice);
  if (s.starter) buttons.unshift(button("Try a small template", { acts: true, press: offerStarter }));
  if (s.next) buttons[0].dataset.look = "main";
  const offer = s.done && s.offer && el("p.quiet", "Participants can't animate their images or continue a shot yet.");
  if (offer)
    buttons.push(
      button("Add an image-to-video template", { look: "plain", icon: "plus", acts: true, press: () => offerOfficial(() => s.offer) }),
    );
  return el(
    "li",
    { "data-step": s.key, "data-done": s.done, "data-tone": s.failing ? conditionTone(s.reason) : s.done && "go" },
    el("span.tick", s.done ? [icon("check"), el("span.unseen", "Done")] : s.failing && icon("alert")),
    el("div.grow", el("b", name, s.optional && el("span.quiet", " (optional)")), !s.done && explanation(s), offer, notice),
    buttons.length > 0 && el("div.line.wrap", buttons),
  );
}

// The people come first, because the cost and the number of GPUs depend on them.
const stageTitles = { class: "Prepare your class", video: "Make your first video", safety: "Protect everyone's work" };
const stages = Object.entries(stageTitles).map(([key, name]) => {
  const [state, list] = [el("span"), el("ol.checklist")];
  const heading = el("summary", icon("down"), el("b.grow", name), state);
  return { key, state, list, fold: el("details.checklist-stage", { "data-stage": key, name: "stage" }, heading, list) };
});

const progress = el("span.quiet", { role: "status" });
// The verdict's length changes when a check finishes, so it goes below the buttons.
const verdict = el("p.pad.summary-line.quiet");
const folds = stages.map(({ key, fold }) => [fold, key === "video" && attemptPanel]);

/** @type {(some: Step[]) => string} Counts the required steps that are open, or returns "" if all are done. */
function tally(some) {
  const left = some.filter((s) => !s.optional && !s.done).length;
  return left ? `${count(left, "step")} left` : "";
}

/** @type {(stage: [left: string, tone?: string]) => HTMLElement} */
function stageState([left, tone]) {
  if (tone) return pill("Needs attention", tone, { icon: "alert" });
  return left ? el("span.quiet", left) : pill("Done", "go", { icon: "check" });
}

/** @type {(s: Step, all: Step[]) => boolean} A problem's fix is shown once, at the first step that it keeps open. */
const isFailing = (s, all) =>
  !s.done &&
  conditionTone(s.reason) !== "none" &&
  (s.reason.level === "fail" || ["timetable", "standby"].includes(s.key)) &&
  s === all.find(({ reason }) => reason?.code === s.reason.code && reason.subject?.name === s.reason.subject?.name);

/** @param {HTMLElement} main */
export function mount(main) {
  main.replaceChildren(el("div.page.welcome", section("Set up your course", [folds, verdict], progress)));
  stopWatching();
  draw();
  followPlan(progress, () => {
    draw();
    playWhenFinished();
  });
}

/** The stage of the next step. Only a change opens it, so the instructor can look at another. */
let currentStage = "";
let starterOffered = false;

export function draw() {
  const known = view.checklist
    .filter((s) => s.key in steps) // A newer server may have more.
    .map((s) => (s.key === "rehearsal" && isRehearsalPending() ? { ...s, needs: "start" } : s));
  const all = known.map((s) => ({
    ...s,
    failing: isFailing(s, known),
    starter: s.key === "templates" && s.reason?.code === "templates-todo" && hasRealGpu(),
    label: describe(s.key)[1], // A row is only redrawn when its data changes.
    waiting: Boolean(s.needs) || (s.key === "rehearsal" && isRehearsing()),
  }));
  const next = stages.flatMap(({ key }) => all.filter((s) => s.stage === key)).find((s) => !s.done && !s.optional && !s.waiting);
  const words = all.length ? tally(all) || "All done" : "Open the dashboard at the workshop's web address to see the checklist.";
  if (progress.textContent !== words) progress.textContent = words;
  parts(verdict, [["words", view.verdict.words, (text) => el("span", text)]]);
  for (const { key, fold, state, list } of stages) {
    const own = all.filter((s) => s.stage === key).map((s) => ({ ...s, next: s === next }));
    const problem = own.find((s) => s.failing)?.reason;
    const left = own.every((s) => s.optional) ? "Skipped" : tally(own);
    fold.hidden = !own.length;
    fold.toggleAttribute("data-done", !left);
    if (next?.stage !== currentStage) fold.open = key === (next?.stage ?? "safety");
    if (!starterOffered && own.some((s) => s.starter)) fold.open = true; // Someone who is trying out their own GPU has no class yet.
    parts(state, [["state", [left, problem && conditionTone(problem)], stageState]]);
    keep(list, own, "key", row);
  }
  currentStage = next?.stage;
  starterOffered = all.some((s) => s.starter);
  drawAttempt();
}
