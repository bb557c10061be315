// The list of comments on a cut's renders.
import { fps } from "./cut-timeline.js";
import { el, keep } from "../parts/dom.js";
import { timecode } from "../parts/words.js";

/**
 * @typedef {object} CutComment
 * @property {string} id
 * @property {string} author_name
 * @property {string} text
 * @property {boolean} [private]
 * @property {number} clip Its index, or -1 if the frame is no longer in the cut.
 * @property {number} [shot_number]
 * @property {number} frame Of the timeline.
 */

export class CommentList {
  #list = el("ul");
  #seek;
  node = el("section.cut-comments.stack", { hidden: true }, el("h2", "Comments on your renders"), this.#list);

  /** @param {(frame: number) => void} seek */
  constructor(seek) {
    this.#seek = seek;
  }

  /** @type {(comments: CutComment[], rate: import("./cut-timeline.js").Rate) => void} */
  draw(comments, rate) {
    this.node.hidden = !comments.length;
    const rows = comments.map((comment) => ({ ...comment, time: timecode(comment.frame, Math.round(fps(rate))) }));
    keep(this.#list, rows, "id", (row) =>
      el(
        "li",
        row.clip < 0
          ? el("span.quiet", "No longer in the cut")
          : el(
              "button.button",
              { type: "button", "data-comment": row.frame, onclick: () => this.#seek(row.frame) },
              row.shot_number ? `Shot ${row.shot_number} · ${row.time}` : row.time,
            ),
        el("p", el("b", row.author_name), row.private && el("span.quiet", " (private)"), " ", el("bdi", row.text)),
      ),
    );
  }
}
