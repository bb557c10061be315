// Shows which film and shot will get the open workflow's takes, and lets the user pick another film.
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";
// @ts-expect-error The panel serves the desk's module.
import { element } from "./inbox.js";
import { describeTab, rememberForTab } from "./names.js";

const checkInterval = 500,
  retryDelay = 10_000; // milliseconds

const films = element("select", { name: "film", onchange: () => pick(films.value) }),
  shot = element("span", {});

export const destination = element("label", { className: "bar destination", hidden: true }, "Takes go to", films, shot);

/** @returns {string} The address of the film that gets the takes. */
export const filmAddress = () => `workshop/film${films.length > 1 ? `?film=${films.value}` : ""}`;

let asked = "",
  requests = 0;

/** @type {(tab: {id: string, hint: object}) => Promise<any>} It is falsy after an error. */
function read({ id, hint }) {
  const extra = JSON.stringify({ workshop: hint, extra_pnginfo: { workflow: { id } } });
  return api
    .fetchApi(`/workshop/film/destination?${new URLSearchParams({ extra_data: extra })}`)
    .then((/** @type {Response} */ response) => response.ok && response.json())
    .catch(() => undefined);
}

/** @param {string} film It becomes the film being worked on. Only a workflow that wouldn't follow that keeps the choice. */
async function pick(film) {
  rememberForTab({ film });
  update();
  const tab = describeTab();
  await api.fetchApi(`/workshop/films/open?film=${film}`, { method: "POST" }).catch(() => {});
  const unpicked = await read({ ...tab, hint: { ...tab.hint, film: undefined } });
  if (unpicked?.film === film && JSON.stringify(describeTab()) === JSON.stringify(tab)) rememberForTab({ film: undefined });
}

function reload() {
  asked = "";
  update();
}

async function update() {
  const tab = describeTab();
  if (!tab || JSON.stringify(tab) === asked) return;
  asked = JSON.stringify(tab);
  const number = ++requests,
    answer = await read(tab);
  if (number !== requests) return;
  destination.hidden = !answer;
  if (!answer) return void setTimeout(reload, retryDelay);
  /** @type {HTMLOptionElement[]} */
  const options = answer.films.map((/** @type {any} */ { id, title }) => new Option(title || "Untitled film", id));
  if (options.map((option) => option.outerHTML).join("") !== films.innerHTML) films.replaceChildren(...options);
  Object.assign(films, { value: answer.film, disabled: options.length < 2 });
  shot.textContent = `› ${answer.shot || "Unsaved workflow"}${answer.aside ? " (not in the film)" : ""}`;
  if (tab.hint.film && !options.some(({ value }) => value === tab.hint.film)) rememberForTab({ film: undefined }); // It was deleted.
}

export function followDestination() {
  setInterval(update, checkInterval); // Frontends have no common event for switching, saving or renaming a tab.
  api.addEventListener("workshop_changes", (/** @type {CustomEvent} */ { detail: { topics } }) => {
    if (topics.includes("films") || topics.includes("takes")) reload();
  });
}
