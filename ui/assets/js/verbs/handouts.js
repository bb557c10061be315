// Workflows for the class: sent, seen who opened them, taken back; and lessons, which write themselves down.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { participants, workflowTitle } from "../status.js";
import { now, view } from "../store.js";
import { assistant } from "../tab.js";
import { clock, count, since } from "../words.js";
import { act, ask, call, can, everybody } from "./do.js";

const keysNotice = "Recognised API keys are removed. Input files are sent unchanged, so a take that was made with a key still contains it.";

/** flows are the workflows that can be sent: the instructor's own, the newest first, and the workshop's templates. */
async function flows() {
  const [why, list] = await get("api/workflows");
  if (why) toast(why, { bad: true });
  return why ? [] : list;
}

const from = (f) => (!f.template ? `Your workflow, edited ${since(now() - f.modified)}` : "Workshop template");

const choice = (f, i) =>
  el("label.choice", el("input", { type: "radio", name: "flow", value: f.path, "data-name": f.name, checked: i === 0 }), f.template ? workflowTitle(view, f.name) : f.name, el("small", from(f)));

/**
 * Reads a file as base64. The server decodes it, because File.text() only reads UTF-8.
 * @param {File} file
 * @returns {Promise<string>} empty, after a message, if the file is empty or unreadable
 */
function fromFile(file) {
  return new Promise((resolve) => {
    const reader = new FileReader();
    reader.addEventListener("loadend", () => {
      const content = String(reader.result ?? "").split(";base64,")[1] ?? "";
      if (!content) toast(`${file.name} is empty or couldn't be read. Export the workflow from ComfyUI again.`, { bad: true });
      resolve(content);
    });
    reader.readAsDataURL(file);
  });
}

/** push gives a workflow to some, or to everybody. */
export const push = can(async (names) => {
  const all = await flows();
  const file = el("input", { type: "file", accept: ".json,application/json", "aria-label": "Workflow from a file" });
  const note = el("input", { placeholder: "For example: try changing only the prompt", maxlength: 300 });
  const own = all.length ? all.map(choice) : el("p", `${assistant ? "The instructor hasn't saved any workflows" : "You haven't saved any workflows in your ComfyUI"} yet. Choose a file instead.`);
  const flow = el("div.stack", { role: "radiogroup", "aria-label": "Workflow" }, own);
  file.addEventListener("change", () => flow.querySelectorAll("input").forEach((r) => (r.checked = false)));
  flow.addEventListener("change", () => (file.value = ""));
  dialog({
    title: `Send a workflow to ${everybody(names)}`, yes: "Send",
    body: [flow, el("label", "Or choose a file", file), el("label", "Note (optional)", note),
      el("p.quiet.small", "The workflow and its input files appear in each recipient's ComfyUI immediately. Their existing work won't be overwritten."),
      el("p.quiet.small", keysNotice)],
    do: async (box) => {
      const chosen = flow.querySelector(":checked");
      const handout = { note: note.value.trim(), users: names ?? [] };
      if (file.files[0]) Object.assign(handout, { name: file.files[0].name.replace(/\.json$/i, ""), file: await fromFile(file.files[0]) });
      else if (chosen) Object.assign(handout, { name: chosen.dataset.name, from: chosen.value });
      else toast("Choose a workflow or a file to send.", { bad: true });
      if (!handout.file && !handout.from) return false;
      const answer = await ask(handout, "api/handout");
      if (!answer) return false;
      box.close(); // A warning would otherwise be shown inside the dialog, and close with it.
      const lacks = answer.missing?.length ? ` These input files couldn't be found and weren't sent: ${answer.missing.join(", ")}.` : "";
      const misplaced = answer.problems?.length ? ` The workflow will open with values in the wrong fields: ${answer.problems[0]}. Correct that node's fields and send it again.` : "";
      const unshared = answer.private_models ? ` Participants can't run it until you select Share with everyone for these personal models: ${answer.private_models.join(", ")}.` : "";
      const keys = answer.keys_removed ? " API keys were removed, so participants need their own to run it." : "";
      return toast(`“${workflowTitle(view, handout.name)}” sent to ${everybody(names)}.${keys}${lacks}${misplaced}${unshared}`, { undo: () => recall(answer.number, handout.name), bad: Boolean(lacks || misplaced || unshared) });
    },
  });
});

const recall = (number, name) => act({ verb: "recall", n: number }, `“${workflowTitle(view, name)}” retracted. Participants keep any copies they saved.`);

/** handouts lists what was sent, who opened it and who did not. */
export const handouts = () => {
  const row = (h) => {
    const opened = new Set(h.opened);
    const to = h.to.length ? h.to : participants(view).map((p) => p.name);
    const not = to.filter((name) => !opened.has(name));
    const who = not.length && not.length < to.length ? `Not opened by ${not.slice(0, 8).map(call).join(", ")}${not.length > 8 ? ` and ${not.length - 8} more` : ""}` : "";
    const back = button("Retract", { label: `Retract ${workflowTitle(view, h.name)}`, acts: true, press: () => recall(h.number, h.name).then((ok) => ok && line.remove()) });
    const line = el("li", el("div.grow", el("b", h.step ? `${h.lesson}, step ${h.step}` : workflowTitle(view, h.name)),
      el("span.sub", `Sent to ${everybody(h.to)} at ${clock(h.at)}. Opened by ${to.length - not.length} of ${to.length}. ${who}`), h.note && el("span.sub", `“${h.note}”`)), back);
    return line;
  };
  const list = view.classroom.handouts;
  dialog({
    title: list.length ? `${count(list.length, "workflow")} sent` : "No workflows sent yet", wide: list.length > 0,
    body: list.length ? el("ul.list", list.map(row)) : el("p", "Workflows you send will appear here, along with who has opened them."),
    also: [button("Send a workflow", { icon: "send", acts: true, press: () => push() })],
  });
};

/** lesson lets the class write itself down: each run of the instructor's is the next step for everybody. */
export const lesson = can(() => {
  if (view.classroom.lesson) {
    const { name, steps } = view.classroom.lesson;
    return dialog({
      title: `End the lesson “${name}”?`, yes: "End lesson",
      body: el("p", `A lesson can't be resumed.${steps ? ` Participants keep its ${count(steps, "step")}.` : ""}`),
      do: () => act({ verb: "lesson", text: "" }, `Lesson “${name}” ended.`),
    });
  }
  return dialog({
    title: "Start a lesson", yes: "Start",
    body: [
      el("label", "Lesson name", el("input", { autofocus: true, maxlength: 60, placeholder: "For example: Light and shadow" })),
      el("p", "Until you end the lesson, each workflow you run in your ComfyUI is shared with everyone as a numbered step. Changing only the seed doesn't add a step. Latecomers can catch up by opening the steps in order."),
      el("p.quiet.small", keysNotice),
    ],
    do: (box) => {
      const name = box.querySelector("input").value.trim();
      return name ? act({ verb: "lesson", text: name }, `Lesson “${name}” started. Each workflow you run will be shared as a step.`) : false;
    },
  });
});
