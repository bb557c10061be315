// Plays up to four takes together on one clock, so that the best can be starred.
import { closeOnBack } from "./back.js";
import { differences, facts, marked } from "./differ.js";
import { $, button, el } from "../parts/dom.js";
import { Film } from "./film.js";
import { get } from "../parts/gate.js";
import { Medium } from "./medium.js";
import { called, shotOf, title } from "../parts/take-names.js";
import { Viewer } from "./viewer.js";

const maxDifferences = 2; // in one label

/**
 * Describes, for each take, the settings in which the takes differ.
 * @param {any[]} details Their responses to GET takes/ID.
 * @returns {string[]}
 */
function describeDifferences(details) {
  const [first] = details;
  const pairs = details.map((take) => differences(facts(first, first), facts(take, take), first.nodes, take.nodes).differ);
  const firstValues = new Map(pairs.flat().map(([name, value]) => [name, value]));
  const seedDiffers = firstValues.has("Seed");
  const names = [...firstValues.keys()]
    .filter((name) => name === "Seed" || !(seedDiffers && /seeds?$/i.test(name)))
    .slice(0, maxDifferences);
  /** @type {(i: number, name: string) => string} */
  const valueOf = (i, name) => pairs[i].find((row) => row[0] === name)?.[2] ?? firstValues.get(name);
  return details.map((_, i) =>
    names
      .map((name) => {
        const value = valueOf(i, name),
          other = details.map((__, j) => valueOf(j, name)).find((v) => v !== value) ?? "";
        const ownWords =
          /prompt|: Text$/i.test(name) &&
          marked(value, other)
            .filter((word) => word instanceof Element)
            .map((word) => word.textContent)
            .join(" ");
        const short = name
          .replace(/: Value$/, "")
          .split(": ")
          .at(-1); // a node's title would push the value out of sight
        return ownWords ? `${short}: … ${ownWords}` : `${short} ${value || "none"}`;
      })
      .join(" · "),
  );
}

/**
 * Returns a view of a video that ignores every command. A Film follows its lead with one other video only, so
 * each further video gets its own Film, with this view as its lead.
 * @param {HTMLVideoElement} video
 * @returns {object}
 */
const readOnly = (video) =>
  new Proxy(
    { play: async () => {}, pause() {}, wanted: undefined },
    { get: (own, key) => Reflect.get(Object.hasOwn(own, key) ? own : video, key), set: () => true },
  );

/**
 * @typedef {object} Options
 * @property {(take: any) => void} open Opens a take in the player.
 * @property {(take: any, mark: string) => Promise<unknown>} mark Sets take.mark immediately, and resets it if it can't be saved.
 */

/**
 * Opens takes side by side.
 * @param {any[]} takes Two to four.
 * @param {Options} options
 */
export function playTogether(takes, options) {
  new Variations(takes, options).open();
}

class Variations {
  /** @type {Film[]} */
  #followers = [];
  /** @type {Medium | undefined} It sets the clock and is the one that is heard. */
  #lead;

  /**
   * @param {any[]} takes
   * @param {Options} options
   */
  constructor(takes, options) {
    this.takes = takes;
    this.options = options;
    this.oneShot = takes.every((take) => take.shot_id === takes[0].shot_id);
    this.box = el("dialog.player.variations", {
      "aria-label": "Variations",
      tabindex: -1,
      onkeydown: (/** @type {KeyboardEvent} */ e) => this.#key(e),
      onclose: () => this.#closed(),
    });
    this.toasts = $("#toasts");
    this.viewer = new Viewer(this.box, {
      onChange: () => this.#follow(),
      shortcuts: () => [[takes.map((_, i) => i + 1).join(" "), "Star a take"]],
    });
    this.tiles = takes.map((take, i) => this.#tile(take, i));
  }

  open() {
    const { box, takes, tiles, viewer } = this;
    viewer.stage.append(...tiles.map((tile) => tile.node));
    box.append(
      el(
        "header",
        button("Close", { square: true, icon: "back", look: "plain", press: () => box.close() }),
        el("h1.cut", this.oneShot ? `${shotOf(takes[0])} · ${takes.length} takes` : `${takes.length} takes`),
        el("p.quiet.small.hint", `Press 1 to ${takes.length} to star a take.`),
      ),
      viewer.node,
      this.toasts,
    ); // a toast outside a modal dialog can't be clicked
    document.body.append(box);
    box.showModal();
    closeOnBack(box);
    this.#setLead();
    if (!matchMedia("(prefers-reduced-motion: reduce)").matches) viewer.film.play();
    viewer.focus();
    Promise.all(takes.map((take) => get(`takes/${encodeURIComponent(take.id)}`).catch(() => take))).then((details) => {
      describeDifferences(details).forEach((text, i) => Object.assign(tiles[i].label, { textContent: text, title: text }));
    });
  }

  /**
   * @param {any} take
   * @param {number} index
   */
  #tile(take, index) {
    const name = this.oneShot ? called(take) : title(take);
    const medium = new Medium(take, () => this.#dropUnplayable()),
      label = el("span.quiet.cut");
    /** @type {(words: string, icon: string, press: () => void, more?: object) => HTMLElement} */
    const control = (words, icon, press, more) => button(words, { square: true, icon, look: "plain", press, ...more });
    const star = control(`Star ${name}`, "star", () => this.#star(index), {
      class: "button star",
      "aria-pressed": String(take.mark === "star"),
    });
    const listen = control(`Listen to ${name}`, "volume", () => this.#setLead(medium), { class: "button listen" });
    const open = control(`Open ${name} in the player`, "full", () => {
      this.box.addEventListener("close", () => this.options.open(take));
      this.box.close();
    });
    const node = el(
      "figure",
      medium.node,
      el("figcaption", el("kbd", String(index + 1)), el("p", el("b.cut", name), label), listen, star, open),
    );
    return { node, medium, label, star, listen };
  }

  /** A video that turns out to be unplayable must not hold up the others. */
  #dropUnplayable() {
    const playable = this.tiles.filter((tile) => tile.medium.video).length;
    if (this.box.open && this.#lead && playable !== this.#followers.length + 1) this.#setLead();
  }

  /** @param {Medium} [chosen] By default the longest, so that every take is seen to its end. */
  #setLead(chosen) {
    const { film } = this.viewer,
      { frame, playing } = film;
    const videos = this.tiles.map((tile) => tile.medium).filter((medium) => medium.video);
    const lead = chosen ?? videos.toSorted((a, b) => (b.take.length_ms ?? 0) - (a.take.length_ms ?? 0))[0];
    for (const follower of this.#followers) follower.pause();
    this.#lead = lead;
    this.#followers = videos
      .filter((medium) => medium !== lead)
      .map(({ video }) => {
        const follower = new Film(() => {});
        video.muted = true;
        follower.take(readOnly(lead.video), video, lead.head);
        return follower;
      });
    this.viewer.attach(lead);
    for (const { medium, listen } of this.tiles) {
      listen.hidden = !medium.video || videos.length < 2;
      listen.setAttribute("aria-pressed", String(medium === lead));
    }
    film.go(frame);
    if (playing) film.play();
  }

  #follow() {
    for (const follower of this.#followers) {
      const { film } = this.viewer;
      if (film.playing) follower.play(film.speed);
      else {
        follower.pause();
        follower.go(film.frame);
      }
    }
  }

  /** @param {number} index */
  #star(index) {
    const take = this.takes[index],
      show = () => this.tiles[index].star.setAttribute("aria-pressed", String(take.mark === "star"));
    this.options.mark(take, take.mark === "star" ? "" : "star").then(show);
    show();
  }

  /** @param {KeyboardEvent} e */
  #key(e) {
    const index = Number(e.key) - 1;
    if (!this.takes[index] || e.ctrlKey || e.metaKey || e.altKey) this.viewer.key(e);
    else if (!e.repeat) this.#star(index);
  }

  #closed() {
    for (const film of [this.viewer.film, ...this.#followers.splice(0)]) film.pause();
    for (const { medium } of this.tiles) medium.drop();
    document.body.append(this.toasts);
    this.box.remove();
  }
}
