// A standby's part of its row on the Machines page.
import { el } from "../dom.js";
import { view } from "../store.js";
import { removeStandby, switchSpare } from "../verbs/standby.js";
import { clock, count, day, list } from "../words.js";

/** @typedef {(typeof view.standbys)[number]} Standby */

/** @type {(at: number) => string} */
const when = (at) => `on ${day(at)} at ${clock(at)}`;

/** @type {(s: Standby) => string} */
function progress(s) {
  if (!s.online) return s.seen ? `Last online ${when(s.seen)}` : "Not seen recently";
  const behind = [s.changes_behind && count(s.changes_behind, "change"), s.files_behind && count(s.files_behind, "file")].filter(Boolean);
  if (behind.length) return `${list(behind)} behind`;
  return view.head.leader ? "Up to date" : "It can't tell whether the server has newer work";
}

/** @type {(s: Standby) => unknown[]} */
export const standbyActivity = (s) => [
  progress(s),
  el("span.sub", s.summary),
  s.spare_address && el("span.sub", `Spare address: ${s.spare_address}${s.spare_checked ? ` (checked ${when(s.spare_checked)})` : ""}`),
  [s.spare_problem, ...(s.lacks ?? [])].filter(Boolean).map((text) => el("span.sub.tone", { "data-tone": "hold" }, text)),
];

/** @type {(s: Standby) => unknown[]} */
export const standbyMenu = (s) => [
  { words: `Turn ${s.spare_on ? "off" : "on"} spare address`, run: () => switchSpare(!s.spare_on) },
  { words: "Remove standby", danger: true, run: () => removeStandby(s.node) },
];
