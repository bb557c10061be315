// The setup checklist. The server decides which steps are done, and why the others are open.
import { el, keep, parts } from "../dom.js";
import { icon } from "../icons.js";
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
import { planDay } from "../verbs/plan.js";
import { afterPrerequisites, prerequisites, setUpBackups, setUpRenting } from "../verbs/prerequisites.js";
import { settings } from "../verbs/settings.js";
import { addStandby } from "../verbs/standby.js";
import { browseCatalogue, offerOfficial } from "../verbs/template-catalogue.js";
import { addTemplateFiles } from "../verbs/templates.js";
import { tryOnGPU } from "../verbs/try-gpu.js";
import { browserZone, zoneLabel } from "../zone.js";
import { fixButtons } from "./fixes.js";
import { revealCard } from "./reveal.js";
import { attemptPanel, drawAttempt, isTrying, playWhenFinished, stopWatching } from "./try-gpu.js";
import { useBrowserZone } from "./zone.js";

/** @typedef {[label: string, press: () => unknown]} Action */
/** @typedef {{ actions: Action[], hint: string, optional?: boolean }} Controls */
/** @typedef {import("../verbs/prerequisites.js").Step} Step */

export const title = "Checklist";

/** @type {(label: string, press: () => unknown, hint: string) => Controls} */
const step = (label, press, hint) => ({ actions: [[label, press]], hint });

/** @type {(name: string, site: string) => Controls} */
const tokenStep = (name, site) =>
  step("Add a token", () => editConnection(name), `Gated models can only be downloaded with a ${site} token.`);

const picker = el("input", {
  type: "file",
  multiple: true,
  hidden: true,
  onchange: () => {
    addTemplateFiles([...picker.files]);
    picker.value = "";
  },
});

/** @returns {Controls} */
function gpuStep() {
  /** @type {Action} */
  const rent = plan?.renting?.connected
    ? [view.head.renting ? "Renting settings" : "Turn on renting", setUpRenting]
    : ["Connect Verda", () => editConnection("verda")];
  return {
    actions: [rent, ["Add a GPU machine", addMachine]],
    hint: "Rent GPUs from Verda automatically, or connect a machine of your own. Check your GPU quota in the Verda console early, because an increase takes about one business day.",
  };
}

/** @returns {Record<string, Controls>} */
function controls() {
  const zone = view.head.time_zone;
  return {
    course: step("Name the course", editCourse, course().title || "The title appears on the sign-in page, cards and desks."),
    zone: step(
      "Set the time zone",
      () => (zone || !browserZone ? settings("time-zone") : useBrowserZone()),
      zone ? `Times are in ${zoneLabel(zone)}.` : `Uses your browser's time zone (${browserZone}).`,
    ),
    people: step("Add people", addPeople, "Paste their names to create a sign-in card for each person."),
    templates: {
      actions: [
        ["Upload a workflow", () => picker.click()],
        ["Browse templates", browseCatalogue],
      ],
      hint: "Add your own workflows, or choose from ComfyUI's catalogue.",
    },
    huggingface: tokenStep("huggingface", "Hugging Face"),
    civitai: tokenStep("civitai", "Civitai"),
    gpu: gpuStep(),
    models: step("View models", () => revealCard("templates", "Models"), "Every template needs its models on the GPU machines."),
    rehearsal: step(
      "Try it on a GPU",
      tryOnGPU,
      `Downloads the models, rehearses each template and plays the result.${view.head.renting ? " You'll see the price before anything is rented." : ""}`,
    ),
    timetable: step(
      "Plan class days",
      afterPrerequisites("timetable", planDay),
      "Warms up the GPUs before class, and releases them afterwards.",
    ),
    backups: step("Set up backups", setUpBackups, "Keeps a copy of everyone's work outside the server."),
    drill: step(
      "Test a restore",
      afterPrerequisites("drill", () => testRestore(opener("connections"))),
      "Checks that your recovery kit can restore a backup.",
    ),
    notifications: {
      ...step(
        "Get notifications",
        () => editConnection("notifications"),
        "Optional. Sends problems and budget warnings to your phone or email.",
      ),
      optional: true,
    },
    standby: view.standbys.length
      ? step("View standby", () => revealCard("machines", "Standby"), view.standbys.map((s) => `${s.name}: ${s.summary}`).join(" "))
      : step("Add a standby", addStandby, "Optional. Run one command on your Mac or a Linux computer."),
  };
}

/** @returns {(Step & Controls)[]} The server's steps, without any that only a newer server knows. */
function steps() {
  const known = controls();
  return view.checklist.filter((s) => s.key in known).map((s) => ({ ...s, ...known[s.key] }));
}

/** @type {(name: string) => HTMLElement} */
const offerNote = (name) =>
  el(
    "div.offer",
    el(
      "p.quiet",
      "No template makes a video from an image yet. LTX-2 has one that needs no download beyond its distilled text-to-video models.",
    ),
    el("div.line", button("Add image to video", { icon: "plus", acts: true, press: () => offerOfficial(name) })),
  );

/** @type {(step: Step & Controls & {failing: boolean}) => HTMLElement} Says why a step is open. */
function explanation({ reason, hint, needs, offer, failing }) {
  const first = reason && prerequisites[needs]?.words;
  return el(
    "div.explanation",
    reason && el("p", { "data-reason": reason.code }, first && !failing ? first : summary(reason)),
    failing
      ? [guidance(reason), el("div.line.wrap", fixButtons(reason))]
      : el("p.quiet", reason?.level === "warn" && reason.code !== "rehearsal-missing" ? reason.advice : hint),
    offer && offerNote(offer),
  );
}

/** @type {(step: Step & Controls & {next: boolean, failing: boolean}) => HTMLElement} */
const row = (s) =>
  el(
    "li",
    { "data-step": s.key, "data-done": s.done },
    el(
      "div.actions",
      s.actions.map(([label, press], i) => button(label, { look: s.next && !i ? "main" : null, acts: true, press: () => press() })),
    ),
    explanation(s),
    s.done ? pill("Done", "go", { icon: "check" }) : s.failing && pill("Needs attention", "bad", { icon: "alert" }),
  );

const stages = Object.entries({ video: "Make your first video", class: "Prepare your class", safety: "Protect everyone's work" }).map(
  ([key, name]) => {
    const state = el("span"),
      list = el("ol.checklist");
    return {
      key,
      state,
      list,
      fold: el("details.checklist-stage", { "data-stage": key, open: true }, el("summary", icon("down"), el("b.grow", name), state), list),
    };
  },
);

const progress = el("span.quiet", { role: "status" });
const page = el(
  "div.page.welcome",
  section(
    "Set up your course",
    stages.map(({ key, fold }) => [fold, key === "video" && attemptPanel]),
    progress,
  ),
  picker,
);

/** @type {(some: (Step & Controls)[]) => string} Counts the required steps, or returns "" if all are done. */
function tally(some) {
  const required = some.filter((s) => !s.optional),
    done = required.filter((s) => s.done).length;
  return done < required.length ? `${done} of ${required.length} done` : "";
}

/** @param {HTMLElement} main */
export function mount(main) {
  main.replaceChildren(page);
  stopWatching();
  draw();
  followPlan(page, () => {
    draw();
    playWhenFinished();
  });
}

export function draw() {
  const all = steps(),
    next = all.find((s) => !s.done && !s.optional && !(s.key === "rehearsal" && isTrying()));
  const words = all.length ? tally(all) || "All done" : "Open the dashboard at the workshop's web address to see the checklist.";
  if (progress.textContent !== words) progress.textContent = words;
  /** @type {(s: Step) => boolean} A failure's fix is shown once, at the first step that it keeps open. */
  const failing = (s) =>
    (s.reason?.level === "fail" || (s.key === "timetable" && s.reason?.level === "warn")) &&
    s === all.find((other) => other.reason?.code === s.reason.code && other.reason.subject?.name === s.reason.subject?.name);
  for (const { key, fold, state, list } of stages) {
    const own = all.filter((s) => s.stage === key),
      done = own.every((s) => s.done || s.key === "standby");
    fold.hidden = !own.length;
    // Only a change opens or collapses a stage, so the instructor can do either herself.
    if (done !== fold.hasAttribute("data-done")) fold.open = !fold.toggleAttribute("data-done", done);
    parts(state, [["tally", tally(own), (count) => (count ? el("span.quiet", count) : pill("Done", "go", { icon: "check" }))]]);
    keep(
      list,
      own.map((s) => ({ ...s, next: s === next, failing: failing(s) })),
      "key",
      row,
    );
  }
  drawAttempt();
}
