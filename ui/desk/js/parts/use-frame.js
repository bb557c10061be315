// The player's buttons that start a new shot from what it shows.
import { button, el } from "./dom.js";
import { get, post } from "./gate.js";

/** @typedef {{kind: "image" | "video" | "audio", value: string, label: string, thumbnail?: string}} Input */

const lastFrame = -1;
const loadsDirectly = /\.(png|jpe?g|webp)$/i; // ComfyUI's Load Image reads these

/** @type {Promise<boolean> | undefined} */
let footageWanted;

/** Reports whether any template takes a video. */
function templatesTakeFootage() {
  footageWanted ??= get("new/templates").then(({ templates }) => templates.some((/** @type {{inputs?: string[]}} */ t) => t.inputs?.includes("video")), () => {
    footageWanted = undefined;
    return false;
  });
  return footageWanted;
}

/** @type {(take: any) => boolean} Shared takes and those on the dashboard have routes of their own. */
export const isOwn = (take) => !take.route && ["output", "input"].includes(take.file.type);

/** @type {(file: {subfolder?: string, filename: string}) => string} */
const pathOf = ({ subfolder, filename }) => (subfolder ? `${subfolder}/${filename}` : filename);

/** UseFrame offers the actions that suit the take or upload on the stage. */
export class UseFrame {
  node = el("div.use-frame", { "data-acts": true, hidden: true });
  #status = el("p.small", { role: "status" });
  /** @type {any} */
  #medium;
  #label = "";
  #layout = "";
  #busy = false;

  /** @param {import("./film.js").Film} film */
  constructor(film) {
    this.film = film;
  }

  /**
   * Call this again whenever more is known about the file.
   * @param {any} medium The Medium on the stage, or null.
   * @param {string} label
   */
  show(medium, label) {
    const actions = medium && isOwn(medium.take) ? this.#actions(medium) : [], layout = actions.map(([words]) => words).join();
    this.#label = label;
    if (medium === this.#medium && layout === this.#layout) return;
    this.#medium = medium;
    this.#layout = layout;
    this.#say("");
    this.node.hidden = !actions.length;
    this.node.replaceChildren(...actions.map(([words, input], i) => button(words, { look: i ? null : "main", press: () => this.#start(input) })), this.#status);
    if (!actions.length || medium.take.kind !== "film") return;
    templatesTakeFootage().then((wanted) => {
      if (!wanted || medium !== this.#medium || layout !== this.#layout || this.node.querySelector("[data-whole]")) return;
      this.#status.before(button("Use whole video", { "data-whole": true, press: () => this.#start(() => this.#whole("video")) }));
    });
  }

  /**
   * @param {any} medium
   * @returns {[string, () => Input | Promise<Input>][]}
   */
  #actions({ take, video, seen }) {
    /** @type {[string, () => Promise<Input>]} */
    const last = ["Continue from last frame", () => this.#extract(lastFrame)];
    if (take.kind === "sound") return [["Use this audio", () => this.#whole("audio")]];
    if (video) return [["Use this frame", () => this.#extractShown()], last];
    if (take.sequence) return [["Use this frame", () => this.#extract(0)], last];
    if (take.kind === "film" || seen.frames > 1) return [last]; // there is no frame to pause on
    if (take.kind !== "picture") return [];
    return [["Use this image", () => (loadsDirectly.test(take.file.filename) ? this.#whole("image") : this.#extract(0))]];
  }

  /** @type {(kind: Input["kind"]) => Input} */
  #whole(kind) {
    const { take } = this.#medium, { file } = take;
    const picture = kind === "image" ? { small: "400" } : take.poster && { poster: "1" };
    const thumbnail = picture ? `../view?${new URLSearchParams({ ...file, ...picture, v: take.v ?? "" })}` : undefined;
    return { kind, value: pathOf(file) + (file.type === "input" ? "" : " [output]"), label: this.#label, thumbnail };
  }

  async #extractShown() {
    const medium = this.#medium;
    await medium.head;
    if (medium !== this.#medium || !this.film.exact) throw new Error("Couldn't read this video's frame rate. Reload the page and try again.");
    return this.#extract(this.film.frame);
  }

  /** @type {(frame: number) => Promise<Input>} */
  async #extract(frame) {
    const { id, file } = this.#medium.take;
    this.#say("Extracting the frame…");
    return { kind: "image", ...await post("frames", { frame, ...(file.type === "input" ? { upload: pathOf(file) } : { take: id }) }) };
  }

  /** @param {() => Input | Promise<Input>} prepare */
  async #start(prepare) {
    if (this.#busy) return;
    const medium = this.#medium, isShown = () => medium === this.#medium && this.node.isConnected;
    this.#busy = true;
    if (this.film.lead) this.film.step(0); // pauses, and shows the frame that the counter names
    try {
      const [input, { newTake }] = await Promise.all([prepare(), import("./new-take.js")]);
      this.#say("");
      if (isShown()) newTake({ input });
    } catch (e) {
      this.#say(isShown() ? /** @type {Error} */ (e).message : "", true);
    } finally {
      this.#busy = false;
    }
  }

  /**
   * @param {string} words
   * @param {boolean} [failed]
   */
  #say(words, failed = false) {
    this.#status.textContent = words;
    this.#status.toggleAttribute("data-failed", failed);
  }
}
