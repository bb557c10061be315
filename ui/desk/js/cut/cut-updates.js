// The Update cut offer: where the cut is behind its film.
import { withKey } from "./cut-store.js";
import { swapped, trimmed } from "./cut-timeline.js";
import { $, act, button, dialog, el } from "../parts/dom.js";
import { updateWarning } from "../parts/exports.js";
import { count } from "../parts/words.js";

/** @typedef {import("./cut-timeline.js").Clip} Clip */
/** @typedef {import("./cut-store.js").CutStore} CutStore */
/** @typedef {{key: string, reason: string, from?: string, to?: string}} Update The take `from` leaves the cut, and `to` enters it. If they are equal, it is only a suggestion. */

/** @type {(cut: CutStore, updates: Update[], takes: Clip[]) => Clip[]} A new shot follows the one before it on Film. */
export function updatedClips(cut, updates, takes) {
  let { clips } = cut.version;
  for (const { reason, from, to } of updates) {
    const take = takes.find(({ id }) => id === to);
    if (reason === "fill") clips = clips.map((clip) => ({ ...clip, fill: true }));
    else if (reason === "repeat") clips = clips.map((clip) => (clip.id === from ? trimmed(clip, clip.in || 1, clip.out) : clip));
    else if (from) clips = clips.flatMap((clip) => (clip.id !== from ? clip : take ? swapped(clip, take) : []));
    else {
      const numbers = clips.map((clip) => cut.shotNumber(clip)),
        number = cut.shotNumber(take),
        previous = numbers.lastIndexOf(Math.max(...numbers.filter((n) => n < number))),
        at = previous >= 0 ? previous + 1 : numbers.findIndex((n) => n > number);
      clips = clips.toSpliced(at < 0 ? clips.length : at, 0, withKey(take));
    }
  }
  return clips;
}

/** @typedef {{key: string, shot: string, change: string}} Line */

/** @type {(cut: CutStore, update: Update) => Line} */
export function describeUpdate(cut, { key, reason, from, to }) {
  if (reason === "fill") return { key, shot: "Thin black bars", change: "Crop shots that nearly fit, so that they fill the frame" };
  const [old, next] = [from, to].map((id) => (cut.sources.get(id)?.n ? `take ${cut.sources.get(id).n}` : "this take"));
  /** @type {any} */
  const take = cut.sources.get(to ?? from) ?? cut.version.clips.find(({ id }) => id === from) ?? {};
  const change = {
    chosen: `Use ${next}, now chosen${cut.sources.has(from) ? `, instead of ${old}` : ""}`,
    final: `Use the full render of ${old}`,
    new: `Add this new shot, using ${next}`,
    rejected: to ? `Use ${next} instead of ${old}, which you rejected` : `Remove ${old}, which you rejected`,
    aside: `Remove ${old}, because you set this shot aside`,
    repeat: "Skip its first frame, which repeats the end of the previous shot",
  }[reason];
  return {
    key,
    change,
    shot: [cut.shotNumber(take) && `Shot ${cut.shotNumber(take)}`, take.shot_title ?? take.name].filter(Boolean).join(" · "),
  };
}

/** @type {(lines: Line[], apply: () => void, decline: (key: string) => void) => HTMLElement} */
export function updateOffer(lines, apply, decline) {
  /** @type {(line: Line) => HTMLElement} The second click of a double click would reach the next line. */
  const row = ({ key, shot, change }) =>
    el(
      "li.line",
      el("p", el("strong", shot), " ", change),
      button("Decline", { look: "plain", title: "Don't offer this update again", press: (event) => event.detail < 2 && decline(key) }),
    );
  const origin = lines.some(({ key }) => /^(fill|repeat)/.test(key)) ? "available" : "from Film";
  return el(
    "section.notice.cut-updates",
    { "data-tone": "go", "aria-label": "Updates from Film" },
    el("p", { role: "status" }, el("b", `${count(lines.length, "update")} ${origin}.`), " Your trims and comments are kept."),
    button("Update cut", { look: "main", "data-cut": "update", press: apply }),
    el("ul", lines.map(row)),
  );
}

/** @type {(cut: CutStore, start: () => any) => Promise<unknown>} Asks first if the cut is behind. */
export async function confirmRender(cut, start) {
  await cut.load();
  if ($("dialog[open]")) return; // a double click
  const missing = cut.updates.filter(({ from, to }) => from !== to).length;
  if (!missing) return start();
  const box = dialog({
    title: "Render without updating?",
    yes: "Render anyway",
    body: el("p", updateWarning(missing)),
    do: () => box.addEventListener("close", () => act(start())),
  });
}
