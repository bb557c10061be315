// The menu of a cut's earlier versions.
import { menu } from "../parts/dom.js";
import { get } from "../parts/gate.js";
import { clock, count, day } from "../parts/words.js";

/** @typedef {{id: string, at: number, reason: string, shots: number, seconds: number}} EarlierVersion */

const reasons = { render: "Rendered", backup: "From a backup" };

/** @type {(version: EarlierVersion) => string} */
export const versionLabel = ({ at }) => `${day(at)}, ${clock(at)}`;

/** @type {(seconds: number) => string} */
export const duration = (seconds) => `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;

/**
 * @param {HTMLElement} opener
 * @param {(version: EarlierVersion) => unknown} choose
 */
export async function openVersions(opener, choose) {
  /** @type {{versions: EarlierVersion[]}} */
  const { versions } = await get("cut?versions=1");
  menu(opener, [
    versions.length ? "Earlier versions" : "No earlier versions yet",
    ...versions.map((version) => ({
      words: versionLabel(version),
      acts: false,
      run: () => choose(version),
      hint: [reasons[version.reason], count(version.shots, "clip"), duration(Math.round(version.seconds))].filter(Boolean).join(" · "),
    })),
  ]);
}
