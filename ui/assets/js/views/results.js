// A person's latest results in the side panel. The thumbnails and the player are those of the participants' desk.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { toast } from "../parts/toast.js";
import { workflowTitle } from "../status.js";
import { view } from "../store.js";
import { at } from "../tab.js";
import { Ticket } from "../ticket.js";
import { say } from "../verbs/class.js";
import { call } from "../verbs/do.js";
import { workspace } from "../verbs/people.js";
import { commentsOn, playWithFacts } from "../verbs/screening.js";

const maxShown = 12;
const takeKinds = { image: "picture", video: "film", audio: "sound" };

/**
 * @typedef {object} OpenResults
 * @property {string} user
 * @property {string} version The version that was last requested.
 * @property {Ticket} ticket
 * @property {object[]} takes
 * @property {import("../../../desk/js/player/posters.js").PosterWait} [posterWait]
 */

/** @type {OpenResults | null} */
let current = null;

/** The desk's functions, imported when results are first shown. */
let play, still, PosterWait;

/**
 * Returns a person's results as far as they are loaded, and loads them if the person or the version has changed.
 * @param {string} user
 * @param {string} version Any text that changes when the person has new results.
 * @param {() => void} onLoad
 * @returns {object[] | null} null if there are none.
 */
export function resultsOf(user, version, onLoad) {
  if (current?.user !== user) {
    closeResults();
    current = { user, version: null, ticket: new Ticket({ user }), takes: [] };
  }
  if (current.version !== version) load(current, version, onLoad).then((loaded) => loaded && onLoad());
  return current.takes.length ? current.takes : null;
}

/** Gives up access to the open results. */
export function closeResults() {
  current?.ticket.revoke();
  current = null;
}

const retryAfter = 5000; // milliseconds

/**
 * @param {OpenResults} results
 * @param {string} version
 * @param {() => void} redraw
 * @returns {Promise<boolean>} Whether results.takes was updated.
 */
async function load(results, version, redraw) {
  results.version = version;
  const [ticketError, [listError, jobs], importError] = await Promise.all([
    results.ticket.renew(), get(`api/results?of=${encodeURIComponent(results.user)}`), importDesk().catch((error) => error),
  ]);
  if (results.version !== version) return false;
  if (ticketError || listError || importError) {
    setTimeout(() => (results.version = null), retryAfter); // the next redraw tries again
    return false;
  }
  results.takes = jobs.flatMap((job) => job.files.map((file) => asTake(job, file, results.ticket.value))).slice(0, maxShown);
  const check = (results.posterWait ??= new PosterWait()).next(results.takes);
  if (check) {
    setTimeout(() => {
      if (results !== current || results.version !== version) return;
      results.version = null; // so the redraw loads them again, with any late posters
      redraw();
    }, check.delay);
  }
  return true;
}

/** @returns {Promise<void>} */
async function importDesk() {
  [{ play }, { still }, { PosterWait }] = await Promise.all([
    import("../../../desk/js/player/player.js"), import("../../../desk/js/player/still.js"), import("../../../desk/js/player/posters.js"),
  ]);
}

/**
 * Converts a file of GET api/results to a take, as the desk's modules expect it.
 * @param {{ title: string, ended: number }} job
 * @param {{ id: string, name: string, kind: string, bytes: number, poster?: boolean, proxy?: boolean, length_ms?: number, images?: number, share?: string }} file
 * @param {string} ticket
 * @returns {object}
 */
const asTake = (job, { id, name, kind, bytes, poster, proxy, length_ms, images, share }, ticket) => ({
  id: `${id}@${job.ended}`, route: at("playback").href, file: { filename: name, id, ticket }, v: String(job.ended),
  kind: takeKinds[kind] ?? "other", size: bytes, at: job.ended, shot: workflowTitle(view, job.title), poster, proxy, length_ms, images, share,
});

/**
 * Draws the Results section of the panel.
 * @param {object[]} all
 * @returns {HTMLElement}
 */
export const takes = (all) =>
  el("section", el("h3", "Results"), el("ul.takes", all.map((take) => {
    const thumbnail = still(take);
    if (take.kind === "film") thumbnail.append(el("span.sort", take.length_ms ? `${Math.max(1, Math.round(take.length_ms / 1000))} s` : "Video"));
    if (take.images) thumbnail.append(el("span.sort", `${take.images} images`));
    return el("li", el("button.take", { type: "button", title: take.file.filename, onclick: () => open(take, all) },
      thumbnail, el("span.small.cut", take.shot || take.file.filename)));
  })));

/**
 * Opens the player, without the controls that change a take. Comments need a share, and the prompt needs permission.
 * @param {object} take
 * @param {object[]} all
 */
async function open(take, all) {
  const results = current;
  // The ticket has expired if the computer was asleep, and takes may have been shared since they were listed.
  const [error, [listError, jobs]] = await Promise.all([results.ticket.renew(), get(`api/results?of=${encodeURIComponent(results.user)}`)]);
  if (!listError) for (const one of all) one.share = jobs.flatMap((job) => job.files).find((file) => file.id === one.file.id)?.share;
  if (results !== current || document.querySelector("dialog.player")) return;
  if (error) {
    toast(error, { bad: true });
    return;
  }
  const { user } = results;
  playWithFacts(play, take, (one) => ({ id: one.file.id }), {
    all: () => all, closed: () => {}, actions: (one, isPrivate) => requests(user, one, isPrivate),
    comments: (one) => (one.share ? commentsOn({ id: one.share, title: one.shot, owner_name: call(user) }) : null),
  });
}

/**
 * Explains what the player can't show of a take, with buttons that ask its owner.
 * @param {string} user
 * @param {{share?: string, file: {filename: string}}} take
 * @param {boolean} isPrivate Whether its prompt is hidden.
 * @returns {import("../../../desk/js/player/side-panel.js").Actions}
 */
const requests = (user, take, isPrivate) => ({
  shown: [!take.share && button("Ask to share", { icon: "say", acts: true, press: () => say([user], `Please share ${take.file.filename} with me, so that I can comment on it.`) })],
  notes: [!take.share && `You can comment once ${call(user)} shares this take with you.`, "A download can contain the workflow and its API keys."],
  late: isPrivate && el("div.request", el("p.quiet", `To see the prompt and seed, ask to view ${call(user)}'s workspace.`),
    button("Ask to view", { icon: "eye", acts: true, press: () => workspace(user) })),
});

/**
 * Opens the player with the results of some of one person's jobs, starting with a video.
 * @param {{ user: string, prompt_id: string, title: string }[]} wanted
 */
export async function playJobs(wanted) {
  const [{ user }] = wanted, ticket = new Ticket({ user });
  const [ticketError, [listError, jobs], importError] = await Promise.all([
    ticket.renew(), get(`api/results?of=${encodeURIComponent(user)}`), importDesk().catch(() => "The player couldn't be loaded. Reload the page."),
  ]);
  const error = ticketError || listError || importError;
  // A file that is identical to an earlier one stays listed under the earlier job.
  const resultOf = (one) => jobs.find((job) => job.prompt_id === one.prompt_id) ?? jobs.find((job) => job.title === one.title);
  const found = error ? [] : jobs.filter((job) => wanted.some((one) => resultOf(one) === job));
  const all = found.flatMap((job) => job.files.map((file) => asTake(job, file, ticket.value)));
  if (!all.length) toast(error || "These files are no longer among your latest results. Look for them in My ComfyUI.", { bad: true });
  if (!all.length || document.querySelector("dialog[open]")) ticket.revoke();
  else play(all.find((take) => take.kind === "film") ?? all[0], null, { all: () => all, closed: () => ticket.revoke() });
}
