// The film's title on Film and Cut, which opens the list of a participant's films.
import { onWorkChange } from "./changes.js";
import { act, button, dialog, el, menu, toast } from "./dom.js";
import { formatFields } from "./film-format.js";
import { filmID, get, post, postOnce, withFilm } from "./gate.js";
import { showFilmNotice } from "./page-inbox.js";
import { reopenIfRefused, saveEdit } from "./pending-edits.js";
import { count } from "./words.js";

/** @typedef {{id: string, title: string, shape: string, fps: number, deleted?: number}} ListedFilm */
/** @typedef {{films: ListedFilm[], defaults: {shape: string, fps: number}, max_films: number, max_deleted: number}} FilmList */

/**
 * @typedef {object} Dependents The response to GET dependents.
 * @property {{film: string, title: string, deleted?: boolean}[]} [cuts]
 * @property {string[]} [references]
 * @property {number} takes
 * @property {number} shares
 * @property {number} jobs
 * @property {number} paid
 * @property {number} overnight
 * @property {number} held
 */

const deletedKey = "workshop.filmUndo"; // carries Undo to the page that opens next

/** @type {(film: {title?: string}) => string} */
export const filmName = ({ title }) => title || "Untitled film";

/**
 * Says what deleting one or several takes or files would affect.
 * @param {Dependents | null} found It is null if the server couldn't be asked.
 * @param {"take" | "file"} noun
 * @param {boolean} isOne
 * @param {string} film The ID of the film whose cut needs no name.
 * @returns {string[]}
 */
export function warningsOf(found, noun, isOne, film) {
  if (!found) return ["This may be in your cut or used elsewhere, which can't be checked right now."];
  const { cuts = [], references = [], takes, shares, jobs, paid, overnight, held } = found,
    subject = isOne ? `This ${noun} is` : `One or more of these ${noun}s are`,
    object = isOne ? `this ${noun}` : `these ${noun}s`,
    cutName = (/** @type {Dependents["cuts"][0]} */ cut) =>
      cut.film === film && !cut.deleted ? "your cut" : `the cut of ${cut.deleted ? "your deleted film " : ""}${filmName(cut)}`;
  return [
    ...cuts.map((cut) => `${subject} in ${cutName(cut)}, which will be left with a gap.`),
    ...references.map((name) => `The reference ${name} will be removed.`),
    takes &&
      `You won't be able to make variations of ${count(takes, noun === "take" ? "other take" : "take")} made from ${isOne ? "it" : "them"}.`,
    shares && `${subject} shared, and will be withdrawn.`,
    jobs + overnight && `${count(jobs + overnight, "full render")} will be cancelled.`,
    held && `${count(held, "full render")} will be put on hold, because later shots continue from ${object}.`,
    paid && noun === "take" && "Undo won't queue paid jobs again.",
  ].filter(Boolean);
}

/** @type {(id: string) => void} */
const open = (id) => location.assign(withFilm(location.pathname, id));

/** @type {(id: string, dependents?: boolean) => unknown} Only Undo also queues the film's cancelled work again. */
const restore = (id, dependents) => act(post("films/delete", { id, undo: true, dependents }).then(() => open(id)));

/** @type {(work: Promise<unknown>) => Promise<boolean>} Keeps a dialog open, with the error, if its request fails. */
const succeeds = async (work) => (await act(work.then(() => true))) === true;

const titleField = (value = "") => el("input", { name: "title", value, maxlength: 60, autocomplete: "off", autofocus: true });

/** @param {FilmList} list */
function newFilm({ defaults, max_films: limit }) {
  const title = titleField(),
    format = formatFields(defaults);
  dialog({
    title: "New film",
    yes: "Create film",
    body: [
      el("label", "Title", title),
      format.node,
      el("p.quiet", `You can have up to ${limit} films. They share your references and uploads.`),
    ],
    do: () =>
      succeeds(postOnce("films", { title: title.value, ...format.value() }).then(({ id }) => location.assign(withFilm("film", id)))),
  });
}

/** @type {(before: string, save: (title: string) => Promise<unknown>) => void} */
function rename(before, save) {
  const title = titleField(before);
  dialog({ title: "Rename film", yes: "Rename", body: el("label", "Title", title), do: (box) => reopenIfRefused(box, save(title.value)) });
  title.select();
}

/** @type {(film: ListedFilm, first: ListedFilm, list: FilmList) => Promise<void>} */
async function remove(film, first, list) {
  /** @type {Dependents} */
  const { jobs, paid, overnight, held } = await get(withFilm("dependents", film.id));
  const waiting = [jobs && count(jobs, "waiting job"), overnight && count(overnight, "overnight render")].filter(Boolean).join(" and "),
    cancel = el("input", { type: "checkbox", name: "cancel", checked: Boolean(waiting) });
  const deleteFilm = async () => {
    const body = { id: film.id, dependents: cancel.checked };
    await post("films/delete", body);
    sessionStorage.setItem(deletedKey, JSON.stringify(body));
    open(first.id);
  };
  dialog({
    title: `Delete ${filmName(film)}?`,
    yes: "Delete film",
    danger: true,
    body: [
      el("p", `No takes are deleted. You'll find them in ${filmName(first)}, under “Not in the film”.`),
      waiting !== "" && el("label.inline", cancel, `Cancel its ${waiting}.${paid ? " Undo won't queue paid jobs again." : ""}`),
      held > 0 && el("p", `That puts ${count(held, "full render")} of continued shots in your other films on hold.`),
      el("p.quiet", `You can restore your last ${list.max_deleted} deleted films from the list of films.`),
    ],
    do: () => succeeds(deleteFilm()),
  });
}

export class FilmTitle {
  #text = el("span.cut");
  #id = filmID();
  #title = "";
  /** @type {string | undefined} Shown while it is being saved. */
  #newTitle;
  /** @type {FilmList | undefined} As last read, for the menu during a dropout. */
  #list;

  /**
   * @param {() => unknown} renamed
   * @param {() => unknown} [saved] Resolves once the page has no unsaved changes.
   */
  constructor(renamed, saved = () => {}) {
    const press = () => act(Promise.allSettled([saved()]).then(() => this.#menu(renamed)));
    this.node = button(this.#text, {
      after: "down",
      look: "plain",
      class: "button film-title",
      title: "Your films",
      "aria-haspopup": "menu",
      press,
    });
    this.draw("");
    this.#start().catch(() => {}); // The page reports an outage.
    onWorkChange(["films"], () => this.#load());
  }

  /** @param {string} [title] */
  draw(title) {
    this.#title = title;
    const name = filmName({ title: this.#newTitle ?? title });
    if (this.#text.textContent !== name) this.#text.textContent = name;
  }

  /** @type {(title: string, renamed: () => unknown) => Promise<void>} */
  async #rename(title, renamed) {
    this.#newTitle = title;
    this.draw(this.#title);
    try {
      const film = await saveEdit("film", { title });
      await Promise.allSettled([renamed()]);
      this.#title = film.title;
    } finally {
      if (this.#newTitle === title) this.#newTitle = undefined;
      this.draw(this.#title);
    }
  }

  async #start() {
    const { films } = await this.#load();
    const { id, dependents } = JSON.parse(sessionStorage.getItem(deletedKey)) ?? {},
      deleted = films.find((film) => film.deleted && film.id === id);
    sessionStorage.removeItem(deletedKey);
    if (deleted) toast(`Deleted ${filmName(deleted)}.`, () => restore(id, dependents));
  }

  /** @returns {Promise<FilmList & {read_only?: string}>} If another tab has added a second film, this tab's address then names its own. */
  async #load() {
    const list = await get("films");
    this.#list = list;
    this.#id ||= list.films.find((/** @type {ListedFilm} */ film) => !film.deleted).id;
    const exists = list.films.some((/** @type {ListedFilm} */ film) => film.id === this.#id && !film.deleted);
    showFilmNotice(exists ? list.read_only : "This film was deleted. Select its title to restore it or open another.");
    if (list.films.length > 1 && !filmID()) {
      history.replaceState(history.state, "", withFilm(location.href, this.#id));
      for (const link of document.querySelectorAll("#top .brand, #top nav a"))
        link.setAttribute("href", withFilm(link.getAttribute("href")));
    }
    return list;
  }

  /** @param {() => unknown} renamed */
  async #menu(renamed) {
    const list = await this.#load().catch((error) => this.#list ?? Promise.reject(error)),
      films = list.films.filter((film) => !film.deleted),
      deleted = list.films.filter((film) => film.deleted),
      current = films.find((film) => film.id === this.#id),
      other = films.find((film) => film !== current);
    const actions = [
      "-",
      { icon: "plus", words: "New film…", run: () => newFilm(list) },
      current && { words: "Rename…", run: () => rename(this.#newTitle ?? current.title, (title) => this.#rename(title, renamed)) },
      current && other && { icon: "bin", words: "Delete…", danger: true, run: () => act(remove(current, other, list)) },
      deleted.length > 0 && "Deleted films",
      ...deleted.map((film) => ({ icon: "undo", words: `Restore ${filmName(film)}`, run: () => restore(film.id) })),
    ];
    menu(this.node, [
      "Your films",
      ...films.map((film) => ({
        words: filmName(film),
        hint: `${film.shape} · ${film.fps} fps`,
        checked: film === current,
        acts: false,
        run: () => open(film.id),
      })),
      ...(document.body.hasAttribute("data-download-only") ? [] : actions),
    ]);
  }
}
