// The Connections page: backups, Verda, model sites and notifications.
import { el } from "../dom.js";
import { fill, row, section } from "../parts/card.js";
import { pill } from "../parts/pill.js";
import { now, view } from "../store.js";
import { bytes, count, since } from "../words.js";

export const title = "Connections";

const backups = el("ul.list");

/** @param {HTMLElement} main */
export function mount(main) {
  main.replaceChildren(el("div.page", section("Backups", backups)));
  draw();
}

export function draw() {
  /** @type {(time: number) => string} */
  const ago = (time) => (time ? since(now() - time) : "");
  fill(backups, (view.backups ?? []).map((b) => ({ ...b, last: ago(b.made), tested: ago(b.proven) })), "place", backup, "No backups yet.");
}

/** @type {(b: any) => HTMLElement} */
function backup(b) {
  const line = b.made ? `${count(b.files, "file")}, ${bytes(b.bytes)}, backed up ${b.last}. ${b.tested ? `Test restore passed ${b.tested}` : "Restore not tested yet"}` : "No backups yet";
  const state = b.problem ? pill("Problem", "bad", { icon: "alert" }) : pill(b.made ? "Complete" : "Pending", b.made ? "go" : "hold");
  return row(b.place, b.problem || line, state);
}
