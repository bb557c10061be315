// The comments on a take in the player's side panel, and their marks on the scrubber.
import { act, button, dialog, el, keep, link, showRefusedText } from "../parts/dom.js";
import { clock, day } from "../parts/words.js";

/**
 * @typedef {object} TakeComment
 * @property {string} id
 * @property {string} author_name
 * @property {string} text
 * @property {number} at_ms The position in the clip; 0 for an image.
 * @property {number} created Milliseconds since 1970, or 0 until it is saved.
 * @property {boolean} [mine]
 * @property {number} [after] Of an unsaved comment: when the one before it was created.
 * @property {boolean} [private]
 * @property {boolean} [removable]
 */

/**
 * The comments on one take. Each function returns all of them in timecode order, or throws an Error with a message for the user.
 * @typedef {object} CommentSource
 * @property {() => Promise<TakeComment[]>} list
 * @property {(comment: {text: string, at_ms: number, private: boolean}) => Promise<TakeComment[]>} add
 * @property {(comment: TakeComment) => Promise<TakeComment[]>} remove
 * @property {Record<string, string | (() => void)>} [markers] For each export format, a link or a function that downloads it.
 */

const maxLength = 1000; // characters
const reloadEvery = 5000; // milliseconds

/** @type {Map<string, {text: string, private: boolean}>} Unsent comments by take. They outlive the player, which a stray Escape closes. */
const drafts = new Map();

/** @type {Map<TakeComment, string>} The comments that are being added or removed, with the IDs of their takes. */
const changing = new Map();

/**
 * @param {[string, string | (() => void)]} entry A format and how to download it.
 * @returns {HTMLElement}
 */
const exportLink = ([format, how]) =>
  typeof how === "string"
    ? link(format.toUpperCase(), how, { icon: "save", look: "plain", download: true })
    : button(format.toUpperCase(), { icon: "save", look: "plain", press: how });

/** Lists a take's comments in timecode order and posts new ones. */
export class CommentPanel {
  /** The take whose comments are shown, or null. */
  take = null;
  #sourceOf;
  /** @type {CommentSource | null} */
  #source = null;
  #viewer;
  /** @type {TakeComment[]} */
  #comments = [];
  #request = 0;
  #timer = 0;
  #timebase = "";

  /**
   * @param {(take: object) => CommentSource | null} sourceOf
   * @param {import("./viewer.js").Viewer} viewer
   */
  constructor(sourceOf, viewer) {
    this.#sourceOf = sourceOf;
    this.#viewer = viewer;
    this.heading = el("h2", "Comments");
    this.list = el("ol", { tabindex: 0 });
    this.error = el("p", { role: "status" });
    this.text = el("textarea", {
      name: "comment",
      rows: 2,
      maxlength: maxLength,
      "aria-label": "Add a comment",
      onfocus: () => viewer.film.speed && viewer.film.step(0),
      oninput: () => this.#saveDraft(),
      onkeydown: (e) => this.#key(e),
    });
    this.private = el("input", { type: "checkbox", onchange: () => this.#saveDraft() });
    this.form = el(
      "div.comment-form",
      this.text,
      el(
        "div.line",
        el("label.inline.small", this.private, "Hide from classmates"),
        button("Comment", { look: "main", press: () => this.#post() }),
      ),
    );
    this.exports = el("p.line.quiet.small");
    this.node = el("div.comments", { role: "region", "aria-label": "Comments", hidden: true });
  }

  /** @param {object | null} take The take whose comments to load. null hides the panel and stops reloading. */
  show(take) {
    this.#source = take && this.#sourceOf(take);
    const next = this.#source ? take : null;
    if (next?.id !== this.take?.id) {
      this.#comments = [];
      this.error.textContent = "";
      const draft = drafts.get(next?.id);
      this.text.value = draft?.text ?? "";
      if (draft) this.private.checked = draft.private;
      this.exports.replaceChildren("Export markers:", ...Object.entries(this.#source?.markers ?? {}).map(exportLink));
      this.node.replaceChildren(...(next ? [this.heading, this.form, this.list, this.error, this.exports] : []));
    }
    this.take = next;
    this.node.hidden = !next;
    this.#draw();
    this.#load();
  }

  focus() {
    if (this.take) this.text.focus();
  }

  /** Updates what depends on the playback position. */
  followPlayhead() {
    if (!this.take) return;
    const { film } = this.#viewer,
      timebase = `${Boolean(film.lead)} ${film.frames} ${film.fps} ${film.exact}`;
    if (timebase !== this.#timebase) {
      this.#timebase = timebase;
      this.#draw();
      return;
    }
    this.text.placeholder = film.lead ? `Add a comment at ${this.#viewer.label(film.frame)}` : "Add a comment";
    for (const row of this.list.children) {
      if (row.dataset.frame === String(film.frame) && !film.speed) row.setAttribute("aria-current", "true");
      else row.removeAttribute("aria-current");
    }
  }

  #saveDraft() {
    drafts.set(this.take.id, { text: this.text.value, private: this.private.checked });
  }

  async #load() {
    const request = ++this.#request;
    clearTimeout(this.#timer);
    if (!this.take) return;
    try {
      const comments = document.hidden ? this.#comments : await this.#source.list();
      if (request !== this.#request) return;
      this.#comments = comments;
      this.error.textContent = "";
      this.#draw();
    } catch (error) {
      if (request !== this.#request) return;
      this.error.textContent = error.status === 0 ? "" : error.message; // The page has a notice.
    }
    this.#timer = setTimeout(() => this.#load(), reloadEvery);
  }

  #draw() {
    const { film, marks } = this.#viewer;
    const pending = [...changing.keys()].filter((comment) => changing.get(comment) === this.take?.id),
      kept = this.#comments.filter((one) => !pending.some(({ id }) => id === one.id)),
      added = pending.filter(
        ({ created, text, after }) => !created && !kept.some((one) => one.mine && one.text === text && one.created > after),
      );
    const comments = [...kept, ...added].sort((a, b) => a.at_ms - b.at_ms);
    const rows = comments.map((comment) => {
      const frame = film.lead?.duration ? film.frameAt(comment.at_ms) : null;
      return {
        id: comment.id,
        comment,
        frame,
        label: frame === null ? "" : this.#viewer.label(frame),
        at: frame / Math.max(1, film.frames - 1),
      };
    });
    this.heading.textContent = rows.length ? `Comments (${rows.length})` : "Comments";
    this.exports.hidden = !rows.length || !film.lead || !this.#source?.markers;
    keep(this.list, rows, "id", ({ comment, frame, label }) =>
      el(
        "li",
        { "data-frame": frame },
        el(
          "div.line",
          el("b.cut", comment.author_name),
          el(
            "time.quiet.small",
            comment.created ? `${day(comment.created)}, ${clock(comment.created)}` : "Sending…",
            comment.private && " · Hidden from classmates",
          ),
          comment.removable &&
            button("Delete comment", { square: true, icon: "bin", look: "plain", acts: true, press: () => this.#confirmRemoval(comment) }),
        ),
        el(
          "p",
          label && el("button.timecode", { type: "button", "aria-label": `Go to ${label}`, onclick: () => film.cue(comment.at_ms) }, label),
          comment.text,
        ),
      ),
    );
    keep(
      marks,
      rows.filter((row) => row.label),
      "id",
      ({ comment, at }) =>
        el("i", { style: { "--at": at }, title: `${comment.author_name}: ${comment.text}`, onclick: () => this.#reveal(comment) }),
    );
    this.followPlayhead();
  }

  /** @param {TakeComment} comment */
  #reveal(comment) {
    this.#viewer.film.cue(comment.at_ms);
    this.list.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest" });
  }

  /** @param {KeyboardEvent} e */
  #key(e) {
    if (e.isComposing || e.keyCode === 229) return; // Only the code marks the key that ends a composition in Safari.
    if (e.key !== "Escape" && (e.key !== "Enter" || e.shiftKey)) return;
    e.preventDefault();
    if (e.key === "Enter") this.#post();
    else this.#viewer.focus();
  }

  async #post() {
    const { take } = this,
      { film } = this.#viewer,
      typed = this.text.value;
    if (!typed.trim()) return;
    const comment = { text: typed.trim(), at_ms: film.lead ? film.position : 0, private: this.private.checked };
    const after = Math.max(0, ...this.#comments.map((one) => one.created));
    this.text.value = "";
    drafts.delete(take.id);
    try {
      await this.#change(
        { ...comment, id: `unsent ${performance.now()}`, author_name: "You", created: 0, after },
        this.#source.add(comment),
      );
    } catch (error) {
      showRefusedText("Your comment wasn't posted", error, typed);
    }
  }

  /** @param {TakeComment} comment */
  #confirmRemoval(comment) {
    dialog({
      title: "Delete this comment?",
      yes: "Delete",
      danger: true,
      body: [el("p", el("b", `${comment.author_name}: `), comment.text), el("p.quiet", "This can't be undone.")],
      do: () => void (this.take && act(this.#change(comment, this.#source.remove(comment)))),
    });
  }

  /** @type {(comment: TakeComment, request: Promise<TakeComment[]>) => Promise<void>} Shows a change while it is being saved. */
  async #change(comment, request) {
    const { take } = this;
    changing.set(comment, take.id);
    this.#draw();
    try {
      const comments = await request;
      if (take.id === this.take?.id) this.#comments = comments;
    } finally {
      changing.delete(comment);
      this.#draw();
      this.#load(); // also discards an older list that is still on its way
    }
  }
}
