// The panel for the shot under the playhead: its trim, its position and its other takes.
import { mismatch, rateLabel } from "./cut-format.js";
import { fps, nameOf } from "./cut-timeline.js";
import { button, el, icon, keep } from "../parts/dom.js";
import { still } from "../player/still.js";
import { timecode } from "../parts/words.js";

/** @typedef {import("./cut-timeline.js").Placed} Placed */
/** @typedef {import("./cut-timeline.js").Source} Source */

const stillSliderSeconds = 20;
const maxTakes = 60;

/**
 * @typedef {object} Actions Each applies to the selected shot.
 * @property {(edge: "in" | "out") => void} mark
 * @property {(edge: "in" | "out", frame: number) => void} trim Previews a trim.
 * @property {() => void} commit
 * @property {() => void} reset
 * @property {(by: number) => void} nudge
 * @property {() => void} remove
 * @property {(muted: boolean) => void} mute
 * @property {() => void} editCard
 * @property {(id: string) => void} swap
 */

export class Inspector {
  #actions;
  #name = el("h2");
  #about = el("p.quiet.small");
  #mismatch = el("p.mismatch.small");
  #takes = el("div.sources");
  #others = el("section.stack", { "data-acts": true }, el("h3", "Swap for another take"), this.#takes);

  /** @param {Actions} actions */
  constructor(actions) {
    this.#actions = actions;
    const action = (words, name, press, more = {}) => button(words, { "data-cut": name, press, ...more });
    /** @type {(edge: "in" | "out", label: string) => HTMLInputElement} */
    const slider = (edge, label) =>
      el("input", {
        type: "range",
        "aria-label": label,
        "data-cut": edge,
        oninput: (event) => actions.trim(edge, Number(event.target.value)),
        onchange: actions.commit,
      });
    this.sliders = { in: slider("in", "In point"), out: slider("out", "Out point") };
    this.bar = el("div.trim-bar", { "data-acts": true }, this.sliders.in, this.sliders.out);
    this.times = { in: el("dd"), out: el("dd"), length: el("dd") };
    this.reset = action("Reset trim", "reset", actions.reset, { square: true, icon: "retry" });
    this.markIn = action(["Set in", el("kbd", { "aria-hidden": "true" }, "I")], "set-in", () => actions.mark("in"));
    this.trim = el(
      "section.stack",
      this.bar,
      el(
        "dl.trim-times",
        el("div", el("dt", "In"), this.times.in),
        el("div", el("dt", "Out"), this.times.out),
        el("div", el("dt", "Duration"), this.times.length),
      ),
      el(
        "div.line",
        { "data-acts": true },
        this.markIn,
        action(["Set out", el("kbd", { "aria-hidden": "true" }, "O")], "set-out", () => actions.mark("out")),
        this.reset,
      ),
    );
    this.muted = el("input", { type: "checkbox", "data-cut": "mute", onchange: () => actions.mute(this.muted.checked) });
    this.mute = el("label.choice", { "data-acts": true }, this.muted, "Mute this shot");
    this.card = action("Edit text", "edit-card", actions.editCard, { acts: true });
    this.node = el(
      "section.inspector",
      { "aria-label": "Selected shot" },
      el("header", this.#name, this.#about, this.#mismatch),
      this.card,
      this.trim,
      this.mute,
      el(
        "div.line",
        { "data-acts": true },
        action("Earlier", "earlier", () => actions.nudge(-1), { icon: "back" }),
        action("Later", "later", () => actions.nudge(1), { after: "next" }),
        action("Remove from cut", "remove", actions.remove, { square: true, icon: "bin" }),
      ),
      this.#others,
    );
  }

  /**
   * @param {Placed | undefined} clip
   * @param {string} position Such as "Shot 2", or "" for a clip that isn't one of the film's shots.
   * @param {Source[]} sources
   * @param {import("./cut-timeline.js").Format} cutFormat
   */
  draw(clip, position, sources, cutFormat) {
    this.node.toggleAttribute("data-empty", !clip);
    if (!clip) return;
    const { source, rate } = clip,
      base = Math.max(1, Math.round(fps(rate))),
      shot = source?.shot_id ?? clip.shot_id;
    this.#name.textContent = nameOf(clip);
    this.card.hidden = !clip.card;
    this.mute.hidden = !source || Boolean(clip.still);
    this.muted.checked = Boolean(clip.muted);
    const format = [clip.still ? "Still" : rateLabel(rate), clip.width > 0 && `${clip.width} × ${clip.height}`];
    this.#about.textContent = [position, ...(source ? format : ["Deleted or replaced"])].filter(Boolean).join(" · ");
    this.#mismatch.textContent = source ? mismatch(clip, cutFormat) : "";
    this.trim.hidden = !source;
    this.sliders.in.hidden = this.reset.hidden = Boolean(clip.still);
    const max = clip.still ? Math.max(clip.out, stillSliderSeconds * base) : clip.frames;
    const labels = { in: clip.in, out: clip.out, length: clip.out - clip.in };
    for (const [name, frames] of Object.entries(labels)) this.times[name].textContent = timecode(frames, base);
    for (const edge of ["in", "out"]) {
      Object.assign(this.sliders[edge], { max, value: clip[edge], ariaValueText: this.times[edge].textContent });
      this.bar.style.setProperty(`--${edge}`, clip[edge] / max);
    }
    const others = sources
      .filter((one) => one.id !== clip.id && (one.final_of === clip.id || (shot && one.shot_id === shot)))
      .slice(0, maxTakes);
    this.#others.hidden = !others.length;
    keep(this.#takes, others, "id", (one) =>
      sourceButton(one, "Swap for", { "data-swap": one.id, onclick: () => this.#actions.swap(one.id) }),
    );
  }
}

/** @type {(source: Source, verb: string, attributes: object) => HTMLElement} */
export function sourceButton(source, verb, attributes) {
  const picture = still(source),
    { shot_title: shot = source.name, n } = source;
  if (source.final_of) picture.append(el("span.sort", "Final"));
  return el(
    "button.source",
    { type: "button", title: `${verb} ${source.name}`, ...attributes },
    el("span.unseen", `${verb} `),
    picture,
    el("span.line", source.starred && icon("star"), el("span.cut", shot), n && el("span.quiet", ` take ${n}`)),
  );
}
