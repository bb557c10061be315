// Opens a dashboard page at one of its cards or machines.
import { closePanel } from "../parts/panel.js";

/** @type {{page: string, show: () => void} | undefined} */
let waiting;

/** @param {string} page It has loaded, and has just been drawn. */
export function pageDrawn(page) {
  const due = waiting;
  waiting = undefined;
  if (due?.page === page) due.show();
}

/**
 * reveal opens a page, then unfolds, scrolls to and focuses an element. If the element isn't shown, the page stays at the top.
 * @param {string} page
 * @param {() => HTMLElement | null | undefined} find
 */
export function reveal(page, find) {
  const show = () => {
    const target = find(),
      main = document.getElementById("main");
    if (main.inert) closePanel(); // On a narrow screen, it covers the page.
    for (const fold of main.querySelectorAll("details")) fold.open ||= fold.contains(target ?? null);
    if (!target?.offsetParent) return;
    main.scrollBy(0, target.getBoundingClientRect().top - main.getBoundingClientRect().top - main.clientHeight / 4);
    target.focus({ preventScroll: true });
  };
  if (location.hash === `#${page}` && !document.querySelector("main > .nothing")) return show();
  waiting = { page, show };
  location.hash = page;
}

/** @type {(page: string, heading: string) => void} */
export const revealCard = (page, heading) =>
  reveal(page, () => {
    const found = [...document.querySelectorAll("h2")].find((h) => h.matches("main *") && h.textContent === heading);
    if (found?.matches("summary > *")) return found.parentElement;
    found?.setAttribute("tabindex", "-1");
    return found;
  });

/** @type {(name: string) => void} */
export const revealMachine = (name) => reveal("machines", () => document.querySelector(`[data-machine="${CSS.escape(name)}"]`));
