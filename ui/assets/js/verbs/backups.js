// The actions on the Backups card. Each calls `done` once the server has accepted it.
import { el } from "../dom.js";
import { toast } from "../parts/toast.js";
import { isoDate } from "../zone.js";
import { ask, operation } from "./do.js";
import { field, openDialog } from "./form.js";

const maxKitSize = 32 << 10; // bytes; a kit has less than 1 KB

/** @param {string} kit */
function saveKit(kit) {
  const href = URL.createObjectURL(new Blob([kit], { type: "application/octet-stream" }));
  const name = `comfyume-recovery-kit-${isoDate(Date.now())}.env`;
  el("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
  toast(`Downloading ${name}. Next, use it to test a restore.`);
}

/** Creates a recovery kit and downloads its only copy. */
export const downloadKit = operation(
  "backups.create-kit",
  (/** @type {{ replace: boolean, needsSecret: boolean }} */ { replace, needsSecret }, /** @type {() => void} */ done) => {
    const secret =
      needsSecret &&
      field("To confirm, enter the bucket's secret access key", "secret", {
        type: "password",
        autocomplete: "new-password",
        required: true,
      });
    const input = secret ? secret.querySelector("input") : null;
    const box = openDialog({
      title: replace ? "Create a new recovery kit?" : "Download your recovery kit",
      yes: replace ? "Create and download" : "Download",
      body: [
        el("p", "You need this file to restore the workshop if the server is lost. ", el("b", "It can only be downloaded once.")),
        el("p", "Keep it somewhere safe, such as your password manager. Anyone who has it can read all your backups."),
        el(
          replace ? "p.trouble" : "p.quiet",
          { "data-tone": replace && "hold" },
          "Backups that were made with an earlier kit still need that kit, so keep it if you have one.",
        ),
        secret,
      ],
      do: async () => {
        if (input && !input.reportValidity()) return false;
        const answer = await ask({ replace, secret: input?.value }, "api/backups/kit");
        done();
        if (!answer) return false;
        saveKit(answer.kit);
        box.close(); // first, or the warning would appear inside the dialog and close with it
        if (answer.warning) toast(answer.warning, { bad: true });
        return true;
      },
    });
    input?.focus();
    return box;
  },
);

export const backUpNow = operation("backups.start", async (/** @type {() => void} */ done) => {
  if (await ask({}, "api/backups/run")) done();
});

/** Returns a field for the recovery kit. `read` returns the kit in base64, or shows the problem and returns "". */
export function kitField() {
  const picker = el("input", { type: "file", name: "kit", required: true });
  const read = async () => {
    if (!picker.reportValidity()) return "";
    const [file] = picker.files;
    if (file.size > maxKitSize) return (toast("This file is too large to be a recovery kit.", { bad: true }), "");
    const content = await file.arrayBuffer().catch(() => null);
    if (!content?.byteLength) return (toast("This file is empty or couldn't be read. Choose it again.", { bad: true }), "");
    return btoa(String.fromCharCode(...new Uint8Array(content)));
  };
  return { read, field: el("label", "Recovery kit", picker, el("span.quiet.small", "Its name starts with comfyume-recovery-kit.")) };
}

/** Asks for the recovery kit, and starts a restore drill with it. */
export const testRestore = operation("backups.test-restore", (/** @type {() => void} */ done) => {
  const picker = kitField();
  return openDialog({
    title: "Test a restore",
    yes: "Start test",
    body: [
      el(
        "p",
        "The server makes a backup, then reads all of it back with your recovery kit. Nothing in the workshop changes, and the kit isn't stored.",
      ),
      picker.field,
    ],
    do: async () => {
      const kit = await picker.read();
      if (!kit || !(await ask({ kit }, "api/backups/drill"))) return false;
      done();
      return true;
    },
  });
});
