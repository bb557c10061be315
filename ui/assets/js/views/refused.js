// Requests that a gateway refused: what happened, what helps, and the id that the person's own dialog showed.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { guidance } from "../parts/condition.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { personOf } from "../status.js";
import { view } from "../store.js";
import { clock, upper } from "../words.js";

const row = (r) =>
  el("li", el("span", el("span.quiet", clock(r.at)), " ", upper(r.text)), guidance(r), r.id && el("span.sub", `Error ID ${r.id}, logged on ${r.node}`));

export const refusedList = (requests) => el("ul.refused", requests.map(row));

/** isErrorId reports whether somebody typed what a dialog of ComfyUI's showed them. */
export const isErrorId = (text) => /^[0-9a-f]{8}$/i.test(text.trim());

/** showError says what is behind an error id. */
export async function showError(id) {
  const [why, t] = await get(`api/troubles?of=${encodeURIComponent(id.trim().toLowerCase())}`);
  if (why) return toast(why, { bad: true });
  const whose = t.requests[0]?.user;
  const silent = t.silent.length ? ` ${t.silent.join(", ")} didn't respond, so some errors may be missing.` : "";
  return dialog({
    title: whose ? `Error details for ${personOf(view, whose).title}` : "Error ID not found",
    body: t.requests.length ? [refusedList(t.requests), silent && el("p", silent)] : el("p", `No errors match the ID ${id}. Servers keep only recent errors and clear them when they restart.${silent}`),
  });
}
