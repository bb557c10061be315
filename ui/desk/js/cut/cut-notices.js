// Notices over the picture, for when the cut on screen isn't the saved one.
import { act, button, el, icon, parts } from "../parts/dom.js";

/** @type {(tone: string, shape: string, text: string, ...actions: HTMLElement[]) => HTMLElement} */
const notice = (tone, shape, text, ...actions) =>
  el("div.notice", { "data-tone": tone, role: tone === "bad" ? "alert" : "status" }, icon(shape), el("p", text), actions);

/** @type {(node: HTMLElement, cut: import("./cut-store.js").CutStore) => void} */
export function drawNotices(node, cut) {
  const viewing = () =>
    notice(
      "go",
      "clock",
      `Previewing an earlier version (${cut.viewing}), with its title, format and shot list. Your current version is kept.`,
      button("Restore", { look: "main", acts: true, "data-cut": "restore", press: () => cut.stopViewing(true) }),
      button("Back to current cut", { "data-cut": "current", press: () => cut.stopViewing(false) }),
    );
  const conflict = () =>
    notice(
      "bad",
      "alert",
      `${cut.problem} Your changes here aren't saved.`,
      button("Load that version", { "data-cut": "reload", press: () => act(cut.load(true)) }),
      button("Keep this version", { "data-cut": "overwrite", press: () => act(cut.overwrite()) }),
    );
  const failed = () =>
    notice("bad", "alert", `Your latest changes aren't saved. ${cut.problem}`, button("Retry", { press: () => cut.save() }));
  parts(node, [
    ["viewing", cut.viewing || null, viewing],
    ["conflict", cut.state === "conflict", conflict],
    ["failed", cut.state === "failed" && cut.problem, failed],
  ]);
}
