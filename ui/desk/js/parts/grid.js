// A grid of thousands: only the rows near the window are elements.
import { el } from "./dom.js";

const HEAD = 48, TEXT = 46, GAP = 12, APART = 10; // pixels: a group's head, the lines under a picture, between cells, between groups
const ABOVE = 112, BELOW = 80; // what the bars of the page cover

/** @typedef {{head?: string, items: {id: string}[]}} Group */

/** @type {(groups: Group[], cols: number) => Group[][]} Joins neighbouring groups that fit in one row together. */
function bands(groups, cols) {
  const all = [];
  let free = 0;
  for (const group of groups) {
    if (!all.length || group.items.length > free) {
      all.push([]);
      free = cols;
    }
    all.at(-1).push(group);
    free -= group.items.length;
  }
  return all;
}

/**
 * Grid shows groups of items, [{ head, items }], each item with an id. cell(item) and head(group) make one element each; open
 * and pick are told what was done; above is told the group whose head has scrolled away. Small groups share a row.
 */
export class Grid {
  constructor(root, { cell, head, open, pick, above }) {
    Object.assign(this, { root, cell, head, open, pick, above, groups: [], items: [], rows: [], shown: new Map(), at: 0, wide: 250 });
    root.setAttribute("role", "grid");
    const later = () => {
      this.frame ??= requestAnimationFrame(() => {
        this.frame = null;
        this.draw();
      });
    };
    addEventListener("scroll", later, { passive: true });
    addEventListener("resize", later);
    new ResizeObserver(() => root.clientWidth !== this.width && this.layout()).observe(root);
    root.addEventListener("keydown", (e) => this.key(e));
    root.addEventListener("focusin", (e) => e.target.dataset.k && this.hold(Number(e.target.dataset.k)));
  }

  /** fill shows other groups, or other sizes. Who was at an item stays there. */
  fill(groups, wide = this.wide) {
    const was = this.items[this.at], held = this.node(this.at)?.matches(":focus");
    this.groups = groups;
    this.wide = wide;
    this.items = groups.flatMap((g) => g.items);
    const now = was ? this.items.findIndex((item) => item.id === was.id) : 0;
    this.at = now >= 0 ? now : Math.max(0, Math.min(this.at, this.items.length - 1));
    this.layout();
    if (held && this.items.length) this.go(this.at);
  }

  /** layout works out where each row stands. */
  layout() {
    this.width = this.root.clientWidth;
    if (!this.width) return;
    const least = Math.min(this.wide, (this.width - GAP) / 2);
    this.cols = Math.max(1, Math.floor((this.width + GAP) / (least + GAP)));
    const tall = (this.width - GAP * (this.cols - 1)) / this.cols * 9 / 16 + TEXT;
    let y = 0, first = 0;
    this.rows = [];
    for (const band of bands(this.groups, this.cols)) {
      const end = first + band.reduce((sum, one) => sum + one.items.length, 0), group = band.length > 1 ? null : band[0];
      if (band[0].head) {
        this.rows.push({ y, h: HEAD, band });
        y += HEAD;
      }
      for (; first < end; first += this.cols) {
        this.rows.push({ y, h: tall, group, from: first, to: Math.min(first + this.cols, end) });
        y += tall + GAP;
      }
      first = end;
      y += APART;
    }
    this.root.style.setProperty("height", `${y}px`);
    this.root.style.setProperty("--cols", this.cols);
    this.root.setAttribute("aria-rowcount", this.rows.length);
    this.root.setAttribute("aria-colcount", this.cols);
    this.root.replaceChildren();
    this.shown.clear();
    this.draw();
  }

  /** draw makes the rows that are near and drops the others, but for the one that has the focus. */
  draw() {
    if (!this.rows.length) return;
    const top = -this.root.getBoundingClientRect().top, near = innerHeight * 0.7;
    const row = this.rows[this.find(top + ABOVE)];
    this.above?.(top > -ABOVE / 2 && row.to ? row.group : null);
    const from = this.find(top - near), to = this.find(top + innerHeight + near);
    for (const [i, node] of this.shown) {
      if (i >= from && i <= to || node.contains(document.activeElement)) continue;
      node.remove();
      this.shown.delete(i);
    }
    let before = null; // rows stand in the page in their order, for who has them read aloud
    for (const [i, node] of this.shown) if (i < from) before = node;
    for (let i = from; i <= to; i++) {
      let node = this.shown.get(i);
      if (!node) {
        node = this.make(i);
        this.shown.set(i, node);
        if (before) before.after(node);
        else this.root.prepend(node);
      }
      before = node;
    }
  }

  /** find is the last row that begins above y. */
  find(y) {
    let low = 0, high = this.rows.length - 1;
    while (low < high) {
      const mid = (low + high + 1) >> 1;
      if (this.rows[mid].y <= y) low = mid;
      else high = mid - 1;
    }
    return low;
  }

  make(i) {
    const row = this.rows[i], style = { top: `${row.y}px`, height: `${row.h}px` };
    const cells = row.to ? this.items.slice(row.from, row.to).map((item, n) => this.put(item, row.from + n)) : row.band.map((group) => this.heading(group));
    return el("div", { role: "row", class: row.to ? null : "shot", "aria-rowindex": i + 1, style }, cells);
  }

  /** @type {(group: Group) => HTMLElement} Spans the columns of the group's items. */
  heading(group) {
    const cell = this.head(group);
    cell.setAttribute("role", "gridcell");
    cell.style.setProperty("grid-column", `span ${Math.min(group.items.length, this.cols)}`);
    return cell;
  }

  /** put makes the cell of item k. */
  put(item, k) {
    const cell = this.cell(item);
    cell.setAttribute("role", "gridcell");
    cell.setAttribute("tabindex", k === this.at ? 0 : -1);
    cell.dataset.k = k;
    return cell;
  }

  node(k) {
    return this.root.querySelector(`[data-k="${k}"]`);
  }

  /** hold makes item k the one that Tab comes back to. */
  hold(k) {
    this.node(this.at)?.setAttribute("tabindex", "-1");
    this.at = k;
    this.node(k)?.setAttribute("tabindex", "0");
  }

  /** go moves the focus to item k, also if it is far away. */
  go(k) {
    k = Math.max(0, Math.min(this.items.length - 1, k));
    const row = this.rows.find((r) => k >= r.from && k < r.to);
    if (!row) return;
    const top = this.root.getBoundingClientRect().top + row.y;
    if (top < ABOVE) scrollBy({ top: top - ABOVE - HEAD, behavior: "instant" });
    else if (top + row.h > innerHeight - BELOW) scrollBy({ top: top + row.h - innerHeight + BELOW, behavior: "instant" });
    this.draw();
    this.node(k)?.focus({ preventScroll: true });
  }

  /** redo makes an item's cell anew. */
  redo(item) {
    const k = this.items.indexOf(item), old = this.node(k);
    if (!old) return;
    const held = old === document.activeElement, cell = this.put(item, k);
    old.replaceWith(cell);
    if (held) cell.focus({ preventScroll: true });
  }

  /** line is the item above or below the one that is held. */
  line(step) {
    const here = this.rows.findIndex((r) => this.at >= r.from && this.at < r.to);
    let i = here + step;
    while (this.rows[i] && !this.rows[i].to) i += step;
    const row = this.rows[i];
    return row ? Math.min(row.from + this.at - this.rows[here].from, row.to - 1) : this.at;
  }

  key(e) {
    if (!e.target.dataset.k || e.metaKey || e.ctrlKey || e.altKey) return;
    const to = {
      ArrowLeft: () => this.at - 1, ArrowRight: () => this.at + 1, ArrowUp: () => this.line(-1), ArrowDown: () => this.line(1),
      Home: () => 0, End: () => this.items.length - 1,
    }[e.key];
    if (to) {
      this.go(to());
      if (e.shiftKey) this.pick(this.items[this.at], "add");
    } else if (e.key === "Enter") this.open(this.items[this.at]);
    else if (e.key === " ") this.pick(this.items[this.at]);
    else return;
    e.preventDefault();
  }
}
