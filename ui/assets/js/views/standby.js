// The Standby card: what each standby could take over.
import { el } from "../dom.js";
import { fill, more, section } from "../parts/card.js";
import { view } from "../store.js";
import { removeStandby, switchSpare } from "../verbs/standby.js";
import { bytes, clock, count, day, list } from "../words.js";

/** @typedef {(typeof view.standbys)[number]} Standby */

const rows = el("ul.list");

export const standbyCard = section("Standby", rows);

/** @type {(at: number) => string} */
const when = (at) => `on ${day(at)} at ${clock(at)}`;

/** @type {(s: Standby) => string} */
function progress(s) {
  if (!s.online) return s.seen ? `Last online ${when(s.seen)}` : "Not seen recently";
  const behind = [s.changes_behind && count(s.changes_behind, "change"), s.files_behind && count(s.files_behind, "file")].filter(Boolean);
  if (behind.length) return `${list(behind)} behind`;
  return view.head.leader ? "Up to date" : "It can't tell whether the server has newer work";
}

/** @type {(s: Standby) => HTMLElement} */
const row = (s) =>
  el(
    "li",
    { "data-standby": s.name },
    el(
      "div.grow.stack",
      el("b", s.name),
      el("p", s.summary),
      el(
        "p.quiet",
        `${progress(s)}. Needs ${bytes(s.disk_needed)} of disk space in total${s.disk_free ? `, and has ${bytes(s.disk_free)} free` : ""}.`,
      ),
      s.spare_address && el("p.quiet", `Spare address: ${s.spare_address}${s.spare_checked ? ` (checked ${when(s.spare_checked)})` : ""}`),
      [s.spare_problem, ...(s.lacks ?? [])].filter(Boolean).map((text) => el("p.trouble", { "data-tone": "hold" }, text)),
    ),
    more(`the standby ${s.name}`, [
      { words: `Turn ${s.spare_on ? "off" : "on"} spare address`, run: () => switchSpare(!s.spare_on) },
      { words: "Remove standby", danger: true, run: () => removeStandby(s.node) },
    ]),
  );

export function drawStandbys() {
  fill(rows, view.standbys, "node", row);
  standbyCard.hidden = !view.standbys.length;
}
