// Help. The server renders the manual; this adds the navigation, and opens the section that was asked for.
import { $, el } from "../parts/dom.js";
import { frame } from "../parts/frame.js";
import { withFilm } from "../parts/gate.js";

frame("Help");

// The way back leads to the same film.
const film = new URLSearchParams(location.search).get("film");
if (film) $("[role=search]").append(el("input", { type: "hidden", name: "film", value: film }));
for (const link of document.querySelectorAll('main a[href^="help?"]')) link.href = withFilm(link.getAttribute("href"));
addEventListener("hashchange", () => $(":popover-open")?.hidePopover());

const anchor = location.hash.slice(1);
if (!anchor) document.getElementById($(".manual")?.dataset.section)?.scrollIntoView();
else if (anchor === "licences") $("#licences").open = true;
else if (!location.search && /^[a-z]+$/.test(anchor)) location.replace(`help?for=${anchor}`); // from an earlier release
