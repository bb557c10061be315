// Workflows for the class: sent, seen who opened them, taken back; and lessons, which write themselves down.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { now, view } from "../store.js";
import { clock, count, since } from "../words.js";
import { act, ask, call, can, everybody } from "./do.js";

const maxShown = 30;

/** flows are the workflows that can be sent: the instructor's own, the newest first, and the workshop's templates. */
async function flows() {
  const [why, list] = await get("api/workflows");
  if (why) toast(why, { bad: true });
  return why ? [] : list;
}

const from = (f) => (f.modified ? `Yours, changed ${since(now() - f.modified)}` : "Workshop template");

const choice = (f, i) =>
  el("label.choice", el("input", { type: "radio", name: "flow", value: f.path, "data-name": f.name, checked: i === 0 }), f.name, el("small", from(f)));

/** fromFile is a workflow that ComfyUI saved, chosen on this computer. */
async function fromFile(file) {
  try {
    const workflow = JSON.parse(await file.text());
    if (workflow?.nodes) return workflow;
  } catch {
    // said below
  }
  toast(`${file.name} is not a workflow that ComfyUI saved. Use Export in its menu.`, { bad: true });
  return null;
}

/** push gives a workflow to some, or to everybody. */
export const push = can(async (names) => {
  const all = await flows();
  const file = el("input", { type: "file", accept: ".json,application/json", "aria-label": "Workflow from a file" });
  const note = el("input", { placeholder: "Change only the prompt", maxlength: 300 });
  const own = all.length ? all.slice(0, maxShown).map(choice) : el("p", "Your own ComfyUI has no saved workflow yet. Choose a file.");
  const flow = el("div.stack", { role: "radiogroup", "aria-label": "Workflow" }, own);
  file.addEventListener("change", () => flow.querySelectorAll("input").forEach((r) => (r.checked = false)));
  flow.addEventListener("change", () => (file.value = ""));
  dialog({
    title: `Send a workflow to ${everybody(names)}`, yes: "Send",
    body: [flow, el("label", "Or from a file", file), el("label", "Note (may be empty)", note),
      el("p.quiet.small", "It appears among their workflows at once, with the pictures that it loads. Nothing of theirs is replaced.")],
    do: async () => {
      const chosen = flow.querySelector(":checked");
      const handout = { note: note.value.trim(), users: names ?? [] };
      if (file.files[0]) Object.assign(handout, { name: file.files[0].name.replace(/\.json$/, ""), workflow: await fromFile(file.files[0]) });
      else if (chosen) Object.assign(handout, { name: chosen.dataset.name, from: chosen.value });
      if (!handout.workflow && !handout.from) return;
      const answer = await ask(handout, "api/handout");
      if (!answer) return;
      const lacks = answer.missing?.length ? ` These files of it were not found: ${answer.missing.join(", ")}.` : "";
      const misplaced = answer.problems?.length ? ` It opens with values in the wrong fields: ${answer.problems[0]}. Correct that node's fields and hand it out again.` : "";
      toast(`“${handout.name}” sent to ${everybody(names)}.${lacks}${misplaced}`, { undo: () => recall(answer.number, handout.name), bad: Boolean(lacks || misplaced) });
    },
  });
});

const recall = (number, name) => act({ verb: "recall", n: number }, `“${name}” is taken back. Copies that people saved stay theirs.`);

/** handouts lists what was sent, who opened it and who did not. */
export const handouts = () => {
  const row = (h) => {
    const opened = new Set(h.opened);
    const to = h.to.length ? h.to : view.people.map((p) => p.name);
    const not = to.filter((name) => !opened.has(name));
    const who = not.length && opened.size ? `Not yet: ${not.slice(0, 8).map(call).join(", ")}${not.length > 8 ? ` and ${not.length - 8} more` : ""}` : "";
    const back = button("Take back", { label: `Take back: ${h.name}`, acts: true, press: () => recall(h.number, h.name).then((ok) => ok && line.remove()) });
    const line = el("li", el("div.grow", el("b", h.step ? `${h.lesson}, step ${h.step}` : h.name),
      el("span.sub", `${clock(h.at)} to ${everybody(h.to)}. Opened by ${opened.size} of ${to.length}. ${who}`), h.note && el("span.sub", `“${h.note}”`)), back);
    return line;
  };
  const list = view.classroom.handouts;
  dialog({
    title: list.length ? `${count(list.length, "workflow")} sent` : "Nothing sent yet", wide: list.length > 0,
    body: list.length ? el("ul.list", list.map(row)) : el("p", "Workflows that you send to people stand here, with who opened them."),
    also: [button("Send a workflow", { icon: "send", acts: true, press: () => push() })],
  });
};

/** lesson lets the class write itself down: each run of the instructor's is the next step for everybody. */
export const lesson = can(() => {
  if (view.classroom.lesson) {
    const { name, steps } = view.classroom.lesson;
    return act({ verb: "lesson", text: "" }, `The lesson “${name}” is over. Its ${count(steps, "step")} stay with everybody.`);
  }
  return dialog({
    title: "Begin a lesson", yes: "Begin",
    body: [
      el("label", "What is it called?", el("input", { autofocus: true, maxlength: 60, placeholder: "Light and shadow" })),
      el("p", "Until you end it, each workflow that you run in your own ComfyUI becomes a numbered step in everybody's list. Who comes late opens them one after the other."),
    ],
    do: (box) => {
      const name = box.querySelector("input").value.trim();
      return name ? act({ verb: "lesson", text: name }, `The lesson “${name}” writes itself down now.`) : false;
    },
  });
});
