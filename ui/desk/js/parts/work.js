// One's own jobs: the one that runs, drawn as it develops, and those that wait, as a call sheet: the time first.
import { $, button, el, menu, toast } from "./dom.js";
import { get, post } from "./gate.js";
import { act, shot } from "./notices.js";
import { about, clock, count, place, upper } from "./words.js";

/** running is the job at work. */
export const running = ({ id, title }) => el("section.now", { "aria-labelledby": "now" },
  el("div.screen", el("p.quiet", "The first picture comes in a moment."), el("img", { alt: `Preview of ${title}`, hidden: true })),
  el("span.progress", { role: "progressbar", "aria-label": `Progress of ${title}`, "aria-valuemin": 0, "aria-valuemax": 100 }, el("span")),
  el("div.line", el("div.grow", el("h2#now", title), el("p.quiet.far-it-is", "It has begun.")), el("p.when"),
    button("Stop", { onclick: () => cancel(id, title, "was stopped. Nothing of it is kept.") })));

let step = null; // of the running job: { of, began, from }

/** advance shows how far the running job is, in the tab's title too; a node that counts its steps says so. */
export function advance({ value, max, node, prompt_id: id }) {
  const bar = $(".now .progress"), done = max > 1 ? value / max : 0;
  if (!bar || !done) return;
  const of = `${id} ${node}`;
  if (step?.of !== of) step = { of, began: Date.now(), from: done };
  const took = Date.now() - step.began, left = done > step.from ? (took * (1 - done)) / (done - step.from) : 0;
  bar.setAttribute("aria-valuenow", Math.round(100 * done));
  bar.firstChild.style.setProperty("--done", 100 * done);
  $(".now .far-it-is").textContent = `Step ${value} of ${max}${left ? `, ${about(left / 1000)} left` : ""}`;
  document.title = `${Math.round(100 * done)} % ${$("#now").textContent}`;
  $(".now .when").textContent = left > 20_000 ? `Ready at ${clock(Date.now() + left)}` : "";
}

/** develop shows the newest preview. */
export function develop(picture) {
  const img = $(".now .screen img");
  if (!img) return;
  const before = img.src;
  img.src = URL.createObjectURL(picture);
  img.hidden = false;
  img.previousSibling.hidden = true;
  if (before) URL.revokeObjectURL(before);
}

/** sheet is what comes next; everybody has the numbers of the whole workshop. */
export const sheet = ({ waits, everybody }) => el("section.sheet", { "aria-labelledby": "next" },
  el("h2#next", "Next"),
  el("ol", waits.length ? waits.map(row) : el("li.none", "Nothing waits. Press Run in ComfyUI, and it stands here with its time.")),
  el("p", `Times are estimates. In the whole workshop ${count(everybody.running, "job")} ${everybody.running === 1 ? "runs" : "run"} and ${everybody.waiting || "none"} ${everybody.waiting === 1 ? "waits" : "wait"}. You can close your laptop: jobs go on.`));

function row({ id, title, at, position, run, reason, shot: saved }) {
  const more = button(`More about ${title}`, { icon: "more", square: true, look: "plain", onclick: () => menu(more, [
    saved && { icon: "out", words: "Open its workflow", run: () => location.assign(shot(saved)) },
    { icon: "close", words: "Remove it", run: () => cancel(id, title, "was removed.") },
  ]) });
  return el("li", at ? el("time", at) : el("span.open", "not yet known"), el("h3", title), more,
    el("p.place", position === 1 ? "You are next" : position ? `${upper(place(position))} in line` : "It waits", run && el("span.quiet", ` · takes ${about(run)}`)),
    el("p.quiet.small", reason ? `${upper(reason).replace(/\.$/, "")}.` : "Its place is known in a moment."));
}

/** cancel ends a job at once; undo queues the same again, with the same seed. */
function cancel(id, title, words) {
  act((async () => {
    const { workflow: { prompt, extra_data: extra } } = await get(`../jobs/${id}`);
    await post(`../jobs/${id}/cancel`, {});
    toast(`${title} ${words}`, () => act(post("../prompt", { prompt, extra_data: extra, client_id: extra?.client_id })));
  })());
}
