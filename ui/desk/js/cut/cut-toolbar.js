// The row above the picture: the film's title and format, its history, and updating, exporting and rendering.
import { chooseFormat, formatLabel } from "./cut-format.js";
import { fps } from "./cut-timeline.js";
import { UpdateButton } from "./cut-updates.js";
import { duration, openVersions, versionLabel } from "./cut-versions.js";
import { RenderButton } from "./render-cut.js";
import { connection, onConnection } from "../parts/connection.js";
import { act, button, el, menu } from "../parts/dom.js";
import { exportButton, exportForEditing } from "../parts/exports.js";
import { FilmTitle } from "../parts/film-list.js";
import { unreachable } from "../parts/gate.js";
import { count, timecode } from "../parts/words.js";

export class Toolbar {
  #editor;
  #saved = el("span#saved", { role: "status" });
  /** The version, format and files that were last drawn. */
  #drawn;
  summary = el("span#summary.cut", "Loading…");

  /** @param {import("./cut-editor.js").Editor} editor */
  constructor(editor) {
    const { cut } = editor;
    this.#editor = editor;
    /** @type {(action: () => unknown) => () => unknown} Wraps an action that uses the server's copy of the cut. */
    const whenSaved = (action) => () => {
      editor.film.step(0);
      return act(cut.saved().then(action));
    };
    /** @type {(label: string, icon: string, name: string, press: () => unknown) => HTMLButtonElement} */
    const tool = (label, icon, name, press) => button(label, { square: true, look: "plain", icon, "data-cut": name, press });
    const listVersions = () =>
      openVersions(this.versions.offsetWidth ? this.versions : this.more, (version) => act(cut.view(version.id, versionLabel(version))));
    this.title = new FilmTitle(
      () => cut.load(),
      () => cut.saved(),
    );
    this.format = button(el("span"), {
      after: "down",
      look: "plain",
      title: "Change the film's format",
      "data-cut": "format",
      press: whenSaved(() => chooseFormat(cut.format, () => cut.load())),
    });
    this.undo = tool("Undo", "undo", "undo", () => cut.undo());
    this.redo = tool("Redo", "redo", "redo", () => cut.redo());
    for (const step of [this.undo, this.redo]) step.toggleAttribute("data-repeats");
    this.versions = tool("Earlier versions", "clock", "versions", whenSaved(listVersions));
    this.more = tool("More actions", "more", "more", () => this.#openMenu());
    const renderInFull = async ({ asIs = false } = {}) =>
      (await import("../parts/render-dialog.js").catch(unreachable)).askWhen({ asIs, queued: () => cut.load() });
    this.inFull = button("Render in full", { look: "plain", acts: true, "data-cut": "in-full", press: whenSaved(renderInFull) });
    this.updates = new UpdateButton(editor);
    this.export = /** @type {HTMLButtonElement} */ (exportButton(whenSaved(exportForEditing)));
    this.render = new RenderButton(whenSaved, renderInFull, () => cut.load());
    onConnection(() => this.#drawn && this.draw());
    this.node = el(
      "div.cut-toolbar",
      el("div.cut-name", el("h1.unseen", "Cut"), this.title.node, this.format, el("p.quiet", this.summary, this.#saved)),
      this.inFull,
      el("div#cut-actions", this.undo, this.redo, this.versions, this.more),
      el("div#deliver", this.updates.node, this.export, this.render.node),
    );
  }

  #openMenu() {
    const editor = this.#editor,
      { declined } = editor.cut.version;
    /** @type {(control: HTMLButtonElement, icon: string, words: string) => object} Stands in for a button that a narrow window hides. */
    const overflow = (control, icon, words) => !control.offsetWidth && !control.disabled && { icon, words, run: () => control.click() };
    const edits = [
      { icon: "star", words: "Start again from starred takes", run: () => act(editor.startAgain()) },
      declined?.length > 0 && {
        icon: "retry",
        words: "Show declined updates",
        run: () => editor.change({ offered: declined, declined: [] }),
      },
      "-",
      { icon: "bin", words: "Remove all clips", danger: true, run: () => editor.edit([]) },
    ];
    menu(this.more, [
      !editor.readOnly && overflow(this.inFull, "clock", "Render in full"),
      overflow(this.export, "save", "Export for editing"),
      overflow(this.versions, "clock", "Earlier versions"),
      overflow(this.format, "film", `Format: ${this.format.textContent}`),
      ...(editor.readOnly ? ["This cut is read-only"] : edits),
    ]);
  }

  draw() {
    const { cut, timeline, readOnly } = this.#editor,
      { version, state } = cut,
      { clips, frames, rate } = timeline;
    const drafts = clips.filter((clip) => clip.source?.draft).length,
      format = formatLabel(cut.format);
    const facts = [count(clips.length, "clip"), duration(Math.round(frames / fps(rate))), drafts && count(drafts, "draft")];
    const isUnsaved = state !== "saved" && (state !== "saving" || connection.offline),
      origin = cut.revision ? "Saved" : clips.length && !drafts ? "From your starred takes" : "", // There isn't room for both.
      saved = isUnsaved ? "Not saved" : state === "saving" ? "Saving…" : origin;
    this.#saved.classList.toggle("unsaved", isUnsaved);
    this.title.draw(version.title === "My cut" ? "" : version.title); // what the server calls an untitled film's cut
    this.summary.textContent = clips.length ? facts.filter(Boolean).join(" · ") : "No clips yet";
    this.summary.title = `Duration: ${timecode(frames, Math.round(fps(rate)))}`;
    if (this.#saved.textContent !== saved) this.#saved.textContent = saved;
    this.format.firstChild.textContent = format;
    this.format.disabled = readOnly;
    this.undo.disabled = !cut.past.length || readOnly;
    this.redo.disabled = !cut.future.length || readOnly;
    this.export.disabled = this.render.disabled = !clips.length || Boolean(cut.viewing);
    this.inFull.hidden = this.inFull.disabled = readOnly || !clips.some(({ source }) => source?.draft && !source.version_of);
    this.updates.draw();
    if (cut.viewing) return;
    const content = String([format, version.clips.map(({ id }) => id)]); // A take's new version changes only its ID.
    if (this.#drawn && (this.#drawn.version !== version || this.#drawn.content !== content)) this.render.dismiss();
    this.#drawn = { version, content };
  }
}
