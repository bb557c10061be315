// The player's links to what a take was made from, and to the takes that were made from it.
import { el } from "../parts/dom.js";
import { still } from "./still.js";

/** @typedef {{kind: string, take?: string, frame: number, at_ms: number, label: string, reference?: string, maker?: string, deleted?: boolean}} Link */

/**
 * @param {{from?: Link[], used_by?: Link[]} | undefined} details The response of GET takes/ID.
 * @param {any[]} takes They supply the thumbnails.
 * @param {(link: Link) => unknown} open
 * @returns {HTMLElement | null}
 */
export function lineage(details, takes, open) {
  /** @type {(link: Link, frame: string) => HTMLElement} */
  const row = (link, frame) => {
    const notes = [
      link.kind === "frame" && `${frame} ${link.frame + 1}`,
      link.reference && `Reference: ${link.reference}`,
      link.maker ? `Made by ${link.maker}` : link.kind === "upload" && "Upload",
      link.deleted && "Deleted",
    ].filter(Boolean);
    const name = link.take && !link.deleted ? el("button", { type: "button", onclick: () => open(link) }, link.label) : link.label;
    const take = takes.find(({ id }) => id === link.take);
    return el("div.line", take ? still(take) : el("div.still"), el("p", name, el("span.sub", notes.join(" · "))));
  };
  /** @type {(heading: string, links: Link[], frame: string) => HTMLElement[]} */
  const group = (heading, links, frame) => (links.length ? [el("h2", heading), ...links.map((link) => row(link, frame))] : []);
  // A joined full render loads the same frame of two versions of one take.
  const sources = Map.groupBy(details?.from ?? [], (link, index) =>
      link.kind === "frame" && link.take ? `${link.frame} ${link.label}` : index,
    ),
    from = [...sources.values()].map((same) => same.find((link) => takes.some(({ id }) => id === link.take)) ?? same[0]);
  const rows = [...group("From", from, "Frame"), ...group("Used by", details?.used_by ?? [], "From frame")];
  return rows.length ? el("section.lineage", rows) : null;
}
