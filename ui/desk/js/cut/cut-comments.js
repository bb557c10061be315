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
  #list = el("ul", { tabindex: 0 });
  #heading = el("h2", "Comments");
  #empty = el("p.quiet", "Comments on your shared renders appear here.");
  #seek;
  node = el("section.cut-comments", this.#heading, this.#empty, this.#list);

  /** @param {(frame: number) => void} seek */
  constructor(seek) {
    this.#seek = seek;
  }

  /** @type {(comments: CutComment[], rate: import("./cut-timeline.js").Rate) => void} */
  draw(comments, rate) {
    this.#heading.dataset.count = comments.length || "";
    this.#empty.hidden = comments.length > 0;
    this.#list.hidden = !comments.length;
    const rows = comments.map((comment) => ({ ...comment, time: timecode(comment.frame, Math.round(fps(rate))) }));
    keep(this.#list, rows, "id", (row) =>
      el(
        "li",
        { "data-frame": row.clip >= 0 && row.frame },
        el("b.cut", row.author_name),
        row.private && el("span.quiet.small", "Private"),
        row.clip < 0
          ? el("span.position", "No longer in the cut")
          : el(
              "button.position",
              { type: "button", "data-comment": row.frame, onclick: () => this.#seek(row.frame) },
              row.shot_number ? `Shot ${row.shot_number} · ${row.time}` : row.time,
            ),
        el("p", { dir: "auto" }, row.text),
      ),
    );
  }

  /** @param {number} frame Highlights the comments at the playhead. */
  show(frame) {
    for (const row of this.#list.children) row.classList.toggle("current", row.dataset.frame === String(frame));
  }
}
