// The heading of the row at the top of Film, which has the latest render and then the earlier ones.
import { el, icon, link } from "../parts/dom.js";
import { address } from "../parts/file.js";
import { isActive } from "../parts/sharing.js";
import { clock, day } from "../parts/words.js";
import { state } from "./state.js";
import { shareOf, shareTakeButton } from "./take-actions.js";

/**
 * @param {import("./state.js").Shot} shot
 * @returns {any[]} For parts.
 */
export function rendersHeading({ chosen: latest }) {
  const title = state.film.title || "Untitled film";
  const actions = () => el("div.line", link("Download", address(latest), { download: latest.file.filename }), shareTakeButton(latest));
  return [
    ["icon", true, () => el("span.number", icon("film"))],
    ["title", title, () => el("h2.cut", { title }, title)],
    ["time", latest && `Latest render · ${day(latest.at)}, ${clock(latest.at)}`, (/** @type {string} */ text) => el("p.shot-prompt", text)],
    ["actions", latest && !latest.lost && [latest.id, isActive(shareOf(latest))], actions],
  ];
}
