// What plays, on one clock: a film or a sound, and a second one that follows it.

const LOOSE = 24; // steps a second for what does not say its frames

/** Film shows frame after frame of the first video and keeps the second with it. told hears of each change. */
export class Film {
  constructor(told) {
    this.told = told;
    this.frame = 0;
  }

  /** take sets what plays; fps is a promise, for it stands in the file. */
  take(lead, second, fps) {
    this.pause();
    Object.assign(this, { lead, second, fps: LOOSE, exact: false });
    for (const video of [lead, second]) if (video) video.onseeked = video.onloadedmetadata = () => this.settle(video);
    if (!lead) return;
    lead.onended = () => this.play();
    lead.ondurationchange = () => this.told(this);
    fps.then((rate) => {
      if (this.lead !== lead) return;
      this.exact = Boolean(rate);
      this.fps = rate || LOOSE;
      if (!this.playing) this.go(this.frame);
    });
  }

  get frames() {
    return Math.max(1, Math.round((this.lead?.duration || 0) * this.fps));
  }

  get playing() {
    return Boolean(this.lead && !this.lead.paused && !this.lead.ended);
  }

  /** go shows frame n. The half keeps off the edge between two frames, where browsers show either. */
  go(n) {
    this.frame = Math.max(0, Math.min(this.frames - 1, Math.round(n)));
    for (const video of [this.lead, this.second]) if (video) seek(video, (this.frame + 0.5) / this.fps);
    this.told(this);
  }

  /** settle goes on to what was asked for while a video looked for a frame. */
  settle(video) {
    if (video.wanted !== undefined && !this.playing) seek(video, video.wanted);
  }

  step(by) {
    const frame = this.frame;
    this.pause();
    this.go(frame + by);
  }

  toggle() {
    if (this.playing) this.step(0);
    else this.play();
  }

  play() {
    const { lead, second } = this;
    if (!lead) return;
    if (this.frame >= this.frames - 1) this.go(0);
    for (const video of [lead, second]) if (video) video.wanted = undefined;
    lead.play().catch(() => this.told(this)); // the browser wants a press first, or something else is shown by now
    const look = () => {
      if (this.lead !== lead || !this.playing) return;
      const frame = Math.min(this.frames - 1, Math.floor(lead.currentTime * this.fps));
      if (second) follow(lead, second);
      if (frame !== this.frame) {
        this.frame = frame;
        this.told(this);
      }
      requestAnimationFrame(look);
    };
    look();
    this.told(this);
  }

  pause() {
    this.lead?.pause();
    this.second?.pause();
  }
}

function seek(video, seconds) {
  video.wanted = seconds;
  if (video.seeking || !video.duration) return;
  video.wanted = undefined;
  video.currentTime = Math.min(seconds, video.duration - 0.001); // a shorter film holds its last frame
}

const FAR = 0.5; // seconds: looking for a frame takes longer than catching up

/** follow keeps other beside video by its speed; a shorter film waits at its end. */
function follow(video, other) {
  const late = video.currentTime - other.currentTime;
  if (other.seeking || video.currentTime >= other.duration) return;
  if (other.paused) other.play().catch(() => {});
  const far = Math.abs(late) > FAR;
  if (far) other.currentTime = video.currentTime;
  other.playbackRate = far ? 1 : Math.min(2, Math.max(0.5, 1 + late * 6));
}
