// The selection, and the edits that the page's controls and keys make.
import { editCard } from "./cut-card.js";
import { withKey } from "./cut-store.js";
import { fps, indexAt, layOut, outPointAt, sourceFrame, swapped, trimmed } from "./cut-timeline.js";
import { connection } from "../parts/connection.js";
import { act, toast } from "../parts/dom.js";
import { address } from "../parts/file.js";
import { get, getWhenOnline } from "../parts/gate.js";
import { valueOf } from "../parts/take-names.js";

/** @typedef {import("./cut-timeline.js").Clip} Clip */

const idleCheckInterval = 200; // milliseconds
const musicFadeOut = 2; // seconds, for a new soundtrack that the cut's end would interrupt

export class Editor {
  timeline = layOut([], new Map());
  /** @type {"clip" | "sound" | "fades"} The clip is the one under the playhead. */
  selection = "clip";
  #fetching = Promise.resolve();
  #onSelect;

  /**
   * @param {import("./cut-store.js").CutStore} cut
   * @param {import("../player/film.js").Film} film
   * @param {() => void} onSelect
   */
  constructor(cut, film, onSelect) {
    this.cut = cut;
    this.film = film;
    this.#onSelect = onSelect;
  }

  get index() {
    return indexAt(this.timeline, this.film.frame);
  }

  get clip() {
    return this.timeline.clips[this.index];
  }

  get readOnly() {
    return document.body.hasAttribute("data-download-only") || Boolean(this.cut.viewing);
  }

  get #clips() {
    return this.cut.version.clips;
  }

  /** @param {Editor["selection"]} selection */
  select(selection) {
    this.selection = selection;
    this.#onSelect();
  }

  /** @param {number} frame Of the timeline. */
  seek(frame) {
    this.film.pause();
    this.film.go(frame);
  }

  /** @type {(clips: Clip[], index: number, edge?: "in" | "out") => void} Shows clips without saving them, and selects one. */
  #preview(clips, index, edge = "in") {
    if (this.readOnly) return;
    try {
      this.cut.preview({ clips });
    } catch (error) {
      toast(error.message, null, "bad");
      return;
    }
    const clip = this.timeline.clips[Math.min(index, clips.length - 1)];
    if (clip) this.seek(edge === "in" ? clip.start : clip.start + clip.length - 1);
    this.select("clip");
  }

  /** @type {(clips: Clip[], index?: number) => void} */
  edit(clips, index = this.index) {
    this.#preview(clips, index);
    this.cut.commit();
  }

  /** @param {Partial<import("./cut-store.js").Version>} change Saved without moving the playhead. */
  change(change) {
    if (!this.readOnly) this.cut.preview(change);
    this.cut.commit();
  }

  /** @type {(index: number, edge: "in" | "out", to: number) => void} Previews a trim to a source frame. */
  trim(index, edge, to) {
    const clip = this.#clips[index];
    this.#preview(this.#clips.with(index, edge === "in" ? trimmed(clip, to, clip.out) : trimmed(clip, clip.in, to)), index, edge);
  }

  /** @param {"in" | "out"} edge Set to the frame on screen, which stays in the cut. */
  mark(edge) {
    if (!this.clip?.source) return;
    this.trim(this.index, edge, (edge === "out" ? outPointAt : sourceFrame)(this.timeline, this.clip, this.film.frame));
    this.cut.commit();
  }

  resetTrim() {
    this.edit(this.#clips.with(this.index, trimmed(this.#clips[this.index], 0, this.clip.frames)));
  }

  /** @type {(from: number, before: number) => void} */
  move(from, before) {
    const clips = this.#clips,
      to = before > from ? before - 1 : before;
    if (clips[from] && clips[to]) this.edit(clips.toSpliced(from, 1).toSpliced(to, 0, clips[from]), to);
  }

  /** @param {number} by */
  nudge(by) {
    this.move(this.index, this.index + (by > 0 ? 2 : -1));
  }

  remove() {
    if (this.selection === "clip") this.edit(this.#clips.toSpliced(this.index, 1));
    else this.change(this.selection === "sound" ? { soundtrack: null } : { fade_in: 0, fade_out: 0 });
  }

  /** @param {boolean} muted */
  mute(muted) {
    this.edit(this.#clips.with(this.index, { ...this.#clips[this.index], muted }));
  }

  /** @param {Clip} [old] The card to edit. A new one goes in front of the selected clip. */
  openCard(old) {
    this.film.pause();
    editCard(old?.card ?? "", this.timeline, (card, source) => {
      const at = this.#clips.findIndex((clip) => clip.key === old?.key),
        before = Math.max(0, this.index);
      this.cut.sources.set(source.id, source);
      if (at >= 0) this.edit(this.#clips.with(at, swapped(this.#clips[at], card)), at);
      else this.edit(this.#clips.toSpliced(before, 0, withKey(card)), before);
    });
  }

  /** @type {(ids: string[], use: (clips: Clip[]) => void) => void} Fetches whole clips, and uses them in the order of the calls. */
  withClips(ids, use) {
    if (connection.offline && ids.length) toast("This change will be made once you're back online.");
    const clips = act(Promise.all(ids.map((id) => getWhenOnline(`cut/clips/${id}`))));
    this.#fetching = act(this.#fetching.then(() => clips).then((found) => found && use(found)));
  }

  /** @type {(id: string, before?: number) => void} */
  insert(id, before = Infinity) {
    this.withClips([id], ([clip]) => this.edit(this.#clips.toSpliced(before, 0, withKey(clip)), before));
  }

  /** @type {(id: string, key?: number) => void} Replaces a clip, by default the selected one, with a take. */
  swap(id, key = this.clip.key) {
    this.withClips([id], ([take]) => {
      const at = this.#clips.findIndex((clip) => clip.key === key);
      if (at >= 0) this.edit(this.#clips.with(at, swapped(this.#clips[at], take)), at);
    });
  }

  async startAgain() {
    this.edit((await get("cut?starred=1")).clips.map(withKey), 0);
  }

  /** @param {import("./cut-timeline.js").Source} source Becomes the soundtrack, with the settings of the one that it replaces. */
  async useSound(source) {
    const { kind, audio } = await getWhenOnline(address(source, { info: 1 }));
    if (kind !== "audio" && !audio) throw new Error(`Can't read ${source.name}. It may be corrupt. Upload it as a WAV or MP3 file.`);
    const seconds = audio?.seconds ?? 0,
      outlastsCut = seconds > this.timeline.frames / fps(this.timeline.rate) + musicFadeOut / 2; // A mix of the cut's length has its own ending.
    const settings = this.cut.version.soundtrack ?? { offset: 0, level: 0, fade_in: 0, fade_out: outlastsCut ? musicFadeOut : 0 };
    this.change({ soundtrack: { ...settings, id: source.id, name: source.name, seconds } });
  }

  /** @type {(name: string, next?: Clip, expectsAudio?: boolean) => Promise<void>} A clip goes in front of next, or else at the end. The selection stays. */
  async useUpload(name, next, expectsAudio) {
    const { sources, sounds } = await getWhenOnline("cut"),
      source = [...sounds, ...sources].find((one) => valueOf(one) === name);
    if (!source) throw new Error("Saved in Uploads, but a cut can only use video, images and audio. Convert it to MP4, PNG or WAV.");
    const clip = !sounds.includes(source) && (await getWhenOnline(`cut/clips/${source.id}`));
    await this.untilIdle();
    if (!clip) {
      this.cut.sounds = sounds;
      return this.useSound(source);
    }
    const before = this.#clips.findIndex(({ key }) => key === next?.key),
      shiftsSelection = before >= 0 && before <= this.index;
    this.cut.sources.set(source.id, source);
    this.change({ clips: this.#clips.toSpliced(before < 0 ? Infinity : before, 0, withKey(clip)) });
    if (expectsAudio) toast(`${source.name} has a picture, so it was added as a clip.`);
    if (shiftsSelection) this.seek(this.film.frame + this.timeline.clips[before].length);
  }

  async untilIdle() {
    while (this.film.playing || this.cut.isBusy) await new Promise((resume) => setTimeout(resume, idleCheckInterval));
  }
}
