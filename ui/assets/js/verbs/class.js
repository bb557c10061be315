// What holds for everybody: pause, class mode, demo, messages.
import { classModes } from "../class-state.js";
import { el } from "../dom.js";
import { post } from "../feed.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { participants, pauseOf } from "../status.js";
import { view } from "../store.js";
import { clock, count } from "../words.js";
import { labelWithZone } from "../zone.js";
import { act, ask, can, everybody, operation } from "./do.js";
import { field, formDialog } from "./form.js";

const hold = (why) => ({ verb: "pause", scope: "all", why });
const release = { verb: "resume", scope: "all" };

export const pause = can(() =>
  dialog({
    title: "Pause the class?",
    yes: "Pause",
    body: [
      el("p", "Running jobs will finish. Other jobs stay in the queue until you resume."),
      el("label", "Reason (shown to everyone)", el("input", { placeholder: "For example: lunch until 14:00", autofocus: true, maxlength: 200 })),
    ],
    do: (box) => act(hold(box.querySelector("input").value.trim()), "Class paused. Running jobs will finish.", release),
  }),
);

export const resume = can(() => act(release, "Class resumed.", hold(pauseOf(view, "all")?.why ?? "")));

/** choose are the modes that need a number or a time first. */
const choose = {
  sprint: () =>
    formDialog({
      form: "job-limit", title: "Job limit", create: "Start", saved: announcer("sprint"),
      body: () => field("Jobs per person", "jobs", { type: "number", min: 1, max: 1000, required: true, autofocus: true }),
    }),
  "wind-down": () =>
    formDialog({
      form: "wind-down", title: "Wind down", create: "Start", saved: announcer("wind-down"),
      body: () => [
        field(labelWithZone("Class ends at"), "until", { type: "time", required: true, autofocus: true }),
        el("p", "Only jobs that can finish before class ends will start. Other jobs keep their position in the queue. In the last 10 minutes, running jobs that won't finish in time are stopped and requeued."),
      ],
    }),
};

/** announcer returns a function that confirms a switch from the current mode and offers to undo it. */
function announcer(mode) {
  const was = view.head.doing ?? "free";
  const undo = was in choose ? undefined : () => act({ verb: "class", mode: was }, "Undone.");
  return (words) => toast(words && was === mode ? words : `Switched to ${classModes[mode].words}. ${classModes[mode].hint}`, { undo });
}

async function set(mode) {
  const announce = announcer(mode);
  if (await act({ verb: "class", mode })) announce();
}

export const setClass = can((mode) => (choose[mode] ?? set)(mode));

/** myComfyUI opens the instructor's own in another tab. */
export const myComfyUI = operation("people.link", async () => {
  const pass = await ask({ user: "" }, "api/link");
  if (pass && !open(`${pass.text}&${new URLSearchParams({ next: `/${pass.user}/` })}`, "_blank", "noopener")) toast("Opening your ComfyUI in a new tab…");
});

/** demoNow lets the instructor's next job start at once, and goes where that is queued. */
export const demoNow = operation("people.link", async () => {
  const back = { verb: "class", mode: view.head.doing === "hands-off" ? "hands-off" : "free" };
  if (view.head.doing === "demo" || (await act({ verb: "class", mode: "demo" }, "Demo mode is on. Your jobs start first. If they interrupt someone's job, that person will see why.", back))) myComfyUI();
});

const to = (names) => (names ? "" : el("p", el("b", "To: "), `everyone (${participants(view).length})`));

/** say sends a message to some, or to everybody. In a reply, hand is when the question was asked. */
export const say = can((names, text = "", { hand = 0 } = {}) =>
  dialog({
    title: names ? `Message to ${everybody(names)}` : "Send an announcement",
    yes: "Send",
    body: [
      to(names),
      el("label", "Message", el("textarea", { rows: 3, autofocus: true, maxlength: 300 }, text)),
      hand > 0 && el("label.inline", el("input", { type: "checkbox", checked: true }), "Lower their hand"),
      el("p.quiet.small", "The message appears in Film and ComfyUI immediately and stays for up to 12 hours, or until they dismiss it. Only the last 50 messages are kept."),
    ],
    do: async (box) => {
      const field = box.querySelector("textarea");
      if (!field.value.trim()) return (field.focus(), false);
      if (!(await act({ verb: "say", users: names ?? [], text: field.value.trim() }))) return false;
      const isSameQuestion = view.people.some((p) => p.name === names?.[0] && p.hand === hand);
      const [handError] = isSameQuestion && box.querySelector(":checked") ? await post({ verb: "hand", user: names[0] }) : [];
      box.close(); // Later key presses and errors must reach the page.
      toast(`Sent to ${everybody(names)}.`);
      if (handError) toast(`Couldn't lower their hand. ${handError}`, { bad: true });
      return true;
    },
  }),
);

/** said lists what was said last, and takes it back. */
export const said = () => {
  const row = (s) => {
    const back = el("button.button", { type: "button", "data-acts": true, onclick: () => act({ verb: "unsay", until: s.at }, "Message retracted.").then((ok) => ok && line.remove()) }, "Retract");
    const line = el("li", el("div.grow", el("b", s.text), el("span.sub", `Sent to ${everybody(s.to)} by ${s.actor} at ${clock(s.at)}`)), back);
    return line;
  };
  const list = view.classroom.said;
  dialog({
    title: list.length ? count(list.length, "sent message") : "No messages yet",
    body: list.length ? el("ul.list", list.map(row)) : el("p", "Announcements and messages you send will appear here."),
  });
};
