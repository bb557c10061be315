// The player's links to what a take was made from, and to the takes that were made from it.
import { el } from "../parts/dom.js";

/** @typedef {{kind: string, take?: string, frame: number, at_ms: number, label: string, reference?: string, maker?: string, deleted?: boolean}} Link */

/**
 * @param {{from?: Link[], used_by?: Link[]} | undefined} details The response of GET takes/ID.
 * @param {(link: Link) => unknown} open
 * @returns {HTMLElement | null}
 */
export function lineage(details, open) {
  /** @type {(link: Link, frame: string) => HTMLElement} */
  const row = (link, frame) => {
    const notes = [
      link.kind === "frame" && `${frame} ${link.frame + 1}`,
      link.reference && `reference: ${link.reference}`,
      link.maker ? `made by ${link.maker}` : link.kind === "upload" && "upload",
      link.deleted && "deleted",
    ].filter(Boolean);
    const name = link.take && !link.deleted ? el("button", { type: "button", onclick: () => open(link) }, link.label) : link.label;
    return el("div", name, notes.length > 0 && el("span.quiet", ` (${notes.join(", ")})`));
  };
  /** @type {(heading: string, links: Link[], frame: string) => HTMLElement[]} */
  const group = (heading, links, frame) =>
    links.length
      ? [
          el("dt", heading),
          el(
            "dd",
            links.map((link) => row(link, frame)),
          ),
        ]
      : [];
  const rows = [...group("From", details?.from ?? [], "frame"), ...group("Used by", details?.used_by ?? [], "from frame")];
  return rows.length ? el("dl.lineage", rows) : null;
}
