// Help: the manual, which the server renders. The address is #help?PARAMETERS#SECTION.
import { el } from "../dom.js";
import { closePanel } from "../parts/panel.js";
import { at, headers } from "../tab.js";

export const title = "Help";

const box = el("div");
/** @type {string | undefined} The parameters of what is in the box. */
let loaded;
let shownAddress = "";
/** @type {Promise<unknown>} */
let styled;

/** @type {(path: string) => Promise<Response>} A link or an image can't send this tab's sign-in. */
async function request(path) {
  const response = await fetch(at(`api/${path}`), { headers: headers() });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return response;
}

/** @param {HTMLImageElement} image */
async function loadImage(image) {
  const path = image.getAttribute("src");
  image.removeAttribute("src");
  image.src = URL.createObjectURL(await (await request(path)).blob());
  await image.decode().finally(() => URL.revokeObjectURL(image.src));
}

/** @type {(question: string) => void} */
export const searchHelp = (question) => location.assign(`#help?${new URLSearchParams({ q: question })}`);

/** @type {(query: string) => Promise<Element>} */
async function load(query) {
  const href = new URL("../../desk/css/help.css", import.meta.url);
  styled ??= new Promise((done) => document.head.append(el("link", { rel: "stylesheet", href, onload: done, onerror: done })));
  const [html] = await Promise.all([(await request(`help?${query}`)).text(), styled]);
  const manual = new DOMParser().parseFromString(html, "text/html").body.firstElementChild;
  Promise.allSettled([...manual.querySelectorAll("img")].map(loadImage));
  manual.querySelector("form").addEventListener("submit", (event) => {
    event.preventDefault();
    searchHelp(manual.querySelector("input").value);
  });
  return manual;
}

/** @param {HTMLElement} main */
export function mount(main) {
  main.replaceChildren(box);
  box.replaceChildren();
  [loaded, shownAddress] = [undefined, ""];
  draw();
}

export async function draw() {
  if (location.hash === shownAddress) return;
  const address = (shownAddress = location.hash);
  const [query, section] = address.slice("#help?".length).split("#");
  if (query !== loaded) {
    const manual = await load(query).catch(() => null);
    if (address !== location.hash) return;
    loaded = manual ? query : undefined;
    box.replaceChildren(manual ?? el("p.nothing", "Couldn't load Help. Check your connection. Trying again…"));
    if (!manual) return void (shownAddress = "");
  }
  const main = document.getElementById("main");
  if (main.inert) closePanel(); // On a narrow screen, it covers the page.
  /** @type {HTMLElement} */ (box.querySelector(":popover-open"))?.hidePopover();
  main.scrollTo(0, 0);
  document.getElementById(section ?? box.firstElementChild.getAttribute("data-section"))?.scrollIntoView();
  main.focus({ preventScroll: true });
}
