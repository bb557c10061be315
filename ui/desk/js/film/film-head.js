// The film's title and format, the strip of its shots, and search.
import { act, button, el, icon, keep, menu, parts } from "../parts/dom.js";
import { downloadTakes, exportForEditing } from "../parts/exports.js";
import { editFormat } from "../parts/film-format.js";
import { FilmTitle } from "../parts/film-list.js";
import { ratioIn } from "../form/format-presets.js";
import { whoSeesTakes } from "../parts/sharing.js";
import { still } from "../player/still.js";
import { count, size } from "../parts/words.js";
import { filter, isFiltering, kinds, selectAll, setFilter, visibleShots, visibleTakes } from "./filter.js";
import { needsFullRender, renderInFull } from "./full-render.js";
import { cancelWaiting, progressLine, toggleCancelled, waitingJobs } from "./job-tiles.js";
import { renderButton } from "./renders.js";
import { allTakesZIP } from "./selection-bar.js";
import { acceptDrops, draggable } from "./shot-actions.js";
import { editFilm, isStill, load, state } from "./state.js";

/** @typedef {import("./state.js").Shot} Shot */

export class FilmHead {
  #title = new FilmTitle(load);
  #formatText = el("span");
  #format = button(this.#formatText, {
    after: "down",
    look: "plain",
    class: "button format",
    title: "Change the film's format",
    press: () => editFormat(state.film, (format) => editFilm("film", format)),
  });
  #count = el("span#many");
  #strip = el("ol.strip", { "aria-label": "Shots in film order", tabindex: 0 });
  #filters = el("div.filters", { hidden: true, onkeydown: (/** @type {KeyboardEvent} */ e) => e.key === "Escape" && this.closeFilters() });
  #thumbnails = new IntersectionObserver(
    (entries) => {
      for (const { target } of entries.filter((entry) => entry.isIntersecting)) {
        this.#thumbnails.unobserve(target);
        const take = state.takes.find(({ id }) => id === target.getAttribute("data-poster"));
        if (take) target.prepend(still(take));
      }
    },
    { root: this.#strip, rootMargin: "0px 200px" },
  );

  search = el("input", {
    type: "search",
    placeholder: "Search and filter",
    "aria-label": "Search takes by shot, prompt, note, model or seed",
    oninput: () => setFilter({ text: this.search.value }),
    onfocus: () => this.#openFilters(true),
  });

  /** @param {{select: (id: string) => void, addShots: () => void, queueShots: () => void}} actions */
  constructor(actions) {
    this.actions = actions;
    this.queueButton = button("Queue shots", { icon: "play", acts: true, label: "Queue shots", press: actions.queueShots });
    const find = () => {
      this.#openFilters(true);
      this.search.focus();
    };
    this.node = el(
      "header.film-head",
      el("div.film-name", el("h1.unseen", "Film"), this.#title.node, el("div.line", this.#format, this.#count)),
      this.#strip,
      renderButton(),
      this.queueButton,
      el("label.search", icon("search"), this.search),
      button("Search and filter", { icon: "search", square: true, look: "plain", class: "button phone", press: find }),
      button("Add shots", { icon: "plus", acts: true, label: "Add shots", press: actions.addShots }),
      button("Film actions", { icon: "more", square: true, look: "plain", press: (/** @type {any} */ e) => this.#menu(e.currentTarget) }),
      this.#filters,
    );
    new ResizeObserver(() => document.documentElement.style.setProperty("--head-height", `${this.node.offsetHeight}px`)).observe(this.node);
  }

  /** @param {HTMLElement} opener */
  #menu(opener) {
    const { used, limit } = state.storage,
      waiting = waitingJobs().length,
      hasTakes = state.takes.length > 0;
    menu(opener, [
      !document.body.hasAttribute("data-download-only") &&
        state.shots.some((shot) => shot.number) && { icon: "play", words: "Queue several shots…", run: this.actions.queueShots },
      waiting > 0 && {
        icon: "close",
        words: "Cancel all waiting",
        hint: `${count(waiting, "take")} in this film`,
        run: () => act(cancelWaiting()),
      },
      {
        icon: "retry",
        words: `${state.showsCancelled ? "Hide" : "Show"} jobs you cancelled`,
        acts: false,
        run: () => act(toggleCancelled()),
      },
      !document.body.hasAttribute("data-download-only") &&
        state.takes.some(needsFullRender) && {
          icon: "clock",
          words: "Render in full…",
          hint: "Every draft in your cut, or chosen for it",
          run: () => renderInFull(),
        },
      hasTakes && {
        icon: "check",
        words: document.body.matches(".picking") ? "Stop selecting" : "Select takes",
        run: () => document.body.classList.toggle("picking"),
      },
      hasTakes && {
        icon: "save",
        words: "Download all",
        hint: "Your takes, workflows and a contact sheet",
        run: () => downloadTakes(allTakesZIP()),
      },
      hasTakes && { icon: "cut", words: "Export for editing", run: exportForEditing },
      {
        icon: "bin",
        words: `${size(used)}${limit ? ` of ${size(limit)}` : ""} used`,
        hint: whoSeesTakes,
        run: () => location.assign("files"),
      },
    ]);
  }

  /** @param {boolean} open */
  #openFilters(open) {
    this.#filters.hidden = !open;
    this.node.toggleAttribute("data-searching", open);
    if (!open) this.search.value = "";
    setFilter(open ? {} : { kind: "all", text: "" });
  }

  closeFilters() {
    this.#openFilters(false);
  }

  /** @param {string} target The ID of the prompt bar's shot. */
  draw(target) {
    const { film } = state,
      shots = state.shots.filter((shot) => shot.number),
      chosen = shots.filter((shot) => shot.chosen).length;
    this.#title.draw(film.title);
    this.#format.disabled = document.body.hasAttribute("data-download-only");
    this.#formatText.textContent = `${film.shape} · ${film.fps} fps`;
    document.body.style.setProperty("--shape", String(ratioIn(film.shape)));
    document.body.toggleAttribute("data-portrait", ratioIn(film.shape) < 1);
    this.#count.textContent = shots.length ? `${count(shots.length, "shot")}, ${chosen} chosen` : "";
    this.queueButton.hidden = shots.filter((shot) => shot.takes.every(isStill) && !shot.jobs.length).length < 2;
    this.node.toggleAttribute("data-empty", !state.shots.length);
    keep(
      this.#strip,
      shots.map((shot) => {
        const take = shot.chosen ?? shot.takes.find(({ mark }) => mark !== "reject");
        return {
          id: shot.id,
          number: shot.number,
          title: shot.title,
          take: take?.id,
          poster: take?.poster,
          failed: shot.failures.some((failure) => !failure.cancelled),
          running: shot.jobs.find((job) => job.state === "running")?.prompt_id,
        };
      }),
      "id",
      (/** @type {any} */ item) => this.#stripItem(item),
    );
    for (const item of this.#strip.children) item.firstChild.setAttribute("aria-current", String(item.dataset.key === target));
    if (isFiltering()) this.#filters.hidden = false;
    if (!this.#filters.hidden) this.#drawFilters();
  }

  /** @param {any} item */
  #stripItem(item) {
    const { id, number, title, take, failed, running } = item;
    const link = el(
      "button",
      {
        type: "button",
        title,
        "aria-label": [`${number}: ${title}`, failed && "failed", running && "rendering"].filter(Boolean).join(", "),
        "data-poster": take,
        tabindex: -1,
        onclick: () => this.actions.select(id),
        ...draggable(item),
      },
      el("b", String(number)),
      failed && icon("alert"),
      running && progressLine(running),
    );
    if (take) this.#thumbnails.observe(link);
    const node = el("li", link);
    acceptDrops(node, id);
    return node;
  }

  #drawFilters() {
    const all = state.shots.flatMap((shot) => shot.takes),
      shown = visibleTakes().length;
    const offered = Object.entries(kinds)
      .filter(([key, [, fits]]) => key === "all" || key === filter.kind || all.some(fits))
      .map(([key, [words]]) => [key, words]);
    const choice = (/** @type {string[]} */ [kind, words]) =>
      el(
        "button",
        { type: "button", value: kind, "aria-pressed": String(kind === filter.kind), onclick: () => setFilter({ kind }) },
        words,
      );
    const found = shown === all.length ? count(shown, "take") : `${shown.toLocaleString("en")} of ${count(all.length, "take")}`;
    parts(this.#filters, [
      ["kinds", [offered, filter.kind], () => el("span#kinds.choices", { role: "group", "aria-label": "Show" }, offered.map(choice))],
      [
        "found",
        visibleShots().length ? found : "No takes match your search.",
        (text) => el("p#found.grow.quiet", { role: "status" }, text),
      ],
      [
        "select",
        shown > 0 && shown,
        () => button(`Select all ${shown.toLocaleString("en")}`, { look: "plain", press: () => selectAll(visibleTakes()) }),
      ],
      ["clear", true, () => button("Clear", { look: "plain", press: () => this.closeFilters() })],
    ]);
  }
}
