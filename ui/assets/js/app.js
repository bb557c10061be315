// The page: chooses the view that the address names, and draws again whatever a change touches.
import { el } from "./dom.js";
import { listenToKeys } from "./keys.js";
import { allowedPages } from "./pages.js";
import { advance } from "./parts/progress.js";
import { countdown } from "./parts/until.js";
import { followPictures } from "./pictures.js";
import { ignoreRepeatedClicks, pointerReleased } from "./pointer.js";
import { askForToken } from "./signin.js";
import { classHasBegun } from "./status.js";
import { listen, now, quietFor, start, view } from "./store.js";
import { assistant } from "./tab.js";
import { drawAttention, onAttention, openAttention } from "./views/attention.js";
import { drawBar } from "./views/bar.js";
import * as classView from "./views/class.js";
import { drawHeader } from "./views/header.js";
import { drawPerson, onPerson } from "./views/person.js";
import * as restricted from "./views/restricted.js";
import { pageDrawn, revealCard } from "./views/reveal.js";
import { clock } from "./words.js";

const names = ["class", "queue", "people", "plan", "screening", "checklist", "templates", "machines", "connections", "storage", "activity", "help"];
const views = { class: classView }; // The others are loaded when they are needed.
const main = document.getElementById("main");

/** Addresses that lead to part of a page. */
const shortcuts = {
  "#software": ["#machines", () => revealCard("machines", "Software")],
  "#attention": ["#class", openAttention],
};

let home = ""; // The page for an address that names none. It is chosen once, so that it doesn't change under the reader.

const page = () => names.find((name) => location.hash.split("?")[0] === `#${name}`) ?? (home || "class");

/** skeleton keeps the places of what comes, so that nothing jumps when it is there. */
function skeleton() {
  const bones = Array.from({ length: 20 }, () => el("li.bone"));
  return el("div.class-view", { "aria-busy": "true" }, el("ul.wall", bones));
}

/** @type {(text: string) => object} A view in place of one that hasn't loaded. */
const placeholder = (text) => ({ title: "Dashboard", mount: () => main.replaceChildren(el("p.nothing", text)), draw() {} });
const loading = placeholder("Loading…");

/** @param {string} name */
async function load(name) {
  if (views[name]) return;
  views[name] = loading;
  views[name] = await import(`./views/${name}.js`).catch(() => {
    const failed = placeholder("Couldn't load this page. Check your connection, then reload.");
    // A browser never retries a failed import.
    return name === page() ? failed : { ...failed, mount: () => (quietFor() ? failed.mount() : location.reload()) };
  });
  if (name === page()) soon();
}

let mounted; // the view that is shown

function draw() {
  const [address, showPart] = (view.head && shortcuts[location.hash]) || [];
  if (address) history.replaceState(history.state, "", address);
  // The buttons read this, see parts/button.js and verbs/do.js.
  const why = quietFor() ? "You can't make changes while disconnected." : view.head?.readonly_summary || view.head?.readonly;
  if (why) document.body.dataset.readonly = why;
  else delete document.body.dataset.readonly;
  document.body.toggleAttribute("data-assistant", Boolean(assistant));
  if (view.head) home ||= assistant || view.head.readonly || view.head.course?.ended || classHasBegun(view) ? "class" : "checklist";
  load(page());
  const shown = allowedPages().some((p) => p.key === page()) ? views[page()] : restricted;
  document.title = `${shown.title} · ComfyuME${view.head ? ` on ${view.head.node}` : ""}`;
  drawHeader(page());
  drawBar(page());
  if (!view.head) return;
  if (mounted !== shown) {
    mounted = shown;
    shown.mount(main);
    main.scrollTo(0, 0);
  } else shown.draw();
  showPart?.();
  if (shown !== loading) {
    pageDrawn(page());
    names.forEach(load); // Changing pages then works without a connection, and after an upgrade.
  }
  drawPerson();
  drawAttention();
  advance();
}

// What comes while one frame is drawn is drawn together, and nothing while nobody looks.
let due = 0;
function soon() {
  due ||= requestAnimationFrame(async () => {
    await pointerReleased();
    due = 0;
    draw();
  });
}

/** tick lets the times of the page go on. */
function tick() {
  countdown();
  const at = document.getElementById("clock");
  if (at.textContent !== clock(now())) at.textContent = clock(now());
  if (quietFor()) soon(); // how old this is
}

// The address names the page, so this link must not change it.
document.querySelector(".skip").addEventListener("click", (e) => {
  e.preventDefault();
  main.focus();
});
ignoreRepeatedClicks();
onPerson(soon);
onAttention(soon);
listen((changed) => (changed.size ? soon() : advance()));
listenToKeys(names.slice(0, 6));
addEventListener("hashchange", draw);
main.replaceChildren(skeleton());
draw();
tick();
setInterval(tick, 500);
setInterval(soon, 5000); // "4 min ago" goes on too
start(askForToken);
followPictures();
