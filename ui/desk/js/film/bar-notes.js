// The notes above the prompt: warnings, what a shot continues with, what differs from the saved workflow, and which text the prompt fills.
import { isSeed, keyOf } from "../form/form-model.js";
import { promptWarning, selectControl } from "../form/new-take-fields.js";
import { changesOf } from "../form/take-plan.js";
import { el, icon, parts } from "../parts/dom.js";

/** @typedef {import("./bar-state.js").BarState} BarState */
/** @typedef {import("../form/take-form.js").TakeForm} TakeForm */

/** @type {(form: import("../form/form-model.js").Form) => string} */
export const sourceName = ({ source, isPersonal }) =>
  "template" in source ? (isPersonal ? "the saved workflow" : "the class workflow") : "take" in source ? "the take" : "the failed job";

/** @type {(change: import("../form/take-plan.js").Change, reset: () => void) => HTMLElement} */
const resetButton = ({ label, now, saved }, reset) =>
  el(
    "button.button",
    { type: "button", title: `Reset to ${saved}`, onclick: reset },
    el("b", label),
    el("span.cut", now),
    icon("undo"),
    el("span.quiet", "Reset"),
  );

/** @type {(field: import("../form/form-model.js").Field) => string} A text without a title is known by its first words. */
const textName = ({ label, value }) => (value && /^(Prompt \d+|String [a-z])$/.test(label) ? `${label}: ${value.slice(0, 30)}…` : label);

/** @type {(form: import("../form/form-model.js").Form, plan: import("../form/take-plan.js").Plan) => string} */
function sizeNote({ mode, settings, response: { makes, estimate, no_draft: noDraft } }, { isDraft, wantsDraft }) {
  if (mode === "overnight")
    return `Choose what to change. The prompt and seed stay the same, but another size gives a different ${makes === "image" ? "image" : "video"}.`;
  if (isDraft) return "Render in full finishes a draft with the same framing and motion. Faces and voices may change.";
  if (wantsDraft && noDraft) return estimate?.price ? "Paid workflows can't make drafts, so this makes a finished take." : noDraft;
  const hasSize = settings.some(({ role }) => ["width", "height", "size"].includes(role));
  return !mode && !hasSize && ["image", "video"].includes(makes) ? "This workflow's size can only be changed in ComfyUI." : "";
}

/** @type {(form: import("../form/form-model.js").Form, plan: import("../form/take-plan.js").Plan) => string} */
function seedNote({ response, settings }, { hasTypedSeed }) {
  if (!response.fixed_seed || hasTypedSeed) return "";
  const advice = settings.some(isSeed) ? "enter it under More settings" : "run the workflow in ComfyUI";
  return `This workflow has a fixed seed, but Film gives each take a new one. To keep a seed, ${advice}.`;
}

/**
 * @param {BarState} bar
 * @param {import("../form/estimate.js").Preview["motion"]} motion
 * @returns {string[]} What a shot takes from the video that it continues, and the label of the button that changes that.
 */
function motionNote({ form, plan }, motion) {
  const what = motion?.sound === false ? "motion" : "motion and sound";
  if (form.response.continues_motion && plan.crop && plan.files.get(form.startImage).isVideoFrame)
    return ["The frame is cropped to this shape, so its motion and sound won't continue."];
  if (!plan.motionFrom || !motion) return [];
  if (plan.motionFrom.frameOnly) return ["Starts from the frame only.", `Use its ${what}`];
  const length = Math.abs(motion.seconds - 1) < 0.1 ? "second" : `${motion.seconds.toFixed(1)} seconds`;
  return [`Continues the ${what} of the previous ${length}.`, "Use only the frame"];
}

export class BarNotes {
  node = el("div.bar-notes");
  #promptWarning = el("span.quiet.small", { role: "status" });
  #sizeNote = el("p.quiet");
  #seedNote = el("p.quiet");
  #note = el("p");
  #limit = el("p", { role: "status" });
  #motionText = el("span", { role: "status" });
  #motionButton = el("button.button", { type: "button", onclick: () => this.#toggleMotion() });
  #motion = el("div.motion", this.#motionText, this.#motionButton);
  #changes = el("div.changes");
  #texts = el("div.texts");
  #otherTexts = el("span.cut");
  /** @type {TakeForm | undefined} */
  #controls;
  /** @type {import("../form/new-take-fields.js").Control | undefined} */
  #filled;
  /** @type {BarState} */
  #bar;

  /** @param {TakeForm | undefined} controls */
  showForm(controls) {
    const { form, pickers = [] } = controls ?? {},
      { prompts = [], mode } = form ?? {};
    const fill = (/** @type {string} */ key) => this.#bar.fillText(prompts.find((field) => keyOf(field) === key));
    const options = prompts.map((field) => [keyOf(field), textName(field)]);
    this.#controls = controls;
    this.#filled = prompts.length > 1 ? selectControl("Your prompt replaces", "filled-text", options, fill) : undefined;
    if (this.#filled) this.#filled.input.disabled = Boolean(mode);
    this.#texts.replaceChildren(...(this.#filled ? [this.#filled.node, this.#otherTexts] : []));
    const warnings = pickers.map(({ warning }) => warning);
    const notes = [this.#sizeNote, this.#seedNote, this.#note, this.#limit, this.#motion];
    this.node.replaceChildren(this.#promptWarning, ...warnings, ...notes, this.#changes, this.#texts);
  }

  #toggleMotion() {
    const { form, plan } = this.#bar;
    this.#bar.set({ files: { [form.startImage.slot]: { ...plan.motionFrom, frameOnly: !plan.motionFrom.frameOnly } } });
  }

  /** @param {BarState} bar */
  show(bar) {
    const { form, plan } = bar,
      preview = this.#controls?.preview,
      isOvernight = form?.mode === "overnight",
      limits = (isOvernight ? preview?.overnightWarnings() : preview?.estimate(plan.count).slice(2)) ?? [];
    this.#bar = bar;
    this.#promptWarning.textContent = plan?.promptField?.dynamic && bar.prompt !== plan.promptField.value ? promptWarning(bar.prompt) : "";
    this.#sizeNote.textContent = plan ? sizeNote(form, plan) : "";
    this.#seedNote.textContent = plan ? seedNote(form, plan) : "";
    this.#note.textContent = preview?.note(isOvernight) ?? "";
    this.#limit.replaceChildren(...limits.filter((line) => !line.hidden));
    const [motion = "", action = ""] = plan ? motionNote(bar, preview?.motion) : [];
    this.#motion.hidden = !motion;
    this.#motionButton.hidden = !action;
    if (this.#motionText.textContent !== motion) [this.#motionText.textContent, this.#motionButton.textContent] = [motion, action];
    const changes = form ? changesOf(form, plan, bar.inputs) : [];
    const reset = (/** @type {import("../form/take-plan.js").Change} */ change) => {
      bar.set(change.reset);
      if (document.activeElement === document.body) this.node.parentElement.querySelector(".template").focus();
    };
    parts(this.#changes, [
      ["title", changes.length > 0 && sourceName(form), (/** @type {string} */ name) => el("span", `Differs from ${name}:`)],
      ...changes.map((change, i) => [i, change, () => resetButton(change, () => reset(change))]),
    ]);
    if (!this.#filled) return;
    const others = form.prompts.filter((field) => field !== plan.promptField);
    this.#filled.show(keyOf(plan.promptField));
    this.#otherTexts.title = others.map((field) => `${field.label} stays: ${plan.values.get(field) || "(empty)"}`).join(" · ");
    this.#otherTexts.textContent = this.#otherTexts.title;
  }
}
