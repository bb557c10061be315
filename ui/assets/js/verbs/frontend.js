// Switches the version of ComfyUI's frontend.
import { el } from "../dom.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { ask, operation } from "./do.js";

/** @typedef {API.FrontendVersion} FrontendVersion */

/** Asks before switching. A finding can outlive its cause, and then there is no target. */
export const switchFrontend = operation("settings.set", (/** @type {FrontendVersion | undefined} */ target) => {
  if (!target) return toast("No GPU is asking for a newer frontend.");
  const { version, caution } = target,
    progress = el("p.quiet", { role: "status" });
  return dialog({
    title: `Switch to frontend ${version}?`,
    yes: "Switch",
    body: [
      caution && el("p.trouble", { "data-tone": "hold" }, caution),
      el(
        "p",
        "The frontend is ComfyUI's interface. Nothing changes until this version has been downloaded and verified, and jobs keep running. You can roll back under Machines > Software.",
      ),
      progress,
    ],
    do: async () => {
      progress.textContent = "Downloading and verifying…";
      const saved = await ask({ key: "frontend-version", value: version }, "api/settings");
      progress.textContent = "";
      return saved ? toast(`Switched to frontend ${version}. Participants will get it when they reload ComfyUI.`) : false;
    },
  });
});
