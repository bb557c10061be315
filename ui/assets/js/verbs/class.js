// What holds for everybody: pause, class mode, demo, messages.
import { classModes } from "../class-state.js";
import { el } from "../dom.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { pauseOf } from "../status.js";
import { now, view } from "../store.js";
import { clock, count } from "../words.js";
import { labelWithZone, nextTime } from "../zone.js";
import { act, ask, can, everybody } from "./do.js";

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
    dialog({
      title: "Job limit", yes: "Start",
      body: el("label", "Jobs per person", el("input", { type: "number", value: 3, min: 1, max: 1000, autofocus: true })),
      do: (box) => set("sprint", { n: Math.max(1, Number(box.querySelector("input").value)) }),
    }),
  "wind-down": () =>
    dialog({
      title: "Wind down", yes: "Start",
      body: [
        el("label", labelWithZone("Class ends at"), el("input", { type: "time", value: clock(now() + 30 * 60_000), autofocus: true })),
        el("p", "Only jobs that can finish before class ends will start. Other jobs keep their position in the queue. In the last 10 minutes, running jobs that won't finish in time are stopped and requeued."),
      ],
      do: (box) => {
        const { value } = box.querySelector("input");
        return value ? set("wind-down", { until: nextTime(value, now()) }) : false;
      },
    }),
};

function set(mode, more = {}) {
  const was = view.head.doing ?? "free";
  const back = was in choose ? undefined : { verb: "class", mode: was };
  act({ verb: "class", mode, ...more }, `Switched to ${classModes[mode].words}. ${classModes[mode].hint}`, back);
}

export const setClass = can((mode) => (choose[mode] ?? set)(mode));

/** myComfyUI opens the instructor's own in another tab. */
export const myComfyUI = can(async () => {
  const pass = await ask({ user: "" }, "api/link");
  if (pass && !open(pass.text, "_blank", "noopener")) toast("Opening your ComfyUI in a new tab…");
});

/** demoNow lets the instructor's next job start at once, and goes where that is queued. */
export const demoNow = can(async () => {
  const back = { verb: "class", mode: view.head.doing === "hands-off" ? "hands-off" : "free" };
  if (view.head.doing === "demo" || (await act({ verb: "class", mode: "demo" }, "Demo mode is on. Your jobs start first. If they interrupt someone's job, that person will see why.", back))) myComfyUI();
});

const to = (names) => (names ? "" : el("p", el("b", "To: "), `everyone (${view.people.length})`));

/** say sends a message to some, or to everybody. */
export const say = can((names, text = "") =>
  dialog({
    title: names ? `Message to ${everybody(names)}` : "Send an announcement",
    yes: "Send",
    body: [
      to(names),
      el("label", "Message", el("textarea", { rows: 3, autofocus: true, maxlength: 300 }, text)),
      el("p.quiet.small", "The message appears in each recipient's ComfyUI immediately and stays for up to 12 hours, or until they dismiss it."),
    ],
    do: (box) => {
      const field = box.querySelector("textarea");
      if (!field.value.trim()) return (field.focus(), false);
      return act({ verb: "say", users: names ?? [], text: field.value.trim() }, `Sent to ${everybody(names)}.`);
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
