// What concerns everybody's desk at once, as lines above it: what holds jobs up, what the instructor says, sends and asks.
import { button, el, icon, link, toast } from "./dom.js";
import { post } from "./gate.js";
import { clock, count, size, upper } from "./words.js";

const most = 3; // sentences and workflows at a time
const nearlyFull = 0.9;

/**
 * notices are pieces for parts(), see ui/assets/js/dom.js: what is true now, by what the gateway said. again is called
 * when an answer changed it.
 */
export function notices({ cut, queue, seat, room, commented = [] }, again) {
  const unread = (list) => list.filter((one) => !seat.read.includes(one.at)).slice(0, most);
  const read = (at) => () => act(post("../settings/Workshop.Read", [...seat.read, at].slice(-100)).then(() => {
    seat.read.push(at);
    again();
  }));
  const notice = (tone, shape, head, text, at, ...acts) => () => el("div.notice", { "data-tone": tone, role: "status" },
    icon(shape), el("p", el("b", head), " ", text), at > 0 && el("time", clock(at)), acts);
  const close = (at) => button("Close", { icon: "close", square: true, look: "plain", onclick: read(at) });
  const line = (name, data, draw) => [name, data || null, draw];
  const { paused, look } = seat;
  const answer = (minutes) => () => act(post("look", { minutes }).then((now) => {
    Object.assign(seat, now);
    again();
  }));
  return [
    line("cut", cut, notice("bad", "alert", "Connection lost.", "Reconnecting… Your queued and running jobs aren't affected.")),
    line("paused", paused, paused && notice("hold", "pause", `Paused by ${paused.actor}.`, `${paused.why ? `${upper(paused.why)}. ` : ""}Your jobs keep their position in the queue.`, paused.at)),
    line("class", seat.class, notice("call", "people", "Class update:", seat.class, seat.class_since)),
    line("stopped", !seat.course?.read_only && queue.stopped,
      notice("hold", "pause", "Jobs can't start right now:", `${queue.stopped}. You can still edit, save and press Run. Your jobs keep their position in the queue.`)),
    line("gpu", !queue.gpu && !queue.stopped && !seat.course?.read_only, notice("hold", "clock", "No GPU is online yet.", "You can still edit, save and press Run. Your jobs will start when a GPU comes online.")),
    line("room", room.limit && room.used > nearlyFull * room.limit && size(room.used),
      notice("hold", "bin", "Your storage is almost full:", `${size(room.used)} of ${size(room.limit)}.`, 0, link("Free up space", "files"))),
    line("look", look.asked_by && look.asked, notice("call", "eye", `${upper(look.asked_by)} is asking to view your workspace.`,
      "They'll see your workflow, queue and results, but can't change anything.", 0,
      button("Allow for an hour", { onclick: answer(60) }), button("Decline", { onclick: answer(0) }))),
    line("seen", !look.told && look.until > Date.now() && look.until, notice("call", "eye", "The instructor can view your workspace", `until ${clock(look.until)}.`, 0,
      button("Revoke access", { onclick: answer(0) }))),
    ...unread(seat.said).map((s) => line(`said ${s.at}`, s, notice("call", "say", `${upper(s.actor)}:`, s.text, s.at, close(s.at)))),
    ...unread(seat.handouts.filter((h) => !h.opened)).map((h) => line(`handout ${h.number}`, h, notice("call", "flow", `${upper(h.actor)} sent a workflow:`,
      `${h.name}. ${h.note ?? ""}`, h.at, link("Open", shot(h.path.replace(/^workflows\//, "").replace(/\.json$/, ""))), close(h.at)))),
    ...commented.slice(0, most).map(({ id, title, unread: n, latest }) => line(`comments ${id}`, [title, n, latest], notice("call", "say",
      n > 1 ? `${count(n, "new comment")} on ${title}. ${latest.author_name}:` : `${latest.author_name} commented on ${title}:`, excerpt(latest.text), latest.created,
      link("View", `shared#${id}@${latest.at_ms}`),
      button("Close", { icon: "close", square: true, look: "plain", onclick: () => act(post(`shared/${id}/read`, { comment: latest.id })) })))),
  ];
}

/** @type {(text: string) => string} */
const excerpt = (text) => ([...text].length > 140 ? `${[...text].slice(0, 140).join("")}…` : text);

/** shot is where a saved workflow opens. */
export const shot = (name) => `../?shot=${encodeURIComponent(name)}`;

/** act says what went wrong, if something did. */
export const act = (doing) => doing.catch((e) => toast(e.message, null, "bad"));
