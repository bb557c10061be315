// Machines: add one, take one away, look into one, and what to do when one is lost.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { copyable, dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { view } from "../store.js";
import { clock, day, list } from "../words.js";
import { act, ask, can } from "./do.js";

const step = (...children) => el("li", el("div.stack", ...children));

const invitations = {
  script: ["A virtual machine with Ubuntu (Verda, Lambda)", "Paste this as its startup script, or user data"],
  container: ["A container (RunPod, Vast.ai)", "Paste this as its start command"],
  command: ["A machine that has the agent and a running ComfyUI", "Run this there"],
};

/** addMachine ends in one text: no address, no port, no order of commands to keep in mind. */
export const addMachine = can(() => {
  const kind = el("select", Object.entries(invitations).map(([value, [words]]) => el("option", { value }, words)));
  const share = el("input", { placeholder: "HOST:/PATH, or /workspace" }), price = el("input", { placeholder: "0.70 EUR" });
  const models = el("input", { type: "checkbox", checked: true });
  const blank = el("div.stack",
    el("label", "Shared volume, if you have one", share), el("label", "Price per hour, if you know it", price),
    el("label.inline", models, "Fetch the models of all templates"));
  kind.onchange = () => (blank.hidden = kind.value === "command");
  dialog({
    title: "Add a GPU machine", yes: "Make the text", body: [el("label", "What is it?", kind), blank],
    do: async (box) => {
      const volume = share.value.trim(), mounted = volume.startsWith("/");
      const settings = { share: mounted ? volume : "", "gpu-price": price.value.trim().toUpperCase() };
      const wish = { nfs: mounted ? "" : volume, settings, no_models: blank.hidden || !models.checked };
      const made = await ask(wish, "api/invite");
      if (made) box.addEventListener("close", () => showInvitation(made, kind.value));
      return Boolean(made);
    },
  });
});

function showInvitation(made, kind) {
  const until = Date.parse(made.expires);
  dialog({
    title: "Add a GPU machine", wide: true,
    body: [(made.notes ?? []).map((note) => el("p.trouble", { "data-tone": "hold" }, note)), el("ol.steps",
      step(el("b", "Rent a machine with a GPU"),
        el("span.quiet", "With the NVIDIA driver, and 50 GB of disk beside the models. It needs no open port.")),
      step(el("b", invitations[kind][1]), copyable(made[kind], "Text to paste", toast),
        made.key && el("span.quiet.small", `It is good for one machine, until ${day(until)}, ${clock(until)}.`)),
      step(el("b", "Watch it under Machines"),
        el("span.quiet", "If it is not there two minutes after it has booted, read its log at the provider.")))],
  });
}

/** recover tells somebody under pressure what is safe, what goes on, and the next step. */
export async function recover() {
  const { lost = [], node, readonly } = view.head;
  const [why, plan] = await get("api/takeover");
  const problem = view.attention.find((a) => a.what === readonly);
  const wait = `Is ${list(lost) || "the machine that leads"} switched on, and does it have a network? This page goes on by itself as soon as it answers.`;
  const steps = [wait, plan.allowed ? `If it won't come back: let ${node} take over. ${plan.text}` : why || plan.text || problem?.cure];
  dialog({
    title: lost.length ? `No answer from ${list(lost)}` : "No machine can lead", no: "Not yet",
    yes: plan.allowed ? `Let ${node} take over` : null, danger: true,
    body: [
      el("p", el("b", "Safe: "), "all files and the whole queue, as far as they had reached this machine."),
      el("p", el("b", "Now: "), "running jobs go on. Nothing new can be queued or changed."),
      el("ol.steps", steps.filter(Boolean).map((s) => step(s))),
    ],
    do: async () => {
      const answer = await ask({}, "api/takeover");
      if (answer) toast(`${node} takes over. It takes some seconds.`);
      return Boolean(answer);
    },
  });
}

/** showLog shows what a worker's ComfyUI printed last. */
export async function showLog(w) {
  const log = await ask({ worker: w.id, lines: 400 }, "api/log");
  if (!log) return;
  const text = log.lines.map((l) => `${clock(l.at)} ${l.text}`).join("\n") || "Nothing yet.";
  const box = dialog({ title: `What ComfyUI on ${w.name} printed`, wide: true, body: copyable(text, "Log", toast) });
  const pre = box.querySelector("pre");
  pre.scrollTop = pre.scrollHeight;
}

/** holdGpu keeps one GPU from new jobs, or lets it have them again. */
export const holdGpu = can((w, held) => {
  const [hold, release] = ["pause", "resume"].map((verb) => ({ verb, scope: `worker/${w.id}` }));
  if (held) return act(release, `${w.name} gets jobs again.`, hold);
  return act(hold, `${w.name} gets no new jobs. What runs goes on.`, release);
});

const ofWorker = (verb, w) => ({ verb, worker: w.id });

/** sure asks first if a job would have to start again. */
const sure = (verb, words, w, what) => {
  const go = () => act(ofWorker(verb, w), what);
  if (!w.job) return go();
  return dialog({ title: `${words} ComfyUI on ${w.name}?`, yes: words, danger: true, do: go, body: el("p", "A job runs there. It goes back to its place in the queue and starts again.") });
};

export const restart = can((w) => sure("restart-worker", "Restart", w, `ComfyUI on ${w.name} restarts.`));
export const stop = can((w) => sure("stop-worker", "Stop", w, `ComfyUI on ${w.name} is stopped. It takes no jobs until you start it.`));
export const begin = can((w) => act(ofWorker("start-worker", w), `ComfyUI on ${w.name} starts.`));
export const free = can((w) => act(ofWorker("free-worker", w), `The memory of ${w.name} is free. Its next job loads its models again.`));
export const release = can((w) => act(ofWorker("release-worker", w), `${w.name} takes jobs again.`));

/** drain keeps a whole machine from new jobs, or lets it have them again. */
export const drain = can((n) => {
  const [hold, back] = ["drain", "undrain"].map((verb) => ({ verb, node: n.id }));
  if (n.drained) return act(back, `${n.name} gets jobs again.`, hold);
  return act(hold, `${n.name} gets no new jobs. What runs goes on.`, back);
});

export const forget = can((n) =>
  dialog({
    title: `Remove ${n.name} for good?`, yes: "Remove", danger: true, do: () => act({ verb: "forget", node: n.id }, `${n.name} is removed.`),
    body: [el("p", `Whatever is only on its disk is lost${n.voter ? ", and it loses its vote" : ""}. If it comes back, it joins as a new machine.`), n.price > 0 && el("p", "Delete it at your provider too, or it goes on costing money.")],
  }));

export const allowPack = can((p, f) =>
  dialog({
    title: `Let scripts of ${p.name} into everybody's pages?`, yes: "Allow",
    body: el("p", "They may do there whatever the participant may. They stay as they are now: if a machine changes them, that waits for you again."),
    do: () => act({ verb: "allow-pack", pack: p.name, form: f.form }, `Pages get ${p.name} when they are loaded again.`, { verb: "forbid-pack", pack: p.name }),
  }));

export const forbidPack = can((p) => act({ verb: "forbid-pack", pack: p.name }, `Pages do without ${p.name} when they are loaded again. Its nodes go on working.`));
