// The Render cut button, which also shows the render's progress and result.
import { popover } from "./popover.js";
import { getLatest, onWorkChange } from "../parts/changes.js";
import { act, button, dialog, el, icon, parts, toast, withFilesLink, withFilesName } from "../parts/dom.js";
import { gapWarning, joinWarning, renderingAdvice, updateWarning } from "../parts/exports.js";
import { get, post, withFilm } from "../parts/gate.js";
import { askAboutShots, unstarredTakes } from "../parts/unstarred.js";
import { about, count, upper } from "../parts/words.js";

/**
 * @typedef {object} Status The response to GET cut/render.
 * @property {"" | "waiting" | "rendering" | "done" | "failed"} state
 * @property {number} [others]
 * @property {number} [seconds_left]
 * @property {number} [frames]
 * @property {number} [rendered]
 * @property {string} [id]
 * @property {string} [reason] Why the time left is unknown.
 * @property {string} [take]
 * @property {string} [error]
 */

const route = "cut/render";
const pollInterval = 1000; // milliseconds

/** @type {(status: Status) => boolean} */
const isActive = ({ state }) => state === "waiting" || state === "rendering";

/** @type {(cut: any) => string[]} Names the files that a saved cut is missing. */
function findGaps({ clips, soundtrack, sources, sounds, shot_numbers: numbers }) {
  const present = new Set([...sources, ...sounds].map(({ id }) => id));
  return [...clips, soundtrack]
    .filter((clip) => clip && !present.has(clip.id))
    .map(({ name, shot_id: shot }) => (numbers?.[shot] ? `Shot ${numbers[shot]} (${name})` : name));
}

/** @type {(cut: any) => string[]} */
const joinKeys = (cut) => (cut.broken_joins ?? []).map(({ key }) => key);

/** @type {(cut: any) => any[]} */
const draftsIn = ({ clips, sources }) =>
  clips.map((clip) => sources.find((source) => source.id === clip.id)).filter((source) => source?.draft);

/** @type {(cut: any) => (string | undefined)[]} For each draft in a saved cut, the ID of its newest full render, if it has one. */
const fullRendersOfDrafts = (cut) =>
  draftsIn(cut).map(({ version_of: take }) => cut.sources.find((source) => take && source.version_of === take && !source.draft)?.id);

/** @type {(cut: any) => boolean} Whether Update cut would replace or remove a draft. */
const hasOutdatedDraft = ({ updates, sources }) =>
  (updates ?? []).some(({ from, to }) => from !== to && sources.some((source) => source.id === from && source.draft));

/** RenderButton starts a render and follows it, wherever it was started. Its size never changes. */
export class RenderButton {
  #button = button([], { "data-cut": "render", press: () => this.#press() });
  #message = el("b");
  #hint = el("span.sub");
  #cancel = button([], { press: () => act(this.#send(`${route}/cancel`)) });
  #panel = popover(this.#button, "Render", el("header", el("p", this.#message, this.#hint), this.#cancel));
  #announcement = el("span.unseen", { role: "status" });
  node = el("div.render-cut", this.#button, this.#panel, this.#announcement);
  /** @type {Status} */
  #status = { state: "" };
  #timer = 0;
  #starting = false;
  #disabled = false;
  #outdated = false; // the cut was edited during this render
  #version = 0; // changes with each request, so that a late response is ignored
  #whenSaved;
  #renderInFull;
  #reload;

  /**
   * @param {(action: () => unknown) => () => unknown} whenSaved Delays an action until the cut is saved.
   * @param {(options: {asIs: boolean}) => Promise<unknown>} renderInFull Offers full renders of the cut's drafts.
   * @param {() => unknown} reload
   */
  constructor(whenSaved, renderInFull, reload) {
    this.#reload = reload;
    this.#whenSaved = whenSaved;
    this.#renderInFull = renderInFull;
    onWorkChange(["films"], () => this.#poll());
    this.#draw();
    this.#poll();
  }

  /** @param {boolean} disabled Whether there is nothing to render. A render in progress can still be stopped. */
  set disabled(disabled) {
    this.#disabled = disabled;
    this.#draw();
  }

  /** Offers Render cut again, now or once the render in progress is done. */
  dismiss() {
    if (this.#status.state === "failed") this.#send(`${route}/cancel`).catch(() => {}); // The next poll shows it again.
    if (isActive(this.#status)) this.#outdated = true;
    else this.#show({ state: "" });
  }

  #press() {
    const { state, take } = this.#status;
    if (state === "done") {
      this.dismiss();
      location.assign(withFilm(`film#${take}`));
    } else if (!state) this.#whenSaved(() => this.#start())();
  }

  /** @param {any} [before] The cut on which the participant decided. A join that has broken since then needs confirmation. */
  async #start(before) {
    if (this.#starting || isActive(this.#status) || document.querySelector("dialog[open]")) return; // a double click
    this.#starting = true;
    try {
      const cut = await getLatest("cut"),
        gaps = findGaps(cut),
        updates = cut.updates?.filter(({ from, to }) => from !== to).length,
        joins = before && joinKeys(cut).some((key) => !joinKeys(before).includes(key)) ? cut.broken_joins.length : 0;
      if (gaps.length || updates || joins)
        dialog({
          title: gaps.length ? "Render with missing files?" : updates ? "Render without updating?" : "Render with a broken join?",
          yes: "Render anyway",
          body: [gaps.length && gapWarning(gaps), updates && updateWarning(updates), joins && joinWarning(joins)]
            .filter(Boolean)
            .map((warning) => el("p", warning)),
          do: (box) => (box.close(), void act(this.#checkDrafts(cut))),
        });
      else if (unstarredTakes(cut).length) askAboutShots(cut, { added: () => this.#restart(cut), leftOut: () => this.#checkDrafts(cut) });
      else await this.#checkDrafts(cut);
    } finally {
      this.#starting = false;
    }
  }

  /** @param {any} before */
  async #restart(before) {
    await this.#reload();
    await this.#start(before);
  }

  /** @param {any} cut Renders it, but asks first if it has drafts. */
  async #checkDrafts(cut) {
    const ids = fullRendersOfDrafts(cut);
    if (!ids.length) return this.#send(route);
    const { advice, yes, run } = this.#remedyForDrafts(cut, ids);
    const box = dialog({
      title: `Your cut has ${count(ids.length, "draft")}`,
      body: el("p", `Drafts have a lower resolution. ${advice}`),
      also: button("Use the drafts", { press: () => (box.close(), act(this.#send(route))) }),
      yes,
      do: () => (box.close(), void act(run())),
    });
    return undefined;
  }

  /**
   * @param {any} cut
   * @param {(string | undefined)[]} ids The full renders of its drafts.
   * @returns {{advice: string, yes: string, run: () => Promise<unknown>}}
   */
  #remedyForDrafts(cut, ids) {
    if (hasOutdatedDraft(cut))
      return {
        advice: "Film has an update for at least one draft. Update your cut, then select Render cut again.",
        yes: "Show updates",
        run: async () => {
          await this.#reload();
          /** @type {HTMLElement} */ (document.querySelector("[data-cut=updates]")).click();
          /** @type {HTMLElement} */ (document.querySelector("[data-cut=update]")).focus();
        },
      };
    if (draftsIn(cut).every(({ rendering }) => rendering))
      return { advice: `${renderingAdvice} Select Render cut again when they have finished.`, yes: "Wait for them", run: async () => {} };
    if (ids.every(Boolean))
      return {
        advice: "The drafts were chosen instead of their full renders in the player.",
        yes: "Use the full renders",
        run: () => post("takes/mark", { ids, mark: "" }).then(() => this.#restart(cut)),
      };
    return {
      advice: "For your finished film, render them in full, then select Render cut again.",
      yes: "Render in full",
      run: () => this.#renderInFull({ asIs: true }),
    };
  }

  /** @param {string} path */
  async #send(path) {
    const status = await post(path, path === route ? {} : { id: this.#status.id });
    this.#version++;
    this.#show(status);
  }

  async #poll() {
    const version = ++this.#version,
      status = await get(route).catch(() => this.#status);
    if (version === this.#version && !this.#starting) this.#show(status); // It could be about the previous render.
  }

  /** @param {Status} latest A finished render is announced only on the Cut page that saw it running. */
  #show(latest) {
    /** @type {Status} */
    const status = latest.state === "done" && (this.#outdated || !(this.#status.state || this.#starting)) ? { state: "" } : latest;
    if (latest.state === "done" && this.#outdated) toast("Your render is on Film. It doesn't include your latest edits.");
    this.#outdated &&= isActive(status);
    if (status.state !== this.#status.state)
      this.#announcement.textContent =
        { "": "", done: "Your cut is rendered.", failed: withFilesName(status.error ?? "") }[status.state] ?? "Rendering your cut.";
    this.#status = status;
    clearTimeout(this.#timer);
    if (isActive(status)) this.#timer = setTimeout(() => this.#poll(), pollInterval);
    this.#draw();
  }

  #draw() {
    const { state, error, others, reason, rendered = 0, frames, seconds_left: left = 0 } = this.#status;
    const active = isActive(this.#status),
      hasDetails = active || state === "failed",
      percent = `${Math.floor((99 * rendered) / (frames || 1))}%`;
    const [shape, label] = { done: ["play", "Play film"], failed: ["alert", "Render failed"] }[state] ?? ["film", "Render cut"];
    this.node.dataset.render = state;
    this.node.style.setProperty("--progress", percent);
    this.#button.dataset.look = state ? "" : "main";
    this.#button.disabled = this.#disabled && !state;
    this.#button.popoverTargetElement = hasDetails ? this.#panel : null;
    if (!hasDetails && this.#panel.matches(":popover-open")) this.#panel.hidePopover();
    parts(this.#button, [
      ["icon", !active && shape, icon],
      ["label", !active && label, () => el("span", label)],
      ["progress", active && percent, () => el("span", el("span.long-label", "Rendering "), percent)],
      ["more", active && "down", icon],
    ]);
    const turns = others ? `Taking turns with ${count(others, "other participant")}. ` : "";
    this.#message.textContent = active ? reason || `${upper(about(left))} left` : "Render failed";
    this.#hint.replaceChildren(...withFilesLink(active ? `${turns}You can leave this page. Later edits aren't included.` : (error ?? "")));
    parts(this.#cancel, [["label", active ? "Stop" : "Dismiss", (text) => el("span", text)]]);
  }
}
