// Which video the Takes page downloads before it is opened.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

const { VideoPrefetch } = await import(pathToFileURL(`${process.env.DESK}/js/player/video-prefetch.js`));

const film = (filename, more) => ({ kind: "film", file: { filename }, poster: true, size: 1e6, length_ms: 5000, v: "1", ...more });

/** Returns a prefetch whose candidate is page.take, and the addresses that its video elements have now. */
function setUp({ hidden = false, saveData = false, idle = async () => {} } = {}) {
  const videos = [],
    page = {};
  const createElement = () => {
    const video = { load() {}, removeAttribute: (name) => delete video[name] };
    videos.push(video);
    return video;
  };
  globalThis.document = { hidden, createElement };
  Object.defineProperty(globalThis, "navigator", { value: { connection: { saveData } }, configurable: true });
  const prefetch = new VideoPrefetch(() => page.take, idle);
  const offer = (take) => {
    page.take = take;
    return prefetch.update();
  };
  return { prefetch, offer, sources: () => videos.map((video) => video.src) };
}

test("one video loads at a time, and again only if its contents change", async () => {
  const { offer, sources } = setUp();
  await Promise.all([offer(film("a.mp4")), offer(film("a.mp4"))]);
  assert.deepEqual(sources(), ["../view?filename=a.mp4&play=1&v=1"]);
  await offer(film("a.mp4", { v: "2" }));
  assert.deepEqual(sources(), [undefined, "../view?filename=a.mp4&play=1&v=2"]);
  await offer(film("b.mov", { proxy: true, length_ms: 5000 }));
  assert.deepEqual(sources(), [undefined, undefined, "../view?filename=b.mov&proxy=1&v=1"]);
});

test("nothing loads that is large, unplayable or unwanted", async () => {
  for (const [take, options] of [
    [undefined],
    [film("a.mp4", { size: 10e6 + 1 })],
    [film("a.mp4", { poster: false })],
    [film("a.avi")],
    [film("a.wav", { kind: "sound" })],
    [film("a.mp4"), { hidden: true }],
    [film("a.mp4"), { saveData: true }],
  ]) {
    const { offer, sources } = setUp(options);
    await offer(take);
    assert.deepEqual(sources(), [], JSON.stringify([take, options]));
  }
});

test("the posters load first", async () => {
  let finish;
  const { offer, sources } = setUp({ idle: () => new Promise((resolve) => (finish = resolve)) });
  const offered = offer(film("a.mp4"));
  await new Promise(setImmediate);
  assert.equal(sources().length, 0);
  finish();
  await offered;
  assert.equal(sources().length, 1);
});

test("opening another take ends the download for good", async () => {
  const { prefetch, offer, sources } = setUp();
  await offer(film("a.mp4"));
  prefetch.yieldTo([film("b.mp4"), film("a.mp4")]);
  assert.ok(sources()[0]);
  prefetch.yieldTo([film("b.mp4")]);
  await offer(film("a.mp4"));
  assert.deepEqual(sources(), [undefined]);
});
