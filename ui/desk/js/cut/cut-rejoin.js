// Rejoin, which makes a clip again from the frame on which the previous one ends. Cut loads it on demand.
import { describeEstimate } from "../form/estimate.js";
import { formModel } from "../form/form-model.js";
import { deliveredSides } from "../form/format-presets.js";
import { $, act, dialog, el, toast } from "../parts/dom.js";
import { get, post, postOnce } from "../parts/gate.js";
import { askWhen } from "../parts/render-dialog.js";

/** @typedef {import("./cut-store.js").Join} Join */

/** @type {(join: Join, form: ReturnType<typeof formModel>) => Promise<unknown>} Keeps the seed, unless that would repeat a rejected take. */
async function queueTake({ draft, after, frame }, { startImage, sides }) {
  const image = await post("frames", { take: after, frame }),
    texts = [image.value, ...deliveredSides(sides)],
    values = [startImage, ...sides].map(({ node, widget }, i) => ({ node, widget, value: texts[i] }));
  const send = (/** @type {boolean} */ newSeeds) => postOnce("new", { take: draft, values, new_seeds: newSeeds }, "request");
  return send(false).catch((error) => (error.said?.repeats ? send(true) : Promise.reject(error)));
}

/** @type {(join: Join, queued: () => Promise<unknown>) => Promise<void>} */
export async function rejoin(join, queued) {
  const read = (/** @type {object} */ query) => get(`new?${new URLSearchParams({ take: join.draft, ...query })}`);
  if (join.in_full && (await read({ in_full: "1" })).full_render?.follows)
    return askWhen({ ids: join.in_full, again: true, reason: "A new full render will start where the previous shot ends.", queued });
  const { draft: isDraft } = await read({}),
    response = await read({ draft: String(Boolean(isDraft)) }),
    form = !response.declined && formModel({ source: { take: join.draft }, response, entry: undefined });
  if (!form || !form.startImage) throw new Error(response.declined || "This take's start image can only be changed in ComfyUI.");
  if ($("dialog.dialog[open]")) return; // a double click
  const [time, start, overLimit] = describeEstimate([response.estimate]);
  const queue = async () => {
    await queueTake(join, form);
    await queued();
    toast(`Queued a new ${isDraft ? "draft" : "take"}. Cut will offer it when it is ready.`);
    return true;
  };
  dialog({
    title: "Rejoin",
    yes: "Queue",
    do: async () => (await act(queue())) === true,
    body: [
      el(
        "p",
        `This makes a new ${isDraft ? "draft" : "take"} with the same settings, from the previous shot's last frame. Its motion will differ.`,
      ),
      el("p", time, ". ", start, " ", response.estimate.note, overLimit),
    ],
  });
}
