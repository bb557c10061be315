import { el } from "../dom.js";
import { picture } from "../pictures.js";
import { pill } from "./pill.js";
import { jobProgress } from "./progress.js";
import { until } from "./until.js";

/**
 * tile is one person on the wall. It has a colour only if the instructor is needed; what runs is seen by
 * its moving picture and its bar. s is what statusOf says.
 */
export function tile({ p, s, open, placeholder }, press) {
  const job = s.runs;
  const time = job?.expected_end ? until(job.expected_end) : "";
  const flag = s.flag && el("span.tile-flag", pill(s.flag, s.tone, { icon: s.icon, loud: true }));
  const state = { "data-tone": s.tone, "data-away": s.away, "aria-pressed": String(open) };
  return el("li", el("button.tile", { type: "button", id: `tile-${p.name}`, ...state, onclick: press },
    el("span.tile-picture", picture(p.name), el("span.tile-none", placeholder), flag, job?.stage && el("span.tile-stage.cut", job.stage)),
    job && jobProgress(job.id, `${p.title}'s job`),
    el("span.tile-words",
      el("span.tile-name.cut", p.title), el("span.tile-time", time), el("span.tile-line.cut", { title: s.line }, s.line))));
}
