// The instructor's comments on shared takes, and opening the projector.
import { el } from "../dom.js";
import { get, post } from "../feed.js";
import { button } from "../parts/button.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { assistant, at, headers } from "../tab.js";
import { clock } from "../words.js";
import { ask, can } from "./do.js";

/**
 * @param {Promise<any[]>} request
 * @returns {Promise<import("../../../desk/js/player/comment-panel.js").TakeComment[]>}
 */
async function comments(request) {
  const [error, answer] = await request;
  if (error) throw new Error(error);
  return answer.comments.map((comment) => ({ ...comment, removable: comment.removable && (!assistant || comment.mine) }));
}

/**
 * @param {{id: string, title: string, owner_name: string}} take
 * @returns {import("../../../desk/js/player/comment-panel.js").CommentSource}
 */
export const commentsOn = (take) => ({
  list: () => comments(get(`api/shares/comments?share=${take.id}`)),
  add: (comment) => comments(post({ share: take.id, ...comment }, "api/shares/comments")),
  remove: (comment) => comments(post({ share: take.id, comment: comment.id }, "api/shares/comments/remove")),
  markers: { edl: () => downloadMarkers(take, "edl"), csv: () => downloadMarkers(take, "csv") },
});

/**
 * Opens the player with each take's prompt, seed and settings, where the server allows that.
 * @param {Function} play The desk's player.
 * @param {object} take
 * @param {(take: any) => Record<string, string>} identify Returns a take's id or share, for the request.
 * @param {{actions: (take: any, isPrivate: boolean) => object} & Record<string, any>} how The player's options.
 */
export function playWithFacts(play, take, identify, how) {
  const hidden = new Set();
  let player = null;
  const load = async (one) => {
    const [error, answer] = await get(`api/result?${new URLSearchParams({ facts: "1", ...identify(one) })}`);
    if (answer.private) hidden.add(one);
    return error || answer.private ? {} : answer;
  };
  player = play(take, null, {
    ...how,
    actions: (one) => how.actions(one, hidden.has(one)),
    // Without a loader, Compare says that it has only compared the files.
    get more() {
      return hidden.has(player?.a) || hidden.has(player?.b) ? undefined : load;
    },
  });
  return player;
}

/**
 * A link cannot send this tab's sign-in, so the file is fetched first.
 * @param {{id: string, title: string, owner_name: string}} take
 * @param {string} format
 */
async function downloadMarkers(take, format) {
  try {
    const response = await fetch(at(`api/shares/markers?share=${take.id}&format=${format}`), { headers: headers() });
    if (!response.ok) throw new Error(`HTTP ${response.status}`);
    const href = URL.createObjectURL(await response.blob());
    el("a", { href, download: `${take.owner_name} - ${take.title}.${format}` }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
  } catch {
    toast("Couldn't export the markers. Try again.", { bad: true });
  }
}

/** @type {(take: {id: string, title: string, owner_name: string}, withdrawn: () => void) => void} Stops sharing a take, after asking. */
export const withdraw = can((take, withdrawn) =>
  dialog({
    title: `Withdraw “${take.title}”?`,
    yes: "Withdraw",
    danger: true,
    body: el(
      "p",
      `It will no longer be shared with anyone, and will be removed from the playlist. ${take.owner_name} gets a message, keeps the take and its comments, and can share it again.`,
    ),
    do: async () => {
      if (!(await ask({ share: take.id }, "api/shares/withdraw"))) return false;
      withdrawn();
      return toast("Take withdrawn.");
    },
  }),
);

/** Creates a projector link. The window opens from the dialog's button, because pop-up blockers require a fresh click. */
export async function openProjector() {
  const link = await ask({}, "api/projector");
  if (!link) return;
  const copy = async () => {
    try {
      await navigator.clipboard.writeText(link.url);
      toast("Projector link copied.");
    } catch {
      toast("Your browser blocked copying. Open the window on this computer instead.", { bad: true });
    }
  };
  dialog({
    title: "Open projector",
    yes: "Open window",
    body: [
      el("p", "Drag the new window to the projector and select Play. It shows only the playlist, with each take's title and author."),
      el("p.quiet", `To use another computer, copy the link. Anyone with the link can watch the playlist until ${clock(link.until)}.`),
    ],
    also: [button("Copy link", { icon: "copy", press: copy })],
    do: () => void open(link.url, "_blank", "noopener,popup,width=1280,height=720"),
  });
}
