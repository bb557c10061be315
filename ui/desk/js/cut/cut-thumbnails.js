// How takes and uploads are pictured and labelled on Cut.
import { duration } from "./cut-versions.js";
import { el, icon } from "../parts/dom.js";
import { called, renderedFilm } from "../parts/take-names.js";
import { still } from "../player/still.js";

/** @typedef {import("./cut-timeline.js").Source} Source */

/** @type {(source: Source) => string | undefined} */
export const qualityOf = (source) => (source.draft ? "Draft" : source.final_of && "Full render");

/** @type {(source: Source) => boolean} */
export const isInUse = ({ id, in_use: used = id }) => used === id;

/** @type {(source: Source, verb: string, attributes: object) => HTMLElement} */
export function sourceButton(source, verb, attributes) {
  const length = el("span.take-tag.length", source.kind === "picture" && "Still");
  return el(
    "button.source",
    { type: "button", title: `${verb} ${renderedFilm(source.shot_id) ? called(source) : source.name}`, ...attributes },
    el("span.unseen", `${verb} ${source.shot_title ?? ""} `),
    still(source, (seconds) => Number.isFinite(seconds) && (length.textContent = duration(Math.max(1, Math.round(seconds))))),
    el("span.line", source.starred && icon("star"), el("span.cut", called(source))),
    qualityOf(source) && el("span.take-tag", source.draft ? "Draft" : "Full"),
    length,
  );
}

/** @type {(source: Source) => HTMLElement} Repeats the poster across its width. */
export function filmstrip(source) {
  const strip = still(source);
  const repeat = () => {
    const poster = strip.querySelector("img");
    if (poster) strip.style.backgroundImage = `url("${poster.src}")`;
  };
  strip.classList.add("filmstrip");
  new MutationObserver(repeat).observe(strip, { childList: true });
  repeat();
  return strip;
}
