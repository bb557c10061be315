// The keyboard. Every key has a button that does the same; single letters rest while somebody types.
import { commands, slowCommands, typed } from "./commands.js";
import { palette } from "./parts/palette.js";
import { closePanel } from "./parts/panel.js";
import { view } from "./store.js";
import { pause, resume } from "./verbs/class.js";
import { shownPerson, stepPerson } from "./views/person.js";

const findOrDo = () => view.head && !document.querySelector("dialog[open]") && palette(commands(), typed, slowCommands());

export function listenToKeys(pages) {
  const keys = {
    Escape: closePanel,
    p: () => (view.head.paused ? resume() : pause()),
    "/": () => document.getElementById("filter")?.focus(),
    j: () => shownPerson() && stepPerson(1),
    k: () => shownPerson() && stepPerson(-1),
  };
  pages.forEach((page, i) => {
    keys[i + 1] = () => {
      location.hash = page;
    };
  });
  document.getElementById("find").addEventListener("click", findOrDo);
  document.addEventListener("keydown", (e) => {
    const held = e.ctrlKey || e.metaKey;
    const busy = e.altKey || e.target.closest?.("input, textarea, select, dialog, [popover]");
    const act = held ? e.key.toLowerCase() === "k" && findOrDo : !busy && view.head && (keys[e.key] ?? walk(e.key));
    if (!act) return;
    e.preventDefault();
    act();
  });
}

/** walk goes from tile to tile with the arrow keys. */
function walk(key) {
  const tiles = [...document.querySelectorAll(".tile")];
  const i = tiles.indexOf(document.activeElement);
  if (i < 0) return null;
  const across = getComputedStyle(document.querySelector(".wall")).gridTemplateColumns.split(" ").length;
  const next = tiles[i + { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -across, ArrowDown: across }[key]];
  return next && (() => next.focus());
}
