// The banner's button for each reason why no job can start.
import { view } from "../store.js";
import { addMachine, begin, drain, holdGpu, release, showLog } from "../verbs/machines.js";
import { setBudget } from "../verbs/plan.js";
import { rentMachine } from "../verbs/renting.js";
import { showStorage } from "../verbs/storage.js";
import { revealCard, revealMachine } from "./reveal.js";

/** @typedef {[words: string, icon: string, press: () => unknown]} Fix */

/** @type {() => Fix} The fix for the view's current stop (status.Stop in cluster/status). */
export function stopButton() {
  const stop = view.head.stopped;
  const machine = view.nodes.find((n) => n.name === stop.node), gpu = view.workers.find((w) => w.id === stop.worker);
  /** @type {Fix} */
  const viewMachine = ["View machine", "next", () => (machine ? revealMachine(machine.id) : revealCard("machines", "All machines"))];
  switch (stop.cause) {
    case "disk-full":
      return ["Free up space", "next", showStorage];
    case "budget-spent":
      return ["Raise budget", "plus", () => setBudget()];
    case "cannot-rent":
      return ["View rented GPUs", "next", () => revealCard("machines", "Rented GPUs")];
    case "class-ended":
    case "gpus-paused":
      if (machine?.drained) return ["Resume jobs", "play", () => drain(machine)];
      if (gpu) return ["Resume jobs", "play", () => holdGpu(gpu, true)];
      return view.head.renting ? ["Rent a GPU", "plus", () => rentMachine()] : ["View timetable", "next", () => revealCard("plan", "Timetable")];
    case "out-of-service":
      return gpu ? ["Return to service", "play", () => release(gpu)] : viewMachine;
    case "gpu-failed":
      if (gpu?.ours && gpu.state === "stopped") return ["Start ComfyUI", "play", () => begin(gpu)];
      return gpu?.ours && gpu.state !== "being set up" ? ["View log", "next", () => showLog(gpu)] : viewMachine;
    case "gpus-offline":
      return ["Add a GPU machine", "plus", () => addMachine()];
    default:
      return viewMachine;
  }
}
