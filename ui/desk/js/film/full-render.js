// Rendering drafts in full, now or tonight.
import { $, act, button, dialog, el, toast } from "../parts/dom.js";
import { describeEstimate, totalTime, warning } from "../form/estimate.js";
import { get } from "../parts/gate.js";
import { flushEdits } from "../parts/pending-edits.js";
import { title } from "../parts/take-names.js";
import { clock, count, money } from "../parts/words.js";
import { existingTakes, queueJobs, refresh, state } from "./state.js";

/** @type {(take: any) => boolean} */
export const needsFullRender = (take) => Boolean(take.draft) && !state.renderedJobs.has(take.job);

/** @returns {string} */
export function nightSchedule() {
  const { from, until, open, spent_percent: spent } = state.night;
  if (!until) return "No night is scheduled yet. Ask your instructor.";
  if (spent >= 100) return "Tonight's budget is used up.";
  return open ? `Runs on an idle GPU, until ${clock(until)}.` : `Scheduled from ${clock(from)} until ${clock(until)}.`;
}

/** @type {(take: any) => HTMLElement} */
export const fullRenderButton = (take) =>
  button("Render in full", { class: "button again", acts: true, press: () => act(renderInFull([take])) });

/** Renders the drafts that the cut will have after Update cut. */
export async function renderCutInFull() {
  await flushEdits();
  const { clips, updates } = await get("cut"),
    takes = new Map(existingTakes().map((take) => [take.id, take]));
  const ids = new Set(clips.map((/** @type {any} */ clip) => clip.id));
  for (const { from, to } of updates.filter((/** @type {any} */ update) => update.from !== update.to)) ids.add(to).delete(from);
  await renderInFull([...ids].flatMap((id) => takes.get(id) ?? []));
}

/** @type {(drafts: any[], overnight: boolean) => Promise<void>} One refusal doesn't hold up the others. */
async function queue(drafts, overnight) {
  const refused = [];
  for (const take of drafts) {
    await queueJobs({ take: take.id, in_full: true, overnight }).catch((error) => {
      if (error.status === 0) throw error; // The rest need another click.
      refused.push(`${title(take)}: ${error.message}`);
    });
  }
  await refresh();
  if (refused.length) throw new Error(`Queued ${drafts.length - refused.length} of ${drafts.length}. ${refused[0]}`);
  toast(`Queued ${count(drafts.length, "full render")}${overnight ? " for tonight" : ""}.`);
}

/** @param {any[]} takes Asks when to render the drafts among them. One job renders a whole batch. */
async function renderInFull(takes) {
  await refresh();
  const drafts = [...new Map(takes.filter(needsFullRender).map((take) => [take.job, take])).values()];
  if (!drafts.length) return toast("No drafts are left to render in full.");
  const forms = await Promise.all(
    drafts.map((take) =>
      get(`new?in_full=1&take=${encodeURIComponent(take.id)}`).catch((error) => ({ estimate: { note: error.message } })),
    ),
  );
  if ($("dialog.dialog[open]")) return; // a double click
  const estimates = forms.map((form) => form.estimate),
    [time, start, overLimit] = describeEstimate(estimates),
    [{ currency }] = drafts,
    cost = drafts.reduce((sum, take, i) => sum + (take.currency === currency ? (take.cost * estimates[i].gpu_ms) / take.gpu_ms : NaN), 0),
    nightLeft = state.night.until - Math.max(state.night.from, Date.now());
  /** @type {(words: string, overnight: boolean, ...notes: any[]) => HTMLElement} */
  const choice = (words, overnight, ...notes) => {
    const press = () => {
      box.close();
      act(queue(drafts, overnight));
    };
    return el("div.render-choice", button(words, { press }), el("p.quiet.small", notes));
  };
  const size = (/** @type {any} */ { delivered }) => (delivered?.width ? ` · ${delivered.width} × ${delivered.height}` : "");
  const box = dialog({
    title: `Render ${count(drafts.length, "draft")} in full`,
    yes: undefined, // Neither choice is the default.
    body: [
      el(
        "ul",
        drafts.map((take, i) => el("li", title(take), el("span.quiet", size(forms[i])))),
      ),
      el(
        "p",
        time,
        cost >= 10_000 && `, roughly ${money(cost, currency)}`,
        ". A new size can change the picture, so you'll compare each result with its draft and choose.",
      ),
      choice("Render now", false, start, " ", [...new Set(estimates.map(({ note }) => note))].join(" "), overLimit),
      choice(
        "Render tonight",
        true,
        `${nightSchedule()} This doesn't use your GPU allowance.`,
        warning(totalTime(estimates) > nightLeft && "This may not fit in the night."),
      ),
    ],
  });
}
