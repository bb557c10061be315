// Opening whatever a checklist step still needs. The server names the missing step.
import { opener } from "../pages.js";
import { toast } from "../parts/toast.js";
import { view } from "../store.js";
import { editConnection } from "./connections.js";
import { operation } from "./do.js";
import { enquire, rentingSettings } from "./renting.js";
import { settings } from "./settings.js";

/** @typedef {API.ChecklistStep} Step */

/** @type {(key: string) => Step | undefined} */
export const stepOf = (key) => view.checklist.find((step) => step.key === key);

/** Opens Verda's connection form or, once that works, the renting settings. */
export const setUpRenting = operation("forms.renting.save", async () => {
  const plan = await enquire("");
  const broken = view.connections.some((c) => c.name === "verda" && !c.override && (c.failure || c.problem));
  return plan && (plan.renting.connected && !broken ? rentingSettings() : editConnection("verda"));
});

/** Once backups are connected, what remains to be done is on their card. */
export const setUpBackups = () =>
  view.connections.some((c) => c.name === "backups" && c.connected) ? opener("connections")() : editConnection("backups");

/** @type {Record<string, { words: string, open: () => unknown }>} */
export const prerequisites = {
  templates: { words: "Add a template first.", open: opener("templates") },
  huggingface: { words: "Add a working Hugging Face token first.", open: () => editConnection("huggingface") },
  civitai: { words: "Add a working Civitai token first.", open: () => editConnection("civitai") },
  gpu: { words: "Set up renting or add a GPU machine first.", open: setUpRenting },
  zone: { words: "Set the time zone first.", open: () => settings("time-zone") },
  backups: { words: "Set up backups first.", open: setUpBackups },
};

/** @type {(key: string, action: () => unknown) => () => unknown} Wraps a step's action, so that it opens any missing prerequisite instead. */
export const afterPrerequisites = (key, action) => () => {
  const missing = prerequisites[stepOf(key)?.needs];
  if (!missing) return action();
  toast(missing.words);
  return missing.open();
};
