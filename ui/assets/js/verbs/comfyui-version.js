// Switches ComfyUI's version without a rehearsal.
import { el } from "../dom.js";
import { dialog } from "../parts/dialog.js";
import { order } from "../plan.js";
import { operation } from "./do.js";

const timing = "GPU machines switch when their current jobs finish, or when they next start. Rehearse again before class.";

export const useTestedVersion = operation("comfyui.switch", (/** @type {string} */ version) =>
  dialog({
    title: `Use ComfyUI ${version}?`,
    yes: "Switch",
    body: [
      el("p", "ComfyuME was tested with this version. Templates and workflows that need a newer one won't run."),
      el("p", `${timing} You can undo this under Machines > Software.`),
    ],
    do: () => order({ verb: "comfyui/switch", name: "tested" }),
  }),
);

export const useRejectedVersion = operation("comfyui.switch", (/** @type {string} */ version, /** @type {string[]} */ output = []) =>
  dialog({
    title: `Use ComfyUI ${version} anyway?`,
    yes: "Use anyway",
    danger: true,
    body: [
      el("pre.printed", output.join("\n")),
      el(
        "p",
        "The check stops at its first failure, so there may be others. Jobs could fail, reveal participants' file names to each other, or spend minutes of paid GPU time reloading models.",
      ),
      el("p", `${timing} You can roll back at any time.`),
    ],
    do: () => order({ verb: "comfyui/switch", name: version }),
  }),
);
