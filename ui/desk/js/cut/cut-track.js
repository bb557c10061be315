// The cut's timeline: a ruler, the playhead and one track, whose clips can be dragged and trimmed.
import { mismatch } from "./cut-format.js";
import { fps, indexAt, layOut, nameOf, rescale } from "./cut-timeline.js";
import { el, icon, keep } from "../parts/dom.js";
import { still } from "../player/still.js";

/** @typedef {import("./cut-timeline.js").Placed} Placed */

const dragThreshold = 5,
  typicalClipWidth = 96,
  maxWidth = 60_000,
  minTickGap = 64,
  scrollZone = 40; // pixels
const tickSeconds = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600];

/**
 * Follows a pointer once it has moved far enough to be a drag.
 * @param {PointerEvent} down
 * @param {(event: PointerEvent) => void} move
 * @param {(dropped: boolean) => void} [end] Called after a drag. dropped is false if the browser cancelled it.
 */
function drag(down, move, end) {
  if (down.button !== 0) return;
  const listeners = new AbortController(),
    options = { signal: listeners.signal };
  let dragging = false;
  addEventListener(
    "pointermove",
    (event) => {
      dragging ||= Math.hypot(event.clientX - down.clientX, event.clientY - down.clientY) > dragThreshold;
      if (dragging) move(event);
    },
    options,
  );
  for (const type of ["pointerup", "pointercancel"]) {
    addEventListener(
      type,
      () => {
        setTimeout(() => listeners.abort()); // after the click that follows
        if (dragging) end?.(type === "pointerup");
      },
      { ...options, once: true },
    );
  }
  addEventListener("click", (event) => dragging && event.stopPropagation(), { ...options, capture: true });
}

/**
 * @typedef {object} Actions
 * @property {(frame: number) => void} seek
 * @property {(from: number, before: number) => void} move
 * @property {(index: number, edge: "in" | "out", frame: number) => void} trim Previews a trim.
 * @property {() => void} commit
 */

export class Track {
  #timeline = layOut([], new Map());
  #actions;
  #scale = 1; // pixels per frame
  #trimming = false; // the scale stays as it is
  #frame = 0;
  #ruler = el("div.ruler", { "aria-hidden": "true", onpointerdown: (event) => this.#scrub(event) });
  #playhead = el("i.playhead");
  #pins = el("div.comment-pins", { "aria-hidden": "true" });
  #music = el("div.music");
  #lane = el("div.lane", { hidden: true }, this.#music);
  #marker = el("i.drop-marker", { hidden: true });
  list = el("div.track", { role: "listbox", "aria-label": "Shots in the cut", "aria-orientation": "horizontal", tabindex: 0 });
  #content = el("div.timeline-content", this.#ruler, this.#pins, this.list, this.#lane, this.#playhead, this.#marker);
  node = el("div.timeline", this.#content);

  /** @param {Actions} actions */
  constructor(actions) {
    this.#actions = actions;
    addEventListener("resize", () => this.#measure());
  }

  /**
   * @param {import("./cut-timeline.js").Timeline} timeline
   * @param {(clip: Placed) => boolean} hasFinal
   * @param {(clip: Placed) => number | undefined} shotNumber
   */
  draw(timeline, hasFinal, shotNumber) {
    this.#timeline = timeline;
    const items = timeline.clips.map((clip) => ({
      key: clip.key,
      id: clip.id,
      name: nameOf(clip),
      number: shotNumber(clip),
      muted: clip.muted,
      source: clip.source,
      final: hasFinal(clip),
      differs: clip.source && mismatch(clip, timeline),
    }));
    keep(this.list, items, "key", ({ key, id, name, number, source, final, differs, muted }) => {
      const index = () => this.#timeline.clips.findIndex((clip) => clip.key === key);
      /** @param {"in" | "out"} edge */
      const handle = (edge) =>
        el("i.handle", { "data-edge": edge, "data-acts": true, onpointerdown: (event) => this.#trim(event, index(), edge) });
      return el(
        "div.clip",
        {
          id: `clip-${key}`,
          role: "option",
          title: name,
          "data-clip": id,
          "data-gap": !source,
          onclick: () => this.#actions.seek(this.#timeline.clips[index()].start),
          onpointerdown: (event) => this.dragIn(event, (before) => this.#actions.move(index(), before)),
        },
        source ? still(source) : el("div.still", el("span.plain", "Gap")),
        el(
          "p",
          final && el("span.final", icon("clock"), el("span.unseen", "Final available: ")),
          muted && el("span.muted", icon("muted"), el("span.unseen", "Muted: ")),
          differs ? el("span.mismatch", { title: differs }, icon("alert"), el("span.unseen", "Different format: ")) : null,
          el("span.cut", number ? `${number}. ${name}` : name),
        ),
        source && [handle("in"), handle("out")],
      );
    });
    this.#drawSound(timeline.finish?.sound);
    this.#measure();
  }

  /** @param {import("./cut-finish.js").PlacedSound | undefined} sound */
  #drawSound(sound) {
    this.#lane.hidden = !sound;
    if (!sound) return;
    this.#music.textContent = sound.source ? sound.name : `${sound.name} was deleted, replaced or lost`;
    for (const key of ["start", "length", "fadeIn", "fadeOut"])
      this.#music.style.setProperty(`--${key}`, `calc(${sound[key]} * var(--frame-width))`);
  }

  /** @param {import("./cut-comments.js").CutComment[]} comments */
  drawComments(comments) {
    keep(
      this.#pins,
      comments.filter((comment) => comment.clip >= 0),
      "id",
      ({ frame, author_name: author, text }) =>
        el("i", { title: `${author}: ${text}`, style: { "--frame": frame }, onclick: () => this.#actions.seek(frame) }),
    );
  }

  #measure() {
    const { clips, frames, rate } = this.#timeline,
      room = this.node.clientWidth - 2 * this.#content.offsetLeft - 1;
    const typical = clips.map((clip) => clip.length).sort((a, b) => a - b)[clips.length >> 1];
    if (!this.#trimming)
      this.#scale = frames ? Math.min(maxWidth / frames, Math.max(room / frames, typicalClipWidth / typical)) : room / fps(rate) / 10;
    const width = Math.max(room, frames * this.#scale),
      second = fps(rate) * this.#scale;
    this.#content.style.width = `${width}px`;
    this.#content.style.setProperty("--frame-width", `${this.#scale}px`);
    clips.forEach((clip, i) => {
      const node = this.list.children[i];
      node.style.width = `${clip.length * this.#scale}px`;
      Object.assign(node.dataset, { in: clip.in, out: clip.out, start: clip.start, length: clip.length });
    });
    const step = tickSeconds.find((seconds) => seconds * second >= minTickGap) ?? tickSeconds.at(-1);
    this.#ruler.replaceChildren(
      ...Array.from({ length: Math.max(0, Math.ceil(width / second / step)) }, (_, i) =>
        el(
          "span",
          { style: { width: `${step * second}px` } },
          `${Math.floor((i * step) / 60)}:${String((i * step) % 60).padStart(2, "0")}`,
        ),
      ),
    );
    this.show(this.#frame);
  }

  /** @param {number} frame Moves the playhead, which selects the clip under it. */
  show(frame) {
    const x = frame * this.#scale,
      { scrollLeft, clientWidth } = this.node,
      selected = this.list.children[indexAt(this.#timeline, frame)];
    if (frame !== this.#frame && !this.#trimming && (x < scrollLeft || x > scrollLeft + clientWidth - scrollZone))
      this.node.scrollLeft = x - scrollZone;
    this.#frame = frame;
    this.#playhead.style.left = `${x}px`;
    if (selected?.ariaSelected === "true") return;
    for (const node of this.list.children) node.setAttribute("aria-selected", String(node === selected));
    if (selected) this.list.setAttribute("aria-activedescendant", selected.id);
    else this.list.removeAttribute("aria-activedescendant");
  }

  /** @type {(event: MouseEvent) => number} */
  #frameAt({ clientX }) {
    return (clientX - this.#content.getBoundingClientRect().left) / this.#scale;
  }

  /** @param {PointerEvent} down */
  #scrub(down) {
    const seek = (event) => this.#actions.seek(Math.floor(this.#frameAt(event)));
    seek(down);
    drag(down, seek);
  }

  /** @type {(down: PointerEvent, index: number, edge: "in" | "out") => void} */
  #trim(down, index, edge) {
    down.stopPropagation();
    const { clips, rate } = this.#timeline,
      clip = clips[index];
    drag(
      down,
      (event) => {
        const by = rescale((event.clientX - down.clientX) / this.#scale, rate, clip.rate);
        this.#trimming = true;
        if (clip.still && edge === "in") this.#actions.trim(index, "out", clip.out - by);
        else this.#actions.trim(index, edge, clip[edge] + by);
      },
      () => {
        this.#trimming = false;
        this.#actions.commit();
        this.#measure();
      },
    );
  }

  /** @type {(event: MouseEvent) => number} The index that a clip dropped here would get, or -1 away from the track. */
  dropIndex(event) {
    const { top, bottom } = this.node.getBoundingClientRect(),
      frame = this.#frameAt(event);
    if (event.clientY <= top - scrollZone || event.clientY >= bottom + scrollZone) return -1;
    return this.#timeline.clips.filter((clip) => clip.start + clip.length / 2 < frame).length;
  }

  /**
   * Lets the element under a pointer be dragged to a place in the track.
   * @param {PointerEvent} down
   * @param {(before: number) => void} drop Gets the index of the clip that it was dropped in front of.
   */
  dragIn(down, drop) {
    const element = /** @type {HTMLElement} */ (down.currentTarget);
    let before = -1;
    drag(
      down,
      (event) => {
        const { clips, frames } = this.#timeline,
          box = this.node.getBoundingClientRect();
        before = this.dropIndex(event);
        if (before >= 0)
          this.node.scrollLeft += Math.min(0, event.clientX - box.left - scrollZone) + Math.max(0, event.clientX - box.right + scrollZone);
        element.classList.add("dragged");
        this.#marker.hidden = before < 0;
        this.#marker.style.left = `${(clips[before]?.start ?? frames) * this.#scale}px`;
      },
      (dropped) => {
        element.classList.remove("dragged");
        this.#marker.hidden = true;
        if (dropped && before >= 0) drop(before);
      },
    );
  }
}
