// The player's clock, with a simulated video element and animation frames.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

const { Film } = await import(pathToFileURL(`${process.env.DESK}/js/player/film.js`));

let callbacks = [],
  now = 0;
globalThis.requestAnimationFrame = (callback) => callbacks.push(callback);

function advance(ms) {
  for (const end = now + ms; now < end;) {
    now += 10;
    for (const callback of callbacks.splice(0)) callback(now);
  }
}

async function load(fps = 24, duration = 10, frames = undefined) {
  callbacks = [];
  const video = {
    duration,
    currentTime: 0,
    playbackRate: 1,
    paused: true,
    get ended() {
      return this.currentTime >= this.duration;
    },
    async play() {
      this.paused = false;
    },
    pause() {
      this.paused = true;
    },
  };
  const film = new Film(() => {});
  film.take(video, undefined, Promise.resolve({ fps, frames }));
  await null;
  return { film, video };
}

test("J and L double the speed up to 8, and the other key starts again at 1", async () => {
  const { film } = await load();
  const speeds = [1, 1, 1, 1, 1, -1, -1, -1, -1, -1, 1].map((direction) => (film.shuttle(direction), film.speed));
  assert.deepEqual(speeds, [1, 2, 4, 8, 8, -1, -2, -4, -8, -8, 1]);
  advance(10);
  assert.equal(callbacks.length, 1, "only one animation loop is left");
  film.shuttle(1);
  film.toggle();
  assert.equal(film.speed, 0);
  film.toggle();
  assert.equal(film.speed, 1);
});

test("reverse playback follows the clock, and wraps or stops at the first frame", async () => {
  const { film, video } = await load();
  film.go(100);
  film.shuttle(-1);
  film.shuttle(-1);
  advance(1000);
  assert.equal(film.frame, 52);
  assert.equal(Math.floor(video.currentTime * 24), 52);
  advance(2000);
  assert.equal(film.frame, 196);
  film.loop = false;
  advance(5000);
  assert.deepEqual([film.frame, film.speed], [0, 0]);
});

test("playing starts at the frame that is shown as current, even during a slow seek", async () => {
  const { film, video } = await load();
  video.seeking = true;
  film.go(48);
  film.play();
  assert.equal(film.frame, 48);
});

test("the end loops at the same speed, or is reported once", async () => {
  const { film, video } = await load();
  let ends = 0;
  film.onEnd = () => ends++;
  const finish = () => {
    Object.assign(video, { currentTime: video.duration, paused: true });
    video.onended();
  };
  film.play(2);
  finish();
  assert.deepEqual([film.frame, film.speed, ends], [0, 2, 0]);
  film.loop = false;
  finish();
  assert.deepEqual([film.frame, film.speed, ends], [239, 0, 1]);
});

test("a comment's position leads back to its frame at every rate", async () => {
  for (const fps of [8, 24000 / 1001, 24, 25, 30000 / 1001, 60]) {
    const { film } = await load(fps, 100);
    for (let frame = 0; frame < film.frames; frame++) {
      film.go(frame);
      assert.equal(film.frameAt(film.position), frame, `${fps} fps`);
    }
  }
});

test("audio that outlasts the video adds no frames", async () => {
  const { film } = await load(24, 3, 48);
  film.go(71);
  assert.deepEqual([film.frames, film.frame, film.frameAt(2900)], [48, 47, 47]);
});

test("stepping past the last frame stays paused there", async () => {
  const { film, video } = await load(24, 1);
  film.go(23);
  film.step(1);
  video.currentTime = video.duration;
  video.onended();
  assert.deepEqual([film.frame, video.paused], [23, true]);
});

test("a cue waits for the length and the frame rate", async () => {
  const { film, video } = await load(24, NaN),
    rate = Promise.resolve({ fps: 30 });
  film.take(video, undefined, rate);
  film.cue(2000);
  await rate;
  video.duration = 10;
  video.ondurationchange();
  assert.deepEqual([film.frame, film.speed], [60, 0]);
});

test("a refusal to autoplay is reported", async () => {
  const { film, video } = await load();
  video.play = () => Promise.reject(new DOMException("", "NotAllowedError"));
  film.play();
  await null;
  assert.equal(film.blocked, true);
});

test("a position is reached even if the seeked event never arrives", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { film, video } = await load();
  video.seeking = true;
  film.go(48);
  t.mock.timers.tick(500);
  assert.equal(Math.floor(video.currentTime * 24), 48);
});

test("adding a second clip keeps the frame rate, and one that ends first is not restarted", async () => {
  const { video: second } = await load(),
    { film, video } = await load(16);
  film.take(video, second, Promise.resolve({ fps: 16 }));
  assert.deepEqual([film.fps, film.exact], [16, true]);
  film.play();
  video.currentTime = 9.9;
  Object.assign(second, { currentTime: 10, paused: true });
  advance(10);
  assert.equal(second.paused, true);
});

/** Plays two clips as in WebKit. The second starts at another position, and takes seekTime milliseconds to seek. */
async function playWithSlowSecond(start, seekTime) {
  const { video: second } = await load(),
    { film, video } = await load();
  film.trimsSpeed = false;
  film.take(video, second, Promise.resolve({ fps: 24 }));
  await null;
  let position = start,
    readyAt = 0;
  Object.defineProperties(second, {
    seeking: { get: () => now < readyAt },
    currentTime: {
      get: () => position,
      set(to) {
        [position, readyAt] = [to, now + seekTime];
      },
    },
    playbackRate: {
      get: () => 1,
      set(to) {
        assert.fail(`the speed was changed to ${to}`);
      },
    },
  });
  video.currentTime = 1;
  film.play();
  const run = (ms) => {
    for (const end = now + ms; now < end; advance(10)) {
      if (!video.paused) video.currentTime += 0.01;
      if (!second.paused && !second.seeking) position += 0.01;
      assert.equal(film.speed, 1);
    }
  };
  return { film, video, second, run };
}

test("where speed changes stall a video, two clips stay in step by waiting for each other", async (t) => {
  t.mock.method(performance, "now", () => now);
  for (const [start, seekTime] of [
    [0, 50],
    [0, 1500],
    [9, 900],
    [0.7, 0],
    [1.3, 0],
  ]) {
    const { video, second, run } = await playWithSlowSecond(start, seekTime);
    run(2000);
    assert.ok(
      !video.paused && !second.paused && Math.abs(video.currentTime - second.currentTime) < 1 / 24,
      `from ${start} s with ${seekTime} ms seeks`,
    );
  }
});

test("a second clip that never finishes seeking does not stop the first, and a pause ends the wait", async (t) => {
  t.mock.method(performance, "now", () => now);
  const stuck = await playWithSlowSecond(0, Infinity);
  stuck.run(4000);
  assert.ok(stuck.video.currentTime > 1.9);
  const { film, video, run } = await playWithSlowSecond(0, 500);
  run(100);
  film.toggle();
  advance(1000);
  assert.deepEqual([film.speed, video.paused], [0, true]);
});

test("the last frame is drawn again, although the video has ended", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  globalThis.window = globalThis;
  const { film, video } = await load(16, 2.5, 40);
  Object.defineProperties(video, { nodeName: { value: "VIDEO" }, ended: { value: true } });
  film.go(39);
  const first = video.currentTime;
  t.mock.timers.tick(400);
  assert.notEqual(video.currentTime, first);
  assert.equal(Math.floor(video.currentTime * 16), 39);
});
