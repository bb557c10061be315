// The projector window. Its only credential is the pass in its link, which opens the playlist and nothing else.
import { silence } from "../../../assets/js/watchdog.js";
import { Screening } from "../player/screening.js";

const pollEvery = 2000; // milliseconds; a withdrawn take disappears at the next poll

// The room can see the address bar, so the pass moves into the history entry, where it survives a reload.
const pass = location.hash.slice(1) || history.state?.pass || "";
history.replaceState({ pass }, "", location.pathname);
addEventListener("hashchange", () => location.reload());

const screening = new Screening(document.body);
document.querySelector("main").replaceChildren(screening.node);

/** The latest playlist and its ETag, so that an unchanged one isn't sent again. */
let latest = null,
  etag = "";

/** @returns {Promise<void>} */
async function poll() {
  const response = await fetch(`playlist?${new URLSearchParams({ pass })}`, {
    cache: "no-store",
    headers: etag ? { "If-None-Match": etag } : {},
    signal: AbortSignal.timeout(silence),
  }).catch(() => null);
  if (response?.status === 403) {
    screening.stop("This projector link has expired. Open the projector again from the dashboard's Screening page.");
    return;
  }
  if (response?.ok) {
    latest = await response.json().catch(() => null);
    etag = latest ? response.headers.get("ETag") : "";
  }
  const playlist = response?.ok || response?.status === 304 ? latest : null;
  setTimeout(poll, pollEvery);
  if (playlist)
    screening.update(
      playlist.title,
      playlist.clips.map((clip) => ({ ...clip, route: `clips/${clip.id}`, file: { filename: clip.filename, pass } })),
    );
  else screening.warn("Can't connect. Trying again…");
}

poll();
