// Remembers which full versions have been played in this browser. The others are tagged New.
import { store } from "./dom.js";

const maxRemembered = 2000;

/** @type {Set<string>} */
let played = new Set(store.get("played", []));

/** @type {(take?: {id: string, version_of?: string}) => boolean} */
export const isUnplayed = (take) => Boolean(take?.version_of) && take.version_of !== take.id && !played.has(take.id);

/** @param {{id: string, version_of?: string}} take */
export function markPlayed(take) {
  if (!isUnplayed(take)) return;
  played = new Set([...store.get("played", []), ...played, take.id]); // Another tab may have added some.
  store.set("played", [...played].slice(-maxRemembered));
}
