// A panel that opens beside its button, over the page.
import { el } from "../parts/dom.js";

const width = 400,
  margin = 8; // pixels

/**
 * Returns the panel, which belongs after its button in the document. The browser opens and closes it.
 * @param {HTMLButtonElement} opener
 * @param {string} label
 * @param {...Node} content
 * @returns {HTMLElement}
 */
export function popover(opener, label, ...content) {
  const position = () => {
    const { top, right, bottom } = opener.getBoundingClientRect(),
      below = top < innerHeight / 2;
    Object.assign(panel.style, {
      width: `${Math.min(width, innerWidth - 2 * margin)}px`,
      left: `${Math.max(margin, right - width)}px`,
      top: below ? `${bottom + margin}px` : "auto",
      bottom: below ? "auto" : `${innerHeight - top + margin}px`,
    });
  };
  const panel = el("section.button-panel", { popover: "auto", "aria-label": label, onbeforetoggle: position }, content);
  addEventListener("resize", position);
  opener.popoverTargetElement = panel;
  return panel;
}
