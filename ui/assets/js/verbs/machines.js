// Machines: add one, take one away, look into one.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { copyable, dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { isNamedParticipant } from "../status.js";
import { view } from "../store.js";
import { clock, day } from "../words.js";
import { act, ask, can, operation } from "./do.js";

const step = (...children) => el("li", el("div.stack", ...children));

const invitations = {
  script: ["Ubuntu virtual machine (Verda, Lambda)", "Paste this as the machine's startup script or user data, or run it there as root"],
  container: ["Container (RunPod, Vast.ai)", "Paste this as the container's start command"],
  command: ["Machine that already has ComfyuME and ComfyUI", "Run this command on the machine"],
};

/** addMachine ends in one text: no address, no port, no order of commands to keep in mind. */
export const addMachine = operation("machines.add", () => {
  const kind = el("select", Object.entries(invitations).map(([value, [words]]) => el("option", { value }, words)));
  const share = el("input", { placeholder: "HOST:/PATH or /workspace" }), price = el("input", { placeholder: "0.70 EUR" });
  const models = el("input", { type: "checkbox", checked: true });
  const blank = el("div.stack",
    el("label", "Shared volume (optional)", share), el("label", "Price per hour (optional)", price),
    el("label.inline", models, "Download all template models"));
  kind.onchange = () => (blank.hidden = kind.value === "command");
  dialog({
    title: gpuMachine.title, yes: "Generate setup script", body: [el("label", "Machine type", kind), blank],
    do: async (box) => {
      const volume = share.value.trim(), mounted = volume.startsWith("/");
      const settings = { share: mounted ? volume : "", "gpu-price": price.value.trim() };
      const wish = { nfs: mounted ? "" : volume, settings, no_models: blank.hidden || !models.checked };
      const made = await ask(wish, "api/invite");
      if (made) box.addEventListener("close", () => showInvitation(made, kind.value, gpuMachine));
      return Boolean(made);
    },
  });
});

const gpuMachine = {
  title: "Connect your own GPU", choose: "Choose a machine with an NVIDIA GPU",
  needs: "It needs the NVIDIA driver and 50 GB of disk space, plus room for the models. No open ports are required.",
};

const paidMachine = {
  title: "Add a machine for paid services", choose: "Choose an Ubuntu or Debian machine that stays on",
  needs: "It needs 30 GB of disk space, but no GPU or open ports. Allow 16 GB of memory for about 10 jobs at once, or 32 GB for 20.",
};

/** Generates the setup script for a CPU machine that only runs jobs that call a paid service. */
export const addPaidMachine = operation("machines.add", async () => {
  const max = 20, people = view.people.filter(isNamedParticipant).length;
  const workers = el("input", { type: "number", min: 1, max, value: Math.min(people || max, max), required: true });
  const [, { notes }] = await get("api/invite/paid");
  dialog({
    title: paidMachine.title, yes: "Generate setup script",
    body: el("div.stack",
      el("p", "Jobs that only call a paid service, such as Kling or Veo, will run on this machine instead of a GPU. It gets no models or node packs."),
      el("p.trouble", { "data-tone": "hold" }, "It receives participants' Comfy.org keys, which can spend their credits. Only use a machine that you control."),
      notes?.map((note) => el("p.trouble", { "data-tone": "hold" }, note)),
      el("label", "Maximum jobs at once", workers),
      el("span.quiet.small", "A new Comfy.org account only runs 5 calls at once. If everyone shares one account, enter no more than 5, or jobs may time out.")),
    do: async (box) => {
      const made = workers.reportValidity() && (await ask({ settings: { "paid-workers": String(workers.valueAsNumber) } }, "api/invite"));
      if (made) box.addEventListener("close", () => showInvitation({ ...made, notes: made.notes?.filter((note) => !notes?.includes(note)) }, "script", paidMachine));
      return Boolean(made);
    },
  });
});

/** @type {(made: API.Invitation, kind: string, machine: typeof gpuMachine) => void} */
function showInvitation(made, kind, { title, choose, needs }) {
  const until = Date.parse(made.expires);
  dialog({
    title, wide: true,
    body: [(made.notes ?? []).map((note) => el("p.trouble", { "data-tone": "hold" }, note)), el("ol.steps",
      step(el("b", choose), el("span.quiet", needs)),
      step(el("b", invitations[kind][1]), copyable(made[kind], "Setup script", toast),
        kind === "command" && el("span.quiet.small", "In a ComfyUI that you start yourself, node packs can expose one participant's files to another."),
        made.key && el("span.quiet.small", `This script works for one machine and expires on ${day(until)} at ${clock(until)}.`)),
      step(el("b", "Follow its progress on the Machines page"),
        el("span.quiet", "If the machine hasn't appeared two minutes after booting, check its log in your provider's console.")))],
  });
}

/** showLog shows what a worker's ComfyUI printed last. */
export async function showLog(w) {
  const log = await ask({ worker: w.id, lines: 400 }, "api/log");
  if (!log) return;
  const text = log.lines.map((l) => `${clock(l.at)} ${l.text}`).join("\n") || "The log is empty.";
  const box = dialog({ title: `ComfyUI log for ${w.name}`, wide: true, body: copyable(text, "Log", toast) });
  const pre = box.querySelector("pre");
  pre.scrollTop = pre.scrollHeight;
}

/** holdGpu keeps one GPU from new jobs, or lets it have them again. */
export const holdGpu = can((w, held) => {
  const [hold, release] = ["pause", "resume"].map((verb) => ({ verb, scope: `worker/${w.id}` }));
  if (held) return act(release, `${w.name} is accepting jobs again.`, hold);
  return act(hold, `New jobs paused on ${w.name}. Running jobs will finish.`, release);
});

const ofWorker = (verb, w) => ({ verb, worker: w.id });

/** sure asks first if a job would have to start again. */
const sure = (verb, words, w, what) => {
  const go = () => act(ofWorker(verb, w), what);
  if (!w.job) return go();
  const effect = w.paid
    ? "The paid job running here will fail, and its owner may still be charged."
    : "The job running on this GPU will be requeued at its original position and will start over.";
  return dialog({ title: `${words} ComfyUI on ${w.name}?`, yes: words, danger: true, do: go, body: el("p", effect) });
};

export const restart = can((w) => sure("restart-worker", "Restart", w, `Restarting ComfyUI on ${w.name}…`));
export const stop = can((w) => sure("stop-worker", "Stop", w, `Stopping ComfyUI on ${w.name}. It won't run jobs until you start it again.`));
export const begin = can((w) => act(ofWorker("start-worker", w), `Starting ComfyUI on ${w.name}…`));
export const free = can((w) => act(ofWorker("free-worker", w), `Freeing memory on ${w.name}. The next job will reload its models.`));
export const release = can((w) => act(ofWorker("release-worker", w), `${w.name} is back in service.`));

/** @type {(w: { id: string, name: string, node: string }) => unknown} Reserves a worker for jobs that only call a paid service. */
export const reserveForPaid = can((w) => dialog({
  title: `Use ${w.name} for paid services only?`, yes: "Use for paid services",
  do: () => act(ofWorker("paid-worker", w), `${w.id} now only runs jobs that call a paid service.`),
  body: el("div.stack",
    el("p", "Jobs that only call a paid service will run here instead of on a GPU. It won't run any other jobs or count as a GPU."),
    el("p", `${w.node} will receive participants' Comfy.org keys, which can spend their credits. Only choose a machine that you control.`)),
}));

/** @type {(w: { id: string }) => unknown} Lets a reserved worker run any job again. */
export const useAsGpu = can((w) => act(ofWorker("gpu-worker", w), `${w.id} is a GPU again, and can run any job.`, ofWorker("paid-worker", w)));

/** drain keeps a whole machine from new jobs, or lets it have them again. */
export const drain = can((n) => {
  const [hold, back] = ["drain", "undrain"].map((verb) => ({ verb, node: n.id }));
  if (n.drained) return act(back, `${n.name} is accepting jobs again.`, hold);
  return act(hold, `New jobs paused on ${n.name}. Running jobs will finish.`, back);
});

/** forget removes an offline machine. If files would be lost with it, their count has to be confirmed. */
export const forget = can((n) => {
  const agreed = el("input", { type: "checkbox" });
  const loss = el("div.stack", { role: "status" });
  let files = 0;
  const counted = get(`api/node/only-copies?node=${encodeURIComponent(n.id)}`).then(([, only]) => {
    files = only.files ?? 0; // If the count failed, the server still refuses to lose any.
    loss.replaceChildren(...(files ? [el("p", only.text), el("label.inline", agreed, `Remove it without ${files === 1 ? "this file" : `these ${files} files`}`)] : []));
  });
  loss.append(el("p.quiet", "Checking for files that are stored only on this machine…"));
  return dialog({
    title: `Remove ${n.name} permanently?`, yes: "Remove", danger: true,
    body: [el("p", `Any data stored only on this machine will be lost${n.voter ? ", and it can no longer take over from another server" : ""}. If it reconnects, it will join as a new machine.`), loss, n.price > 0 && el("p", "Delete it in your provider's console too, or you will keep being charged.")],
    do: async (box) => {
      await counted;
      if (!box.open) return false;
      if (files && !agreed.checked) {
        toast("Tick the box to confirm that these files may be lost.", { bad: true });
        agreed.focus();
        return false;
      }
      return act({ verb: "forget", node: n.id, ...(files && { n: files }) }, `Removed ${n.name}.`);
    },
  });
});

export const allowPack = can((p, f) =>
  dialog({
    title: `Allow scripts from ${p.name} to run in everyone's browser?`, yes: "Allow",
    body: el("p", "The scripts can do anything a participant can do. Only this version is allowed; if the scripts change, you will be asked again."),
    do: () => act({ verb: "allow-pack", pack: p.name, form: f.form }, `Allowed scripts from ${p.name}. They take effect when participants reload ComfyUI.`, { verb: "forbid-pack", pack: p.name }),
  }));

export const forbidPack = can((p) => act({ verb: "forbid-pack", pack: p.name }, `Scripts from ${p.name} will be blocked when participants reload ComfyUI. The pack's nodes will still work.`));
