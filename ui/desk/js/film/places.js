// Keeps Film's tiles and rows in place while jobs end and changes arrive from elsewhere.

const actionTime = 2000; // milliseconds in which a change counts as the result of the person's last action
let lastAction = -Infinity;
for (const type of ["click", "keydown", "input", "drop"]) addEventListener(type, noteAction, true);

/** @param {Event} event Typing a prompt changes no tile. */
function noteAction(event) {
  if (!(event.target instanceof HTMLTextAreaElement) || /** @type {KeyboardEvent} */ (event).key === "Enter")
    lastAction = performance.now();
}

const hasJustActed = () => performance.now() - lastAction < actionTime;

/** @type {(node: Element) => boolean} Whether the person is pointing at a node, and expects nothing to move. */
export const isAimedAt = (node) => !hasJustActed() && node.matches(":hover");

/** @type {(list: HTMLElement, node: Element | undefined, draw: () => void) => void} Draws, and then scrolls by as much as that has moved a node of the list. */
export function holdInPlace(list, node, draw) {
  const top = node?.getBoundingClientRect().top;
  if (hasJustActed()) list.style.paddingTop = document.body.style.minHeight = "";
  draw();
  const shift = node?.isConnected && node.getBoundingClientRect().top - top;
  if (!shift) return;
  // Where the page can't scroll that far, it gets blank space at either end.
  const scroll = scrollY + shift - parseFloat(list.style.paddingTop || "0");
  list.style.paddingTop = `${Math.max(0, -scroll)}px`;
  document.body.style.minHeight = `${scroll + innerHeight}px`;
  scrollTo(0, scroll);
}

/** The order of one row's tiles. A job and its take have the same key, and so the same place. */
export class Places {
  /** @type {string[]} */
  keys = [];
  /** How many places are shown even if they don't fit on one line. */
  reserved = 0;

  /**
   * @param {Map<string, {job?: string, tile?: unknown}>} items By key, with the jobs' tiles first.
   * @param {number} fit How many places the row shows anyway.
   * @param {boolean} hold Whether new items must follow the visible ones, and removed ones leave a gap.
   */
  update(items, fit, hold) {
    const known = new Set(this.keys),
      added = [...items.keys()].filter((key) => !known.has(key)),
      onlyExtraFiles = added.every((key) => known.has(items.get(key).job));
    if (!known.size || !(hold || onlyExtraFiles)) {
      this.keys = [...items.keys()];
      this.reserved = this.keys.findLastIndex((key) => items.get(key).tile) + 1;
      return;
    }
    const end = Math.min(this.keys.length, Math.max(fit, this.reserved));
    this.keys.splice(end, 0, ...added);
    if (!onlyExtraFiles) this.reserved = end + added.length;
    if (hold) return;
    this.reserved = this.keys.slice(0, this.reserved).filter((key) => items.has(key)).length;
    this.keys = this.keys.filter((key) => items.has(key));
  }
}
