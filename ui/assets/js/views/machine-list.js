// The Machines page's list: one row for each machine, with its GPUs inside. The server decides every state.
import { machineCost, showHourly } from "../costs.js";
import { el, keep } from "../dom.js";
import { button } from "../parts/button.js";
import { more } from "../parts/card.js";
import { pill } from "../parts/pill.js";
import { jobProgress } from "../parts/progress.js";
import { until } from "../parts/until.js";
import { plan } from "../plan.js";
import { gpuState, pauseOf, short, toneOf } from "../status.js";
import { now, view } from "../store.js";
import * as verbs from "../verbs/machines.js";
import { setPrice } from "../verbs/plan.js";
import { isContainer } from "../verbs/renting.js";
import { releaseRental, replaceMachine, rowName } from "../verbs/replace.js";
import { bytes, clock, joined, since, span, upper } from "../words.js";

export const machineList = el("ul.machines");

/** @type {Record<string, string>} */
const roles = { gateway: "web server", queue: "queue", gpu: "GPU machine", backup: "backups" };

/** @type {(log: string | undefined) => HTMLElement | undefined} */
export const logLines = (log) => (log ? el("details", el("summary", "Last log lines"), el("pre.printed", log)) : undefined);

/** @type {(activity: { state: string }) => boolean} Its last report is out of date, and it can't be controlled. */
const isAbsent = ({ state }) => ["not-responding", "offline", "deleting", "deleted"].includes(state);

/** @type {(machine: API.Machine, rented: API.RentedMachine | undefined) => unknown[]} Says why a rental is kept, or why it was released. */
function rentalReasons({ name, rental, state }, rented) {
  if (!rental.active) return [rented?.released && rented.words];
  if (state === "not-responding" || rental.replaceable || rental.replaced_by) return ["Still being billed"];
  if (plan?.rent_check?.result === "running" && plan.rent_check.machine === rental.name) return ["Will be deleted after the rehearsal"];
  return [
    plan?.renting?.wanted?.find((w) => [name, rental.name].includes(w.name))?.words,
    rented?.keep_until > now() && `Kept until at least ${clock(rented.keep_until)}`,
  ];
}

/** @type {(machine: API.Machine, node: API.Node | undefined) => string} */
function kindOf({ rental, replica }, node) {
  if (node?.standby) return "Standby";
  if (!rental) return replica ? "Serverless replica" : upper((node?.roles ?? ["gpu"]).map((role) => roles[role] ?? role).join(", "));
  const offer = plan?.renting?.offers?.find((o) => o.type === rental.type);
  return joined([offer ? `${offer.gpus} × ${offer.gpu}` : rental.type, rental.spot && "Spot", rental.location]);
}

/** @type {(node: API.Node) => string} */
function describeDisk({ disk, space }) {
  const filling = space?.full_s >= 0 && space.full_s < 7 * 86400 ? `, 90% full in ${span(space.full_s * 1000)}` : "";
  return disk < 0 ? "" : `Disk ${disk}% full${space ? `, ${bytes(space.free)} free` : ""}${filling}`;
}

/** @type {(w: API.Worker) => unknown[]} The figures are rounded, so that the row is seldom redrawn. */
const gpuFacts = (w) => [
  w.vram && `${Math.round(w.vram_free / 1e9)} of ${Math.round(w.vram / 1e9)} GB free`,
  w.load >= 0 && `${Math.round(w.load / 10) * 10}% utilisation`,
  w.heat >= 0 && `${w.heat} °C`,
  w.models?.length && `${w.models.map(short).join(", ")} loaded`,
  w.swaps > 0 && `Model loads in the last hour: ${w.swaps}${w.loading_s ? ` (${w.loading_s} s total)` : ""}`,
];

/**
 * @param {API.Machine} machine
 * @param {API.MachineGPU} gpu
 */
function gpuData(machine, gpu) {
  const w = [...view.workers, ...view.paid_workers].find(({ id }) => id === gpu.id);
  const paid = view.paid_workers.includes(w),
    absent = isAbsent(gpu),
    doing = gpuState(view, w);
  return {
    worker: { id: w.id, name: w.name || w.id, node: w.node, state: w.state, ours: w.ours, job: w.job },
    paid,
    absent,
    doing,
    repeatsMachine: !doing.job && gpu.state === machine.state && (machine.gpus.length === 1 || absent),
    held: Boolean(pauseOf(view, `worker/${w.id}`)),
    facts: joined([paid && "Paid services only", w.device, ...(paid || absent ? [] : gpuFacts(w)), w.comfyui && `ComfyUI ${w.comfyui}`]),
  };
}

/** @param {API.Machine} machine */
function rowData(machine) {
  const { rental, gpus = [] } = machine;
  const node = view.nodes.find((n) => n.id === machine.node),
    rented = plan?.renting?.machines?.find((m) => m.name === rental?.name);
  const price = rented?.price ?? { hour: node?.price, currency: node?.currency };
  return {
    key: machine.node || machine.name,
    machine,
    node: node && { ...node, space: undefined },
    status: joined([
      gpus.length < 2 && machine.detail && upper(machine.detail),
      node?.seen && `Last seen ${since(now() - node.seen)}`,
      node?.waits && upper(node.waits),
      ...(rental ? rentalReasons(machine, rented) : []),
      rental?.replaces && `Replaces ${rowName(rental.replaces)}`,
      rental?.replaced_by && `Replaced by ${rowName(rental.replaced_by)}`,
    ]),
    facts: joined([
      kindOf(machine, node),
      machine.state !== "deleted" && showHourly(price, plan?.costs?.display),
      (node?.price || node?.spent) && `${machineCost(node, plan?.costs)} so far`,
      node && !isAbsent(machine) && describeDisk(node),
      node?.version && `Version ${node.version}`,
    ]),
    failure: rented?.failure,
    log: rented?.log,
    gpus: gpus.map((gpu) => gpuData(machine, gpu)),
  };
}

/** @type {(machine: API.Machine, node?: API.Node) => unknown[]} Releasing a rental also removes it, and ends its bill. */
function machineMenu(machine, node) {
  const { rental } = machine;
  if (rental && !rental.active) return [];
  return [
    node?.drained && { icon: "play", words: "Resume jobs", run: () => verbs.drain(node) },
    node && !node.drained && { icon: "pause", words: "Pause new jobs", hint: "Running jobs will finish.", run: () => verbs.drain(node) },
    node?.roles.includes("gpu") && { icon: "gauge", words: "Set price", run: () => setPrice(node) },
    node && "-",
    rental && {
      icon: "close",
      words: "Release",
      hint: isContainer(machine) ? "Stops this container." : "Deletes the machine and ends its bill.",
      danger: true,
      run: () => releaseRental(machine),
    },
    node && isAbsent(machine) && !rental && { icon: "close", words: "Remove permanently", danger: true, run: () => verbs.forget(node) },
  ];
}

/** @type {(gpu: ReturnType<typeof gpuData>) => unknown[]} */
function gpuMenu({ worker: w, held, paid, absent }) {
  const role = paid
    ? { icon: "gauge", words: "Use as a GPU", run: () => verbs.useAsGpu(w) }
    : { icon: "gauge", words: "Use for paid services only", run: () => verbs.reserveForPaid(w) };
  if (absent) return paid ? [role] : [];
  const started = w.ours && w.state !== "stopped";
  return [
    w.state === "takes no jobs" && { icon: "check", words: "Return to service", run: () => verbs.release(w) },
    { icon: held ? "play" : "pause", words: held ? "Resume jobs" : "Pause new jobs", run: () => verbs.holdGpu(w, held) },
    w.ours && { icon: "list", words: "View log", acts: false, run: () => verbs.showLog(w) },
    started && { icon: "retry", words: "Restart ComfyUI", hint: w.job && "The running job will start over.", run: () => verbs.restart(w) },
    started && { icon: "close", words: "Stop ComfyUI", run: () => verbs.stop(w) },
    w.ours && !started && { icon: "play", words: "Start ComfyUI", run: () => verbs.begin(w) },
    w.state === "idle" && !paid && { icon: "gauge", words: "Free GPU memory", run: () => verbs.free(w) },
    role,
  ];
}

/** @type {(gpu: ReturnType<typeof gpuData>) => HTMLElement} */
function drawGpu(gpu) {
  const { worker, doing } = gpu;
  return el(
    "div.machine-gpu",
    { "data-tone": doing.tone },
    el(
      "div.grow",
      el("div.line.wrap", el("b", worker.name), !gpu.repeatsMachine && el("span", doing.words), doing.until && until(doing.until)),
      doing.job && jobProgress(doing.job, worker.name),
      el("span.sub", gpu.facts),
    ),
    more(worker.name, gpuMenu(gpu)),
  );
}

/** @type {(row: ReturnType<typeof rowData>) => HTMLElement} */
function drawRow({ machine, node, status, facts, failure, log, gpus }) {
  const { name, rental } = machine;
  return el(
    "li",
    { "data-machine": name, "data-state": machine.state, tabindex: -1 },
    el(
      "div.machine-text",
      el("div.line.wrap", el("b", { title: machine.node }, name), pill(machine.label, toneOf(machine))),
      status && el("span.sub", status),
      el("span.sub", facts),
      rental?.active && rental.without_volume && el("span.sub", "It has no shared volume, so it downloads its own models."),
      failure && el("span.sub.tone", { "data-tone": "bad" }, failure),
      log && el("div.sub", logLines(log)),
    ),
    rental?.active &&
      rental.replaceable &&
      button("Replace", { label: `Replace ${name}`, acts: true, press: () => replaceMachine(rental.name) }),
    more(name, machineMenu(machine, node)),
    gpus.map(drawGpu),
  );
}

export const drawMachines = () => keep(machineList, view.machines.map(rowData), "key", drawRow);
