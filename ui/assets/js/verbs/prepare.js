// Preparing templates for the Film page. That runs node packs' scripts, so it happens in a tab of My ComfyUI that has no opener.
import { toast } from "../parts/toast.js";
import { view } from "../store.js";
import { ask, operation } from "./do.js";

/** prepareTemplates takes the name of a template whose preparation has failed, to try it again. */
export const prepareTemplates = operation("people.link", async (retry = "") => {
  const pass = await ask({ user: "" }, "api/link");
  if (!pass) return;
  open(`${pass.text}&${new URLSearchParams({ next: `/?${new URLSearchParams({ prepare: retry })}` })}`, "_blank", "noopener");
  toast("Preparing templates for the Film page in a new tab. If that tab asks, select Open my ComfyUI.");
});

/** @type {(t: API.Template) => boolean} */
export const needsPreparing = (t) =>
  !t.hidden &&
  ["due", "needs-nodes", "needs-scripts"].includes(t.capture?.state) &&
  (t.capture.packs || (t.source === "added" && t.capture.state === "due"));

/** Opens that tab if a rehearsal is about to need it. */
export function prepareForRehearsal() {
  if (view.templates.some(needsPreparing)) prepareTemplates();
}
