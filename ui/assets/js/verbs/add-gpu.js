// Add a machine: rent a GPU, after any setup that renting still needs, or connect a machine of the instructor's own.
import { chooser } from "../parts/dialog.js";
import { view } from "../store.js";
import { editConnection } from "./connections.js";
import { operation } from "./do.js";
import { addMachine, addPaidMachine } from "./machines.js";
import { enquire, rentForCourse, rentingSettings, rentMachine } from "./renting.js";

/** @param {() => unknown} turnOn */
async function rent(turnOn) {
  const renting = (await enquire(""))?.renting;
  if (!renting) return;
  const broken = view.connections.some((c) => c.name === "verda" && !c.override && (c.failure || c.problem));
  const next = renting.on && !renting.deployment ? rentMachine : turnOn;
  await (renting.connected && !broken ? next() : editConnection("verda", next));
}

/** @type {(turnOn: () => unknown) => void} */
const choose = (turnOn) =>
  chooser("Add a machine", [
    {
      words: "Rent from Verda",
      hint: view.head.renting
        ? "Renting is on, so classes get their GPUs automatically. To add one now, see the prices first."
        : "Enter your days and a budget. GPUs are then rented when they're needed, and deleted afterwards.",
      run: () => rent(turnOn),
    },
    { words: "Connect your own", hint: "Run a setup script on a GPU machine that you own, or rent elsewhere.", run: addMachine },
    { words: "For paid services", hint: "Run Kling, Veo and similar jobs on a machine without a GPU.", run: addPaidMachine },
  ]);

export const addGpu = operation("machines.add", () => choose(rentingSettings));

/** The checklist's way, in which renting also needs the class days. */
export const addCourseGpu = operation("machines.add", () => choose(rentForCourse));
