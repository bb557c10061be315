// Cut's keyboard shortcuts.
import { indexAt } from "./cut-timeline.js";
import { isTyping } from "../player/viewer.js";

export const shortcuts = [
  ["I O", "Set the clip's in or out point"],
  ["↑ ↓", "Previous or next cut"],
  ["Alt ← →", "Move the clip"],
  ["Delete", "Remove the selection"],
  ["Ctrl Z", "Undo, or redo with Shift"],
];

/** @type {(event: KeyboardEvent, editor: import("./cut-editor.js").Editor, viewer: import("../player/viewer.js").Viewer) => void} */
export function onKey(event, editor, viewer) {
  const target = /** @type {Element} */ (event.target),
    key = event.key.toLowerCase(),
    command = event.ctrlKey || event.metaKey;
  if (isTyping(event) || target.closest(":popover-open") || (target !== document.body && !target.closest("main"))) return;
  const { cut, timeline, film } = editor,
    onSlider = target.matches("[type=range]") && target !== viewer.seek;
  const remove = () => event.repeat || editor.remove();
  const goTo = (/** @type {number} */ frame) => {
    editor.seek(frame);
    editor.select("clip");
  };
  const action = command
    ? { z: () => (event.shiftKey ? cut.redo() : cut.undo()), y: () => cut.redo() }[key]
    : event.altKey
      ? { arrowleft: () => editor.nudge(-1), arrowright: () => editor.nudge(1) }[key]
      : {
          i: () => editor.mark("in"),
          o: () => editor.mark("out"),
          delete: remove,
          backspace: remove,
          arrowup: !onSlider && (() => goTo(timeline.clips[indexAt(timeline, film.frame - 1)]?.start ?? 0)),
          arrowdown: !onSlider && (() => goTo(timeline.clips[editor.index + 1]?.start ?? timeline.frames)),
        }[key];
  if (!action) return viewer.key(event);
  event.preventDefault();
  action();
}
