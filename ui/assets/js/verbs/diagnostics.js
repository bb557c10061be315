// The diagnostic file for a bug report. It changes nothing, so it also works while the page is read-only.
import { el } from "../dom.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { at, headers, sentence } from "../tab.js";
import { markFor } from "./do.js";

/**
 * A link cannot send this tab's sign-in, so the file is fetched first.
 * @returns {Promise<string>} why it failed, or ""
 */
async function download() {
  try {
    const response = await fetch(at("api/diagnostics"), { headers: headers(), cache: "no-store" });
    if (!response.ok) return sentence(response, await response.json().catch(() => ({})));
    const href = URL.createObjectURL(await response.blob());
    el("a", { href, download: "comfyume-diagnostics.json" }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
    return "";
  } catch {
    return "The server didn't respond. Try again.";
  }
}

/** @type {() => void} Says what the file holds, and downloads it. */
export const downloadDiagnostics = Object.assign(() => {
  const progress = el("p.quiet", { role: "status" }, "It's a text file of up to 16 MB. Nothing is sent automatically.");
  dialog({
    title: "Download a diagnostic file",
    yes: "Download",
    body: [
      el("p", "Attach this file to your bug report."),
      el(
        "p",
        el("b", "It includes "),
        "versions, machine names and addresses, check results, recent errors and logs, node definitions, the workshop's own test jobs, GPU time totals, and Verda's recent replies, including prices and your balance.",
      ),
      el(
        "p",
        el("b", "It doesn't include "),
        "passwords, keys, setup scripts, prompts, participants' names, the names or contents of their files, or ComfyUI's output during their jobs.",
      ),
      progress,
    ],
    do: async () => {
      progress.textContent = "Collecting from every machine… This can take 30 seconds.";
      const why = await download();
      progress.textContent = "";
      toast(why || "Downloaded comfyume-diagnostics.json.", { bad: Boolean(why) });
      return !why;
    },
  });
}, markFor("diagnostics.get"));
