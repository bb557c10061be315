// The dialog that renders drafts in full, now or tonight. Film and Cut load it on demand.
import { describeEstimate, exceededMemory, totalTime, warning } from "../form/estimate.js";
import { getLatest } from "./changes.js";
import { $, act, button, dialog, el, toast } from "./dom.js";
import { get, postOnce } from "./gate.js";
import { flushEdits } from "./pending-edits.js";
import { title } from "./take-names.js";
import { askAboutShots, unstarredTakes } from "./unstarred.js";
import { count, describeNight, money } from "./words.js";

/**
 * @typedef {object} Render
 * @property {any} take The draft.
 * @property {any} form The response to GET new with in_full.
 * @property {boolean} isAdded It is only there because another draft continues from it.
 * @property {any} [before] The draft that supplies its first frame, if its render has yet to be requested.
 */

/** @type {(cut: any) => string[]} The files that the cut will have after Update cut. */
function updatedIDs({ clips, updates }) {
  const ids = new Set(clips.map((/** @type {any} */ clip) => clip.id));
  for (const { from, to } of updates.filter((/** @type {any} */ update) => update.from !== update.to)) ids.add(to).delete(from);
  return [...ids];
}

/** @type {(take: any) => Promise<any>} */
const readForm = (take) =>
  get(`new?in_full=1&take=${encodeURIComponent(take.id)}`).catch((error) => ({ estimate: { note: error.message } }));

/**
 * Returns one render for each job, after those that it continues from. Only a draft that the cut uses is added for a join.
 * @param {{ids?: string[], again?: boolean}} request
 * @param {any} cut
 * @param {any[]} takes
 * @returns {Promise<Render[]>}
 */
async function planRenders({ ids, again }, cut, takes) {
  const byID = new Map(takes.map((take) => [take.id, take])),
    draftsOf = (/** @type {string[]} */ list) => list.flatMap((id) => byID.get(byID.get(id)?.version_of ?? id) ?? []),
    inCut = draftsOf(updatedIDs(cut)),
    rendered = new Set(takes.filter(({ lost }) => !lost).map((take) => byID.get(take.final_of)?.job));
  /** @type {Map<string, Render>} */
  const byJob = new Map();
  const add = async (/** @type {any} */ take, /** @type {boolean} */ isAdded) => {
    if (!take.draft || byJob.has(take.job) || (rendered.has(take.job) && !again)) return;
    /** @type {Render} */
    const render = { take, isAdded, form: undefined };
    byJob.set(take.job, render);
    render.form = await readForm(take);
    const before = byID.get(render.form.full_render?.follows);
    if (!before || rendered.has(before.job) || (await readForm(before)).full_render?.pending) return;
    render.before = before;
    if (inCut.includes(before) && before.mark !== "reject") await add(before, true);
  };
  await Promise.all((ids ? draftsOf(ids) : inCut).map((take) => add(take, false)));
  /** @type {(render?: Render) => Render[]} */
  const chain = (render) => (render ? [...chain(byJob.get(render.before?.job)), render] : []);
  return [...new Set([...byJob.values()].filter(({ form }) => !form.full_render?.pending).flatMap(chain))];
}

/** @type {(render: Render, all: Render[]) => boolean} */
const isAlone = ({ before }, all) => Boolean(before) && !all.some(({ take }) => take === before);

/** @type {(renders: Render[], overnight: boolean, queued: () => unknown) => Promise<void>} One refusal doesn't hold up the others. */
async function queue(renders, overnight, queued) {
  const refused = [];
  for (const render of renders) {
    const { take } = render,
      { finishes, rendered } = render.form.full_render ?? {},
      options = { overnight, new_seeds: rendered, recompute: finishes === false, alone: isAlone(render, renders) };
    await postOnce("new", { take: take.id, in_full: true, as_version: true, ...options }, "request").catch((error) => {
      if (error.status === 0) throw error; // The rest need another click.
      refused.push(`${title(take)}: ${error.message}`);
    });
  }
  await queued();
  if (refused.length) throw new Error(`Queued ${renders.length - refused.length} of ${renders.length}. ${refused[0]}`);
  toast(`Queued ${count(renders.length, "full render")}${overnight ? " for tonight" : ""}.`);
}

/** @type {(render: Render, all: Render[]) => HTMLElement} */
function renderItem(render, all) {
  const { delivered, full_render: plan } = render.form,
    alone = isAlone(render, all),
    facts = [
      delivered?.width && `${delivered.width} × ${delivered.height}`,
      plan?.follows && !alone && "continues an earlier shot",
      render.isAdded && "needed by a later shot",
    ];
  const warnings = [
    ...(plan?.warnings ?? []),
    alone && `It continues from ${title(render.before)}, which stays a draft, so the join may jump.`,
  ];
  return el(
    "li",
    title(render.take),
    facts.filter(Boolean).map((fact) => el("span.quiet", ` · ${fact}`)),
    el("div.small", warning(warnings.filter(Boolean).join(" "))),
  );
}

/** @type {(renders: Render[], night: any, hasEnded: boolean, choose: (overnight: boolean) => void) => HTMLElement[]} The cost, and when to render. */
function choices(renders, night, hasEnded, choose) {
  const estimates = renders.map(({ form }) => form.estimate),
    [time, start, overLimit] = describeEstimate(estimates),
    { currency } = renders[0].take,
    cost = renders.reduce(
      (sum, { take }, i) => sum + (take.currency === currency ? (take.cost * estimates[i].gpu_ms) / take.gpu_ms : NaN),
      0,
    ),
    nightLeft = night.until - Math.max(night.from, Date.now()),
    startsBeforeNight = overLimit.hidden && estimates.every(({ starts_at: at }) => at > 0 && at < night.from),
    prefersNight = Boolean(hasEnded && nightLeft > 0 && !(night.spent_percent >= 100) && !startsBeforeNight),
    keepsMotion = renders.every(({ form }) => form.full_render?.finishes);
  /** @type {(words: string, overnight: boolean, ...notes: any[]) => HTMLElement} */
  const choice = (words, overnight, ...notes) =>
    el(
      "div.render-choice",
      button(words, { look: overnight === prefersNight && "main", press: () => choose(overnight) }),
      el("p.quiet.small", notes),
    );
  return [
    el(
      "p",
      time,
      cost >= 10_000 && `, roughly ${money(cost, currency)}`,
      ". ",
      keepsMotion
        ? "Framing and motion stay the same, but faces and voices may change. Your cut uses each full render as it arrives, and you can switch back."
        : "A render that may differ from its draft becomes a separate take, which Update cut offers.",
    ),
    choice("Render now", false, start, " ", [...new Set(estimates.map(({ note }) => note))].join(" "), overLimit),
    choice(
      "Render tonight",
      true,
      describeNight(night),
      estimates.some((estimate) => "allowance_ms" in estimate) && " This doesn't use your GPU allowance.",
      warning(exceededMemory(estimates) || (totalTime(estimates) > nightLeft && "This may not fit in the night.")),
    ),
  ];
}

/**
 * Asks when to render drafts in full.
 * @param {object} request
 * @param {string[]} [request.ids] By default, the drafts that the cut will have after Update cut.
 * @param {boolean} [request.again] Includes those that have a full render.
 * @param {string} [request.reason] A sentence above the list.
 * @param {boolean} [request.asIs] Doesn't offer the shots that the cut leaves out.
 * @param {() => unknown} request.queued
 */
export async function askWhen(request) {
  const { ids, again, reason, asIs, queued } = request;
  await flushEdits();
  const [cut, { takes }, night, { class_ended: hasEnded }] = await Promise.all([
    get("cut"),
    getLatest("takes?shots=used"),
    get("dailies"),
    get("queue"),
  ]);
  if (!ids && !asIs && unstarredTakes(cut).length) {
    if ($("dialog.dialog[open]")) return; // a double click
    const proceed = () => askWhen({ ...request, asIs: true });
    return askAboutShots(cut, { added: proceed, leftOut: proceed });
  }
  const all = await planRenders({ ids, again }, cut, takes),
    added = all.filter(({ isAdded }) => isAdded);
  if (!ids && !updatedIDs(cut).length)
    return void toast("Your cut is empty. Star the takes that you want, then select Render in full again.");
  if (!ids && !all.length && cut.declined?.some((/** @type {string} */ key) => key.startsWith("final:")))
    return void toast(
      "All full renders are finished or queued. If your cut lacks one, select More actions > Show declined updates on Cut.",
    );
  if (!all.length)
    return void toast(`${ids ? "This take's" : "In your cut, every draft's"} full render is already ${again ? "" : "finished or "}queued.`);
  if ($("dialog.dialog[open]")) return; // a double click
  const list = el("ul"),
    footer = el("div.render-choices"),
    withAdded = el("input", { type: "checkbox", name: "join", checked: true, onchange: () => show() });
  const show = () => {
    const renders = all.filter(({ isAdded }) => withAdded.checked || !isAdded),
      isRepeat = renders.every(({ form }) => form.full_render?.rendered);
    const choose = (/** @type {boolean} */ overnight) => {
      box.close();
      act(queue(renders, overnight, queued));
    };
    list.replaceChildren(...renders.map((render) => renderItem(render, renders)));
    footer.replaceChildren(...choices(renders, night, hasEnded, choose));
    box.querySelector("h1").textContent = `Render ${count(renders.length, "draft")} in full${isRepeat ? " again" : ""}`;
  };
  const box = dialog({
    title: "",
    yes: undefined, // One of the choices is the main button.
    body: [
      reason && el("p", reason),
      list,
      added.length > 0 && el("label.inline", withAdded, `Also render ${count(added.length, "earlier draft")}, so that the shots join`),
      footer,
    ],
  });
  show();
}
