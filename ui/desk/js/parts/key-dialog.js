// Asks for a participant's Comfy.org API key, and resumes held jobs with it. Pages only load this if they need a key.
import { onWorkChange } from "./changes.js";
import { keyAdvice, noKeyMessage, removeKey, resumeHeld, saveKey, storedKey } from "./comfy-key.js";
import { connection } from "./connection.js";
import { button, dialog, el, toast } from "./dom.js";
import { ask, get } from "./gate.js";

/** @type {Promise<string> | undefined} Requests that need a key at the same time share one dialog. */
let pending;
let savedAt = 0;

/** @type {(reason?: string, yes?: string) => Promise<string>} Resolves to the new key, or to "" if none was saved. */
export const editKey = (reason = "Paid nodes are charged to this key's Comfy.org account.", yes = "Save key") =>
  (pending ??= new Promise((resolve) => {
    const input = /** @type {HTMLInputElement} */ (el("input", { type: "password", autocomplete: "off", autofocus: true }));
    let saved = "";
    const save = () => {
      try {
        saveKey(connection.account, input.value);
        saved = storedKey(connection.account);
        savedAt = Date.now();
      } catch (error) {
        toast(error.message, null, "bad");
      }
      return Boolean(saved);
    };
    const remove = () => {
      removeKey();
      box.close();
      toast("Key removed from this browser.");
    };
    const box = dialog({
      title: "Comfy.org API key",
      yes,
      do: save,
      also: storedKey(connection.account) ? [button("Remove key", { press: remove })] : [],
      body: [
        el("p", `${reason} ${keyAdvice}`),
        el("label", "API key", input),
        el(
          "p.quiet",
          "It stays in this browser until you sign out, and also works in ComfyUI. The machines that run your paid jobs receive it.",
        ),
      ],
    });
    box.addEventListener("close", () => {
      pending = undefined;
      resolve(saved);
      if (saved) checkHeld().catch(() => {});
    });
  }));

/** @type {(at: number) => Promise<boolean>} Reports whether a key that was rejected at a time has been replaced, after asking if necessary. */
export const replaceRejectedKey = async (at) =>
  savedAt > at || Boolean(await editKey("Comfy.org didn't accept your key.", "Save and continue"));

/** @type {(reason: string) => Promise<string>} Returns the stored key, or asks for one. It throws if there is none. */
export async function requireKey(reason) {
  const key = storedKey(connection.account) || (await editKey(reason, "Save and continue"));
  if (!key) throw Object.assign(new Error(noKeyMessage), { status: 400 });
  return key;
}

/** @returns {Promise<void>} */
async function checkHeld() {
  if (!storedKey(connection.account)) return;
  const { jobs } = await get("queue");
  const post = (/** @type {Record<string, string>} */ headers) => ask("queue/resume", { method: "POST", headers });
  resumeHeld(jobs, connection.account, post, () => checkHeld().catch(() => {}));
}

onWorkChange(["queue"], checkHeld);
checkHeld().catch(() => {}); // The next connection checks again.
