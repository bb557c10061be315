// A take as large as there is room, or words in its place.
import { el, icon } from "./dom.js";
import { codecOf, format, posterOf, shown, way } from "./file.js";
import { head } from "./head.js";
import { release } from "./still.js";

const untouched = "You can download the original file.";
const kindLabels = { film: "Video", picture: "Image", sound: "Audio" };

/**
 * Resolves once a video has its first frame or has stopped loading. Until then, other requests would delay that frame.
 * @param {HTMLVideoElement} [video]
 * @returns {Promise<unknown>}
 */
const started = (video) => new Promise((done) => {
  if (!video) done(undefined);
  for (const type of ["loadeddata", "suspend", "error"]) video?.addEventListener(type, done, { once: true });
});

/**
 * Medium is what stands on the stage for a take: node in the page, video if it plays. seen is what the file says of
 * itself, more with time; told hears of it.
 */
export class Medium {
  constructor(take, told) {
    this.take = take;
    this.told = told;
    this.seen = {};
    this.proxied = Boolean(take.proxy);
    this.node = el("div.medium", { role: "group", "aria-label": `${kindLabels[take.kind] ?? "File"} ${take.file.filename}` });
    const kind = way(take);
    if (kind === "img") this.picture();
    else if (kind === "video") this.film();
    else this.say(format(take), `This file type can't be previewed in a browser. ${untouched}`);
    this.head = started(this.video).then(() => head(take)).then((said) => this.learn(said));
    if (take.sequence) {
      const first = take.proxy ? "an 8-bit proxy of the first frame" : "the first frame";
      this.node.append(el("p.proxy", `Image sequence of ${take.sequence.frames} frames. Showing ${first}. The download includes every original frame.`));
    } else if (take.proxy) this.node.append(el("p.proxy", `Showing an 8-bit proxy. ${untouched}`));
  }

  /**
   * Shows a poster that arrived late. An original that is already on screen is not interrupted for its proxy.
   * @returns {boolean} False if this must be replaced, to show the take's new proxy.
   */
  refresh() {
    const { take, video } = this;
    if (video && take.poster && !video.poster) video.poster = posterOf(take);
    return this.proxied || !take.proxy || Boolean(video?.videoWidth && video.readyState >= video.HAVE_CURRENT_DATA);
  }

  learn(said) {
    Object.assign(this.seen, said);
    this.told();
    return this.seen;
  }

  picture() {
    const img = el("img", { alt: `Image ${this.take.file.filename}`, src: shown(this.take) });
    img.onload = () => this.proxied || this.learn({ width: img.naturalWidth, height: img.naturalHeight });
    img.onerror = () => {
      this.say("This image can't be displayed", `It may be corrupt. ${untouched}`);
      this.told();
    };
    this.node.append(img);
  }

  film() {
    const sound = this.take.kind === "sound";
    this.video = el("video", { src: shown(this.take), poster: this.take.poster && posterOf(this.take), preload: "auto", playsinline: true });
    this.video.addEventListener("loadedmetadata", () => {
      const { duration: seconds, videoWidth: width, videoHeight: height } = this.video;
      if (!sound && !width) this.unplayed();
      this.learn(width && !this.proxied ? { seconds, width, height } : { seconds });
    });
    this.video.onerror = () => this.unplayed();
    this.node.append(this.video, sound ? el("p.original.heard", icon("sound"), el("b", this.take.file.filename)) : "");
  }

  /** unplayed says why: a codec that no browser plays is not a damaged file. */
  async unplayed() {
    const { codec } = await this.head;
    this.drop();
    if (codec) this.say(`This browser can't play ${codecOf(codec)}`, untouched);
    else this.say("This file can't be played", `It may be corrupt. ${untouched}`);
    this.told();
  }

  say(what, then) {
    this.words = what;
    this.node.replaceChildren(el("p.original", el("b", `${what}. `), then));
  }

  drop() {
    if (this.video) release(this.video);
    this.video = null;
  }
}
