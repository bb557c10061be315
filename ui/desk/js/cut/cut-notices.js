// Notices over the picture, for when the cut on screen isn't the saved one, or has a broken join.
import { describeJoin } from "./cut-joins.js";
import { act, button, el, icon, parts } from "../parts/dom.js";

/** @type {(tone: string, shape: string, text: string, ...actions: HTMLElement[]) => HTMLElement} */
const notice = (tone, shape, text, ...actions) =>
  el("div.notice", { "data-tone": tone, role: tone === "bad" ? "alert" : "status" }, icon(shape), el("p", text), actions);

/** @type {(node: HTMLElement, editor: import("./cut-editor.js").Editor) => void} */
export function drawNotices(node, editor) {
  const { cut, readOnly } = editor,
    [join] = readOnly ? [] : cut.joins;
  const brokenJoin = () => {
    const { text, actions } = describeJoin(editor, join);
    return notice("hold", "alert", text, ...actions);
  };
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
    ["join", join ?? null, brokenJoin],
    ["viewing", cut.viewing || null, viewing],
    ["conflict", cut.state === "conflict", conflict],
    ["failed", cut.state === "failed" && cut.problem, failed],
  ]);
}
