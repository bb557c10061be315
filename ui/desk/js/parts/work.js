// One's own jobs: the one that runs, drawn as it develops, and those that wait, as a call sheet: the time first.
import { $, act, button, el, menu, shot, toast } from "./dom.js";
import { get, post } from "./gate.js";
import { still } from "./still.js";
import { about, count, place, upper } from "./words.js";

/**
 * What fills the screen until the first preview. Some models, such as LTX-2, never send one.
 * @param {object} [last] The newest take.
 * @returns {HTMLElement}
 */
function placeholder(last) {
  if (!last) return el("p.quiet", "Live previews appear here if the model supports them.");
  const poster = still(last);
  poster.append(el("span.sort", "Your last take"));
  return poster;
}

/** running is the job at work. progress.js fills in its bar and its stage. */
export const running = ({ id, title, last }) => el("section.now", { "aria-labelledby": "now" },
  el("div.screen", placeholder(last), el("img", { alt: `Preview of ${title}`, hidden: true })),
  el("span.progress", { role: "progressbar", "data-job": id, "aria-label": `Progress of ${title}`, "aria-valuemin": 0, "aria-valuemax": 100 }, el("span")),
  el("div.line", el("div.grow", el("h2#now", title), el("p.quiet.stage-name", "Running")), el("p.when"),
    button("Stop", { onclick: () => cancel(id, title, "was stopped. No output was saved.") })));

/** develop shows the newest preview. */
export function develop(picture) {
  const img = $(".now .screen > img");
  if (!img) return;
  const before = img.src;
  img.src = URL.createObjectURL(picture);
  img.hidden = false;
  img.previousSibling.hidden = true;
  if (before) URL.revokeObjectURL(before);
}

/** sheet is what comes next; everybody has the numbers of the whole workshop. */
export const sheet = ({ waits, everybody }) => el("section.sheet", { "aria-labelledby": "next" },
  el("h2#next", "Up next"),
  el("ol", waits.length ? waits.map(row) : el("li.none", "No jobs waiting. Jobs that you queue here or in ComfyUI appear with an estimated start time.")),
  el("p", `Start times are estimates. The workshop has ${count(everybody.running, "job")} running and ${everybody.waiting || "none"} waiting. Your jobs keep running if you close your laptop.`));

/**
 * A job with a reason but no start time needs more than its turn, such as a missing model, and others may pass it.
 * @param {number | undefined} position
 * @param {string} at The expected start time, or "".
 * @param {string | undefined} reason
 * @returns {string}
 */
function queueStatus(position, at, reason) {
  if (!position || (reason && !at)) return "Waiting";
  return position === 1 ? "You're next" : `${upper(place(position))} in line`;
}

function row({ id, title, at, position, run, reason, shot: saved }) {
  const more = button(`Actions for ${title}`, { icon: "more", square: true, look: "plain", onclick: () => menu(more, [
    saved && { icon: "out", words: "Open workflow", run: () => location.assign(shot(saved)) },
    { icon: "close", words: "Cancel job", run: () => cancel(id, title, "was cancelled.") },
  ]) });
  return el("li", at ? el("time", at) : el("span.open", "No estimate"), el("h3", title), more,
    el("p.place", queueStatus(position, at, reason), run && el("span.quiet", ` · will take ${about(run)}`)),
    el("p.quiet.small", reason ? `${upper(reason).replace(/\.$/, "")}.` : "Checking queue position…"));
}

/** cancel ends a job at once; undo queues the same again, with the same seed. */
function cancel(id, title, words) {
  act((async () => {
    const { workflow: { prompt, extra_data: extra } } = await get(`../jobs/${id}`);
    await post(`../jobs/${id}/cancel`, {});
    toast(`${title} ${words}`, () => act(post("../prompt", { prompt, extra_data: extra, client_id: extra?.client_id })));
  })());
}
