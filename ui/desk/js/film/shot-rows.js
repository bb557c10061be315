// The shots, one row each. Only the rows near the window have tiles.
import { $, button, el, parts } from "../parts/dom.js";
import { count } from "../parts/words.js";
import { isFiltering, selectAll, setFilter, visibleShots } from "./filter.js";
import { jobTiles } from "./job-tiles.js";
import { Places, holdInPlace, isAimedAt } from "./places.js";
import { rendersHeading } from "./renders.js";
import { acceptDrops, draggable, moveBy, shotMenu } from "./shot-actions.js";
import { changed, findShot, state } from "./state.js";
import { batchWith, togetherButton } from "./take-actions.js";
import { takeTile } from "./take-tile.js";

/** @typedef {import("./state.js").Shot & {rejected?: number}} Shot */
/** @typedef {import("./prompt-bar.js").PromptBar} Bar */

const pageSize = 48; // takes that each click on the last tile adds
const firstRows = 5; // get their tiles in the first frame, before the observer reports
const phoneWidth = 820,
  rowStart = 660,
  tileWidth = 185; // pixels

/** @type {() => number} How many tiles fit beside the chosen take. */
const slots = () => (innerWidth <= phoneWidth ? 2 : Math.max(2, Math.floor((innerWidth - rowStart) / tileWidth)));

class Row {
  words = el("div.words");
  tiles = el("div.takes");
  node = el("li.shot", this.words, this.tiles);
  places = new Places();
  isNear = false;
  limit = 0; // takes to show, once the row is expanded
  /** @type {Shot} */
  shot;

  /**
   * @param {string} id
   * @param {Bar} bar
   */
  constructor(id, bar) {
    this.bar = bar;
    acceptDrops(this.node, id);
    this.tiles.addEventListener("pointerleave", () => $(".gap", this.tiles) && changed());
    this.words.addEventListener("click", (e) => !e.target.closest("button") && getSelection().isCollapsed && bar.select(id));
    this.node.addEventListener("keydown", (e) => {
      const by = e.altKey && { ArrowUp: -1, ArrowDown: 1 }[e.key];
      if (!by || document.body.hasAttribute("data-download-only")) return;
      e.preventDefault();
      moveBy(this.shot, by);
    });
  }

  /** @param {Shot} shot */
  draw(shot = this.shot) {
    this.shot = shot;
    const { id, number, title, prompt, takes, jobs } = shot,
      [newest] = takes;
    const batch = newest?.batch && !jobs.length ? batchWith(newest) : [];
    this.node.setAttribute("aria-current", String(id !== "" && id === this.bar.target));
    this.node.toggleAttribute("data-planned", !takes.length && !jobs.length && !shot.failures.length && !shot.tonight.length);
    const heading = [
      ["number", [id, number, title], () => this.#number()],
      ["title", title, () => el("h2.cut", { title }, title)],
      [
        "menu",
        title,
        () =>
          button(`Actions for ${title}`, {
            icon: "more",
            square: true,
            look: "plain",
            press: (/** @type {any} */ e) => shotMenu(e.currentTarget, findShot(id), this.shot.takes),
          }),
      ],
      [
        "prompt",
        prompt ? [prompt, shot.plan] : null,
        () => el("p.shot-prompt", { title: shot.plan && shot.plan !== prompt ? `Planned as: ${shot.plan}` : null }, prompt),
      ],
      [
        "batch",
        batch.length > 0 && !batch.some((take) => take.mark) && newest.id,
        () => el("div.batch", { role: "status" }, "Your variations are ready.", togetherButton(newest)),
      ],
    ];
    parts(this.words, shot.isRenders ? rendersHeading() : heading);
    if (this.isNear) parts(this.tiles, this.#tiles());
  }

  #number() {
    const { id, number, title } = this.shot;
    return el(
      "button.number",
      {
        type: "button",
        "aria-label": `${number ?? "–"}: make a take of ${title}`,
        title: number ? "Make a take of this shot. Drag to reorder." : null,
        onclick: () => this.bar.select(id, true),
        ...draggable(this.shot),
      },
      String(number ?? "–"),
    );
  }

  /** @returns {Map<string, {job?: string, take?: any, tile?: any}>} By place. A job's main file replaces its tile once it has ended. */
  #items() {
    const { chosen, takes, jobs } = this.shot,
      items = new Map(),
      overnight = new Map(state.night.dailies.map((/** @type {any} */ render) => [render.job, render.id])),
      placeOf = (/** @type {string} */ job) => job && (overnight.get(job) ?? job),
      files = Map.groupBy(takes, (take) => take.job);
    for (const tile of jobTiles(this.shot, this.bar)) items.set(placeOf(tile[0]), { tile });
    for (const take of takes) {
      if (take === chosen || jobs.some((job) => job.prompt_id === take.job)) continue;
      const job = placeOf(take.job),
        main = job && (files.get(take.job).find(({ kind }) => kind === "film") ?? files.get(take.job)[0]);
      items.set(take === main && !items.has(job) ? job : take.id, { job, take });
    }
    return items;
  }

  /** @returns {any[]} The takes, in the order of their tiles. */
  get takes() {
    const items = this.#items(),
      keys = this.isNear ? this.places.keys : [...items.keys()];
    return [this.shot.chosen, ...keys.map((key) => items.get(key)?.take)].filter(Boolean);
  }

  /** @returns {any[]} For parts. */
  #tiles() {
    const { shot, places } = this,
      { id, chosen, number, rejected } = shot,
      items = this.#items(),
      fit = Math.max(this.limit, shot.isRenders ? items.size : 0, isFiltering() || !number ? pageSize : slots() + Number(!chosen));
    places.update(items, fit, items.size > 0 && isAimedAt(this.tiles));
    const limit = Math.max(fit, places.reserved),
      rest = places.keys.length - limit,
      isEmpty = !chosen && !items.size;
    const expand = () => {
      this.limit = limit + pageSize;
      this.draw();
      $(".picture", this.tiles.children[limit + Number(Boolean(chosen))])?.focus();
    };
    const tileAt = (/** @type {string} */ key) => {
      const { take, tile = [key, "gap", () => el("div.gap")] } = items.get(key) ?? {};
      return take ? takeTile(take, false) : tile;
    };
    return [
      chosen && takeTile(chosen, true),
      [
        "first",
        (isEmpty && !rejected && !isFiltering()) || null,
        () => button("Make the first take", { icon: "plus", class: "slot", acts: true, press: () => this.bar.select(id, true) }),
      ],
      ...places.keys.slice(0, limit).map(tileAt),
      [
        "rest",
        rest > 0 && [rest, limit],
        () =>
          el("button.rest", { type: "button", "aria-label": `+${rest}: show more takes of ${shot.title}`, onclick: expand }, `+${rest}`),
      ],
      [
        "rejected",
        isEmpty && rejected > 0 && rejected,
        () => button(`Show ${count(rejected, "rejected take")}`, { class: "slot", press: () => setFilter({ kind: "reject" }) }),
      ],
    ].filter(Boolean);
  }

  /** @param {boolean} isNear */
  setNear(isNear) {
    if (isNear === this.isNear || (!isNear && this.node.contains(document.activeElement))) return;
    this.isNear = isNear;
    this.tiles.style.minHeight = isNear ? "" : `${this.tiles.offsetHeight}px`;
    if (isNear) this.draw();
    else this.tiles.replaceChildren();
  }

  /** @param {any} take Draws its tile if need be, and moves the focus there. */
  focus(take) {
    const tile = () => $(`[data-take="${CSS.escape(take.id)}"] .picture`, this.tiles);
    this.setNear(true);
    if (!tile()) {
      this.limit = Math.max(this.limit, this.places.reserved + this.takes.indexOf(take) + 1);
      this.draw();
    }
    tile()?.focus();
  }
}

export class ShotRows {
  #renders = el("ul.shots.renders", { "aria-label": "Renders" });
  #film = el("ol.shots", { "aria-label": "Shots" });
  #outside = el("ul.shots", { "aria-labelledby": "outside" });
  #outsideHeading = el("h2#outside", "Not in the film");
  /** @type {Map<string, Row>} */
  #rows = new Map();
  #observer = new IntersectionObserver(
    (entries) => {
      const rows = new Map([...this.#rows.values()].map((row) => [row.node, row]));
      for (const { target, isIntersecting } of entries) rows.get(target)?.setNear(isIntersecting);
    },
    { rootMargin: "75% 0px" },
  );

  /**
   * @param {Bar} bar
   * @param {HTMLElement} footer It follows the film's last shot.
   */
  constructor(bar, footer) {
    this.bar = bar;
    this.node = el(
      "div#shots",
      { onkeydown: (/** @type {KeyboardEvent} */ e) => this.#key(e) },
      this.#film,
      footer,
      this.#outsideHeading,
      this.#outside,
      this.#renders,
    );
    addEventListener("resize", () => this.draw());
  }

  draw() {
    holdInPlace(this.node, [...this.node.querySelectorAll(".shot, .shots-footer > *")].find(isAimedAt), () => this.#draw());
  }

  #draw() {
    const shots = visibleShots(),
      old = this.#rows,
      focused = document.activeElement;
    const focusedRow = [...old.values()].find((row) => row.node.contains(focused)),
      focusedTile = focused?.closest(".tile");
    const position = focusedRow && [...focusedRow.tiles.children].indexOf(focusedTile);
    this.node.style.setProperty("--slots", String(slots()));
    this.#rows = new Map(shots.map(({ id }) => [id, old.get(id) ?? new Row(id, this.bar)]));
    for (const [id, { node }] of old) {
      if (this.#rows.has(id)) continue;
      this.#observer.unobserve(node);
      node.remove();
    }
    for (const list of [this.#renders, this.#film, this.#outside]) {
      shots
        .filter((shot) => list === (shot.isRenders ? this.#renders : shot.number ? this.#film : this.#outside))
        .forEach((shot, i) => {
          const row = this.#rows.get(shot.id);
          if (!old.size && i < firstRows) row.isNear = true;
          row.draw(shot);
          if (list.children[i] !== row.node) list.insertBefore(row.node, list.children[i] ?? null);
          if (!old.has(shot.id)) this.#observer.observe(row.node);
        });
    }
    this.#outsideHeading.hidden = this.#outside.hidden = !this.#outside.children.length;
    if (!focusedRow || document.activeElement !== document.body) return;
    // A row or tile that was moved or deleted has lost the focus.
    const tiles = focusedRow.tiles.children,
      tile =
        focusedTile &&
        ($(`[data-take="${CSS.escape(focusedTile.getAttribute("data-take"))}"]`, focusedRow.tiles) ??
          tiles[position] ??
          tiles[position - 1]);
    (focused.isConnected
      ? /** @type {HTMLElement} */ (focused)
      : (tile && $("button.picture", tile)) || $(".number", focusedRow.words)
    ).focus({ preventScroll: Boolean(focusedTile?.hasAttribute("data-job")) });
  }

  /** @param {any} take */
  focus(take) {
    const row = this.#rows.get(take.shot_id ?? ""),
      shown = row?.shot.takes.find(({ id }) => id === take.id);
    if (shown) row.focus(shown);
  }

  /** @param {string} id */
  scrollTo(id) {
    this.#rows.get(id)?.node.scrollIntoView({ block: "nearest" });
  }

  /** @param {KeyboardEvent} e Arrow keys move between takes, and up and down between shots. */
  #key(e) {
    const id = /** @type {HTMLElement} */ (e.target).closest("[data-take]")?.getAttribute("data-take");
    if (!id || e.ctrlKey || e.metaKey || e.altKey) return;
    const rows = [...this.#rows.values()].map((one) => one.takes).filter((takes) => takes.length);
    const row = rows.findIndex((takes) => takes.some((take) => take.id === id)),
      all = rows.flat(),
      at = all.findIndex((take) => take.id === id);
    const next = {
      ArrowLeft: all[at - 1],
      ArrowRight: all[at + 1],
      ArrowUp: rows[row - 1]?.[0],
      ArrowDown: rows[row + 1]?.[0],
      Home: all[0],
      End: all.at(-1),
    }[e.key];
    if (!next) return;
    e.preventDefault();
    if (e.shiftKey) selectAll([all[at], next]);
    this.focus(next);
  }
}
