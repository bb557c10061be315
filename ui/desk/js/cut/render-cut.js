// Renders the cut on the server, and shows how far it is.
import { onWorkChange } from "../parts/changes.js";
import { act, button, dialog, el, icon, link, parts } from "../parts/dom.js";
import { gapWarning } from "../parts/exports.js";
import { get, post, withFilm } from "../parts/gate.js";
import { about, count } from "../parts/words.js";

/**
 * @typedef {object} Status The response to GET cut/render.
 * @property {"" | "waiting" | "rendering" | "done" | "failed"} state
 * @property {number} [others]
 * @property {number} [seconds_left]
 * @property {number} [frames]
 * @property {number} [rendered]
 * @property {string} [id]
 * @property {string} [reason] Why the time left is unknown.
 * @property {string} [take]
 * @property {string} [error]
 */

const route = "cut/render";
const pollInterval = 1000; // milliseconds

/** @type {(status: Status) => boolean} */
const isActive = ({ state }) => state === "waiting" || state === "rendering";

/** RenderPanel starts a render and follows it, wherever it was started. Without arguments it only shows progress and failures. */
export class RenderPanel {
  node = el("div.stack", { "data-render": "", hidden: true });
  /** @type {Status} */
  #status = { state: "" };
  #timer = 0;
  #starting = false;
  #version = 0; // changes with each request, so that a late response is ignored

  /**
   * @param {(action: () => unknown) => () => unknown} [whenSaved] Delays an action until the cut is saved.
   * @param {() => Promise<string[]>} [gaps] Names the files that the cut is missing.
   */
  constructor(whenSaved, gaps) {
    this.button =
      whenSaved && button("Render cut", { icon: "film", acts: true, "data-cut": "render", press: whenSaved(() => this.#start(gaps)) });
    onWorkChange(["films"], () => this.#poll());
    this.#poll();
  }

  /** @param {() => Promise<string[]>} findGaps */
  async #start(findGaps) {
    if (this.#starting || isActive(this.#status) || document.querySelector("dialog[open]")) return; // a double click
    this.#starting = true;
    try {
      const gaps = await findGaps();
      if (!gaps.length) await this.#send(route);
      else
        dialog({
          title: "Render with missing files?",
          yes: "Render anyway",
          body: el("p", gapWarning(gaps)),
          do: () => void act(this.#send(route)),
        });
    } finally {
      this.#starting = false;
    }
  }

  /** @param {string} path */
  async #send(path) {
    const status = await post(path, path === route ? {} : { id: this.#status.id });
    this.#version++;
    this.#show(status);
  }

  async #poll() {
    const version = ++this.#version,
      status = await get(route).catch(() => this.#status);
    if (version === this.#version) this.#show(status);
  }

  /** @param {Status} latest A finished render is announced only on the Cut page that saw it running. */
  #show(latest) {
    /** @type {Status} */
    const status = latest.state === "done" && !(this.button && (this.#status.state || this.#starting)) ? { state: "" } : latest;
    this.#status = status;
    clearTimeout(this.#timer);
    if (isActive(status)) this.#timer = setTimeout(() => this.#poll(), pollInterval);
    if (this.button) this.button.disabled = isActive(status);
    this.node.hidden = !status.state;
    this.node.dataset.render = status.state;
    parts(this.node, [["status", isActive(status) ? "active" : status.state !== "" && status, () => this.#notice(status)]]);
    if (!isActive(status)) return;
    const { others, reason, rendered = 0, frames, seconds_left: left = 0 } = status;
    const turns = others ? `, taking turns with ${count(others, "other participant")}` : "";
    const progress = `Rendering: ${Math.floor((99 * rendered) / frames)}%${reason ? `. ${reason}` : `, ${about(left)} left${turns}.`}`;
    const hint = this.button ? " You can leave this page: the result will be at the top of Film." : "";
    this.node.querySelector("p").textContent = `${progress}${hint} Later edits aren't included.`;
  }

  /** @param {Status} status */
  #notice(status) {
    const close = button("Dismiss", { square: true, icon: "close", look: "plain", press: () => act(this.#send(`${route}/cancel`)) });
    if (status.state === "failed")
      return el("div.notice", { "data-tone": "bad", role: "alert" }, icon("alert"), el("p", status.error), close);
    if (status.state === "done") {
      return el(
        "div.notice",
        { "data-tone": "go", role: "status" },
        icon("film"),
        el("p", "Your cut is rendered. It's at the top of Film, ready to share or download."),
        link("Open render", withFilm(`film#${status.take}`), { look: "main" }),
        close,
      );
    }
    return el("div.notice", icon("clock"), el("p"), button("Stop", { press: () => act(this.#send(`${route}/cancel`)) }));
  }
}
