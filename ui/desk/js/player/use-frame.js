// The player's buttons that start a new take from what it shows.
import { button, el } from "../parts/dom.js";
import { get } from "../parts/gate.js";
import { inputOf, lastFrame } from "../form/input-picker.js";

/** @typedef {import("../form/input-picker.js").Input} Input */

/** @type {Promise<boolean> | undefined} */
let footageWanted;

/** Reports whether any template takes a video. */
function templatesTakeFootage() {
  footageWanted ??= get("new/templates").then(
    ({ templates }) => templates.some((/** @type {{inputs?: string[]}} */ t) => t.inputs?.includes("video")),
    () => {
      footageWanted = undefined;
      return false;
    },
  );
  return footageWanted;
}

/** UseFrame offers the actions that suit the take or upload on the stage. */
export class UseFrame {
  node = el("div.use-frame", { "data-acts": true, hidden: true });
  #status = el("p.small", { role: "status" });
  /** @type {any} */
  #medium;
  #layout = "";

  /**
   * @param {import("./film.js").Film} film
   * @param {(input: Input) => unknown} [use] Without it, nothing is offered.
   */
  constructor(film, use) {
    this.film = film;
    this.use = use;
  }

  /**
   * Call this again whenever more is known about the file.
   * @param {any} medium The Medium on the stage, or null.
   */
  show(medium) {
    const actions = medium && this.use ? this.#actions(medium) : [],
      layout = actions.map(([words]) => words).join();
    if (medium === this.#medium && layout === this.#layout) return;
    this.#medium = medium;
    this.#layout = layout;
    this.#status.textContent = "";
    this.node.hidden = !actions.length;
    this.node.replaceChildren(...actions.map(([words, press], i) => button(words, { look: i ? null : "main", press })), this.#status);
    if (!actions.length || medium.take.kind !== "film") return;
    templatesTakeFootage().then((wanted) => {
      if (!wanted || medium !== this.#medium || layout !== this.#layout || this.node.querySelector("[data-whole]")) return;
      this.#status.before(button("Use whole video", { "data-whole": true, press: () => this.use(inputOf(medium.take)) }));
    });
  }

  /**
   * @param {any} medium
   * @returns {[string, () => unknown][]}
   */
  #actions({ take, video, seen }) {
    const from = (/** @type {number} */ frame) => () => this.use(inputOf(take, frame));
    /** @type {[string, () => unknown]} */
    const last = ["Continue from last frame", from(lastFrame)];
    if (take.kind === "sound") return [["Use this audio", from(undefined)]];
    if (video) return [["Use this frame", () => this.#useShown()], last];
    if (take.sequence) return [["Use this frame", from(0)], last];
    if (take.kind === "film" || seen.frames > 1) return [last]; // there is no frame to pause on
    return take.kind === "picture" ? [["Use this image", from(undefined)]] : [];
  }

  async #useShown() {
    const medium = this.#medium;
    this.film.step(0); // pauses, and shows the frame that the counter names
    await medium.head;
    if (medium !== this.#medium || !this.node.isConnected) return;
    if (this.film.exact) this.use(inputOf(medium.take, this.film.frame));
    else this.#status.textContent = "Couldn't read this video's frame rate. Reload the page and try again.";
  }
}
