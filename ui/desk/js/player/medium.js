// A take as large as there is room, or words in its place.
import { el, icon, withFilesLink } from "../parts/dom.js";
import { codecOf, convertedOf, format, isConverted, posterOf, shown, way } from "../parts/file.js";
import { isWebKit, repaintLater, startOf } from "./film.js";
import { head } from "./head.js";
import { forLink, forgetPreview, setLinkSpeed } from "./light-preview.js";
import { absence, retryLater } from "./outage.js";
import { release } from "./still.js";
import { isPending, progressOf, proxyChanges, proxyStatus, withProxy } from "./upload-proxy.js";

const untouched = "You can download the original file.";
const sizeTimeout = 5000; // milliseconds to wait for a video's size, which WebKit can report after its other metadata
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
  #dropped = new AbortController();
  #version; // the take as the video has loaded it; see forLink

  /**
   * @param {HTMLVideoElement} [element] An unused element to play it in.
   * @param {boolean} [fixed] The caller has chosen between the original and its preview.
   */
  constructor(take, told, element, fixed = false) {
    this.fixed = fixed;
    const upload = proxyStatus(take);
    this.take = take = withProxy(take);
    this.told = told;
    this.seen = {};
    this.proxied = Boolean(take.proxy);
    this.node = el("div.medium", { role: "group", "aria-label": `${kindLabels[take.kind] ?? "File"} ${take.file.filename}` });
    const kind = way(take);
    if (isPending(upload)) this.awaitProxy();
    else if (kind === "img") this.picture();
    else if (kind === "video") this.film(element);
    else this.say(format(take), `This file type can't be previewed in a browser. ${untouched}`);
    this.head = started(this.video).then(() => head(take)).then((said) => this.learn(said));
    if (take.sequence) {
      const first = take.proxy ? "an 8-bit proxy of the first frame" : "the first frame";
      this.node.append(el("p.proxy", `Image sequence of ${take.sequence.frames} frames. Showing ${first}. The download includes every original frame.`));
    } else if (take.proxy) this.node.append(el("p.proxy", `${take.kind === "sound" ? "Playing a stereo" : "Showing an 8-bit"} proxy. ${untouched}`));
    else if (upload?.error) this.node.append(el("p.proxy", "Couldn't make a proxy, so this may not play correctly. ", withFilesLink(upload.error)));
  }

  /** Shows the progress of an upload's proxy. Afterwards this is outdated, and must be replaced. */
  awaitProxy() {
    this.onProxyChange = () => {
      const status = proxyStatus(this.take);
      this.checking = status.state === "checking";
      this.outdated = !isPending(status);
      if (this.outdated) this.told();
      else if (!this.checking) this.say("Preparing a proxy for playback", progressOf(status));
    };
    proxyChanges.addEventListener("change", this.onProxyChange);
    this.onProxyChange();
  }

  /**
   * Shows a poster that arrived late. An original that is already on screen is not interrupted for its proxy.
   * @returns {boolean} False if this must be replaced, to show the take's new proxy.
   */
  refresh() {
    const { take, video } = this;
    if (this.outdated) return false;
    if (video && take.poster && !video.poster && video.readyState < video.HAVE_CURRENT_DATA) video.poster = posterOf(take);
    return this.proxied || !take.proxy || Boolean(video?.videoWidth && video.readyState >= video.HAVE_CURRENT_DATA);
  }

  learn(said) {
    Object.assign(this.seen, said);
    const restarted = this.#version?.light || this.take.proxy && this.take.file.type === "input"; // These begin with the first frame.
    if (this.video) Object.assign(this.video, { firstFrameTime: restarted ? 0 : this.seen["start"] });
    this.told();
    return this.seen;
  }

  picture() {
    const img = el("img", { alt: `Image ${this.take.file.filename}`, src: shown(this.take) });
    let original = !this.proxied && !isConverted(this.take);
    img.onload = () => original && this.learn({ width: img.naturalWidth, height: img.naturalHeight });
    img.onerror = async () => {
      const why = await absence(img.src);
      if (why === "offline") return this.#afterDropout(() => img.setAttribute("src", img.src));
      if (original && this.take.file.type === "input" && !this.take.route) { // It may be a HEIC photo named .jpg.
        original = false;
        img.src = convertedOf(this.take);
        return;
      }
      if (why) this.sayUnavailable(why);
      else this.say("This image can't be displayed", `It may be corrupt. ${untouched}`);
      this.told();
    };
    this.node.append(img);
  }

  film(element = el("video")) {
    const sound = this.take.kind === "sound";
    this.video = Object.assign(element, { preload: "auto" });
    const on = (type, listener, target = /** @type {EventTarget} */ (element)) => target.addEventListener(type, listener, { signal: this.#dropped.signal });
    on("change", () => this.#chooseVersion(), proxyChanges);
    on("pause", () => element.ended || this.#chooseVersion());
    on("ended", () => setTimeout(() => this.video && this.#chooseVersion(true))); // after a loop has restarted
    on("waiting", () => this.#stalled());
    for (const type of ["canplay", "playing", "seeked"]) on(type, () => delete this.node.dataset.waiting);
    on("seeking", () => this.isLoaded || (this.node.dataset.waiting ??= "Buffering…"));
    this.#chooseVersion();
    this.video.setAttribute("playsinline", "");
    if (this.take.poster) this.video.poster = posterOf(this.take);
    element.addEventListener("loadeddata", () => element.removeAttribute("poster"), { once: true }); // it shows the middle frame
    const requireSize = () => this.video && element.readyState > 0 && !element.videoWidth && this.unplayed();
    on("loadedmetadata", () => {
      if (!sound && !element.videoWidth && isWebKit) setTimeout(requireSize, sizeTimeout);
      else if (!sound) requireSize();
      this.learn({ seconds: element.duration });
    });
    if (navigator.userAgent.includes("Firefox")) { // Other browsers save the request.
      import("./stall.js").then(({ resumeIfStalled }) => (element.onwaiting = () => resumeIfStalled(element)), () => {});
    }
    this.video.onerror = () => this.unplayed();
    this.node.append(this.video, sound ? el("p.original.heard", icon("sound"), el("b", this.take.file.filename)) : "");
  }

  /** Whether the browser has the whole video. */
  get isLoaded() {
    const { buffered, duration, src } = this.video ?? {};
    return Boolean(src?.startsWith("blob:")) || buffered?.length === 1 && buffered.end(0) - buffered.start(0) > duration - 0.2;
  }

  #stalled() {
    if (this.isLoaded) return;
    this.node.dataset.waiting ??= "Buffering…";
    const { seeking, readyState, played } = this.video;
    if (!seeking && readyState > 1 && played.length && played.end(0) - played.start(0) > 0.1) setLinkSpeed(0); // It was overestimated.
  }

  /** Loads the original or its preview. A faster link doesn't interrupt playback, and a slower one doesn't discard a download. */
  #chooseVersion(atRest = this.video.paused) {
    const old = this.#version, keep = { light: old?.light && !atRest, original: old && !old.light && this.isLoaded };
    const next = this.fixed ? this.take : forLink(this.take, keep);
    if (!old && next.pending === "checking") return;
    this.node.toggleAttribute("data-preview", Boolean(next.light));
    this.#version = next;
    if (!old) this.video.src = shown(next);
    else if (next.light !== old.light) this.#reload();
  }

  /** Loads the video again, at the same frame. */
  #reload() {
    const { video } = this, { playbackRate, paused } = video, time = video.currentTime - startOf(video);
    video.src = shown({ ...this.#version, blobURL: undefined });
    this.node.dataset.waiting = "Buffering…";
    this.learn({});
    Object.assign(video, { playbackRate, currentTime: Math.max(0, time + startOf(video)) });
    if (!paused) video.play().catch(() => {});
    else video.addEventListener("seeked", () => repaintLater(video), { once: true });
  }

  /** @param {() => void} reload */
  #afterDropout(reload) {
    this.node.dataset.waiting = "Waiting for the connection…";
    retryLater(() => {
      delete this.node.dataset.waiting;
      if (!this.#dropped.signal.aborted) reload();
    }, "offline");
  }

  /** unplayed says why: a codec that no browser plays is not a damaged file. */
  async unplayed() {
    if (!this.video) return;
    const { src, error } = this.video;
    if (src.startsWith("blob:")) return this.#reload(); // WebKitGTK can fail on a preloaded copy that plays from the server.
    const unavailable = await absence(src) ?? (error?.code === MediaError.MEDIA_ERR_NETWORK ? "offline" : undefined);
    if (this.video?.src !== src) return;
    if (unavailable === "offline") return this.#afterDropout(() => this.#reload());
    if (this.#version.light) return forgetPreview(this.take);
    const { codec } = await this.head;
    this.drop();
    const noProxy = proxyStatus(this.take)?.error;
    if (unavailable) this.sayUnavailable(unavailable);
    else if (noProxy) this.say(`${this.take.file.filename} can't be played`, withFilesLink(noProxy));
    else if (codec && !(codecOf(codec) === "H.264" && el("video").canPlayType('video/mp4; codecs="avc1.640028"'))) this.say(`This browser can't play ${codecOf(codec)}`, untouched);
    else this.say("This file can't be played", `It may be corrupt. ${untouched}`);
    this.told();
  }

  /** @param {"unavailable" | "lost"} why */
  sayUnavailable(why) {
    this.unavailable = true;
    if (why === "lost") this.say("This file is lost", "No server or backup has a copy. Run its job again, or upload it again.");
    else this.say("This file is temporarily unavailable", "The server can't read it right now. Try again in a few minutes.");
  }

  say(what, then) {
    this.words = what;
    this.node.replaceChildren(el("p.original", el("b", `${what}. `), then));
  }

  drop() {
    this.#dropped.abort();
    delete this.node.dataset.waiting;
    proxyChanges.removeEventListener("change", this.onProxyChange);
    if (this.video) release(this.video);
    this.video = null;
  }
}
