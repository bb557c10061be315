// The Update cut offer: where the cut is behind its film.
import { withKey } from "./cut-store.js";
import { swapped, trimmed } from "./cut-timeline.js";
import { popover } from "./popover.js";
import { button, el, icon, keep, parts, toast } from "../parts/dom.js";
import { count } from "../parts/words.js";
import { still } from "../player/still.js";

/** @typedef {import("./cut-timeline.js").Clip} Clip */
/** @typedef {import("./cut-store.js").CutStore} CutStore */
/** @typedef {{key: string, reason: string, from?: string, to?: string}} Update The take `from` leaves the cut, and `to` enters it. If they are equal, it is only a suggestion. */

/** @type {(cut: CutStore, updates: Update[], takes: Clip[]) => Clip[]} A new shot follows the one before it on Film. */
function updatedClips(cut, updates, takes) {
  let { clips } = cut.version;
  for (const { reason, from, to } of updates) {
    const take = takes.find(({ id }) => id === to);
    if (reason === "fill") clips = clips.map((clip) => ({ ...clip, fill: true }));
    else if (reason === "repeat") clips = clips.map((clip) => (clip.id === from ? trimmed(clip, clip.in || 1, clip.out) : clip));
    else if (from) clips = clips.flatMap((clip) => (clip.id !== from ? clip : take ? swapped(clip, take) : []));
    else {
      const numbers = clips.map((clip) => cut.shotNumber(clip)),
        number = cut.shotNumber(take),
        previous = numbers.lastIndexOf(Math.max(...numbers.filter((n) => n < number))),
        at = previous >= 0 ? previous + 1 : numbers.findIndex((n) => n > number);
      clips = clips.toSpliced(at < 0 ? clips.length : at, 0, withKey(take));
    }
  }
  return clips;
}

/** @typedef {{key: string, shot: string, change: string, source?: import("./cut-timeline.js").Source}} Line */

/** @type {(cut: CutStore, update: Update) => Line} */
function describeUpdate(cut, { key, reason, from, to }) {
  if (reason === "fill") return { key, shot: "Thin black bars", change: "Crop clips that nearly fit, so that they fill the frame" };
  const [old, next] = [from, to].map((id) => (cut.sources.get(id)?.n ? `take ${cut.sources.get(id).n}` : "this take"));
  /** @type {any} */
  const take = cut.sources.get(to ?? from) ?? cut.version.clips.find(({ id }) => id === from) ?? {};
  const change = {
    chosen: `Use ${next}, now chosen${cut.sources.has(from) ? `, instead of ${old}` : ""}`,
    final: `Use the full render of ${old}`,
    new: `Add this new shot, using ${next}`,
    rejected: to ? `Use ${next} instead of ${old}, which you rejected` : `Remove ${old}, which you rejected`,
    aside: `Remove ${old}, because you set this shot aside`,
    repeat: "Skip its first frame, which repeats the end of the previous shot",
  }[reason];
  return {
    key,
    change,
    source: cut.sources.get(to ?? from),
    shot: [cut.shotNumber(take) && `Shot ${cut.shotNumber(take)}`, take.shot_title ?? take.name].filter(Boolean).join(" · "),
  };
}

/** Counts the updates, and opens their list. */
export class UpdateButton {
  #editor;
  #button = button([], { "data-cut": "updates" });
  #heading = el("h2");
  #list = el("ul");
  #status = el("span.unseen", { role: "status" });
  #panel = popover(
    this.#button,
    "Updates",
    el(
      "header",
      el("div", this.#heading, el("span.sub", "Trims and comments are kept.")),
      button("Update cut", { look: "main", "data-cut": "update", press: () => this.#apply() }),
    ),
    this.#list,
  );
  node = el("div.cut-updates", { "data-acts": true }, this.#button, this.#panel, this.#status);

  /** @param {import("./cut-editor.js").Editor} editor */
  constructor(editor) {
    this.#editor = editor;
  }

  draw() {
    const { cut, readOnly } = this.#editor,
      lines = readOnly ? [] : cut.updates.map((update) => describeUpdate(cut, update));
    const origin = lines.some(({ key }) => /^(fill|repeat)/.test(key)) ? "available" : "from Film",
      heading = lines.length ? `${count(lines.length, "update")} ${origin}` : "";
    if (this.#heading.textContent !== heading) this.#heading.textContent = this.#status.textContent = heading;
    const isCurrent = !lines.length && !readOnly;
    parts(this.#button, [
      ["icon", isCurrent ? "check" : "retry", icon],
      ["current", isCurrent, () => el("span", "Up to date")],
      ["behind", !isCurrent, () => el("span", "Update", el("span.long-label", " cut"))],
      ["count", lines.length || null, (n) => el("span.update-count", n)],
    ]);
    if (!lines.length) this.#panel.togglePopover(false);
    this.#button.title = isCurrent ? "No new updates from Film" : heading;
    this.#button.ariaDisabled = String(!lines.length);
    this.#button.popoverTargetElement = lines.length ? this.#panel : null;
    keep(this.#list, lines, "key", ({ key, shot, change, source }) =>
      el(
        "li",
        source && still(source),
        el("p", el("b", shot), el("span.sub", change)),
        // The second click of a double click would reach the next row.
        button("Decline", {
          look: "plain",
          title: "Don't offer this update again",
          press: (event) => event.detail < 2 && this.#decline(key),
        }),
      ),
    );
  }

  #apply() {
    const { cut } = this.#editor,
      shown = cut.updates;
    this.#editor.withClips(shown.map(({ to }) => to).filter(Boolean), (takes) => {
      const updates = shown.filter(({ key }) => cut.version.offered?.includes(key));
      if (updates.length) this.#decide({ clips: updatedClips(cut, updates, takes), offered: [] }, "Cut updated.");
    });
  }

  /** @param {string} key */
  #decline(key) {
    const { offered, declined = [] } = this.#editor.cut.version;
    this.#button.focus(); // The row is about to be removed.
    this.#decide(
      { offered: offered.filter((other) => other !== key), declined: [...declined, key] },
      "This update won't be offered again.",
    );
  }

  /** @type {(change: Partial<import("./cut-store.js").Version>, done: string) => void} */
  #decide(change, done) {
    this.#editor.change(change);
    const { cut } = this.#editor,
      { version } = cut;
    toast(done, () => (cut.version === version ? cut.undo() : toast("The cut has changed since. Use the toolbar's Undo button.")));
  }
}
