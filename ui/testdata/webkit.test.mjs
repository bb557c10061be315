// Seeking in WebKit, with a simulated video element.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

Object.defineProperty(globalThis, "navigator", { value: { vendor: "Apple Computer, Inc.", platform: "Linux x86_64" } });
const listeners = {};
Object.assign(globalThis, { addEventListener: (type, listener) => (listeners[type] = listener), IntersectionObserver: class {} });
const { seek } = await import(pathToFileURL(`${process.env.DESK}/js/cut/cut-video.js`));

for (const ended of [true, false]) {
  test(`a cut's seek ${ended ? "restarts a video that has ended" : "does not play a paused video"}`, () => {
    const calls = [];
    const video = Object.assign(new EventTarget(), {
      ended,
      readyState: 4,
      duration: 2,
      play: async () => calls.push("play"),
      pause: () => calls.push("pause"),
    });
    seek({ medium: { video } }, { rate: { num: 24, den: 1 } }, 10);
    assert.equal(Math.floor(video.currentTime * 24), 10);
    assert.deepEqual(calls, [], "playing before the seek would rewind it");
    video.dispatchEvent(new Event("seeking"));
    video.dispatchEvent(new Event("seeking"));
    assert.deepEqual(calls, ended ? ["play", "pause"] : []);
  });
}

test("a video that has ended is already at its last frame", () => {
  const video = Object.assign(new EventTarget(), { ended: true, readyState: 4, duration: 2, currentTime: 2 });
  assert.equal(seek({ medium: { video } }, { rate: { num: 24, den: 1 } }, 47), true);
  assert.equal(video.currentTime, 2);
});

test("a paused video is covered by its frame, even one that arrives late, until it plays", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const video = {
    paused: true,
    videoWidth: 16,
    isConnected: true,
    matches: () => true,
    parentNode: { querySelector: () => video.nextSibling },
    after: (node) => (video.nextSibling = node),
  };
  const context = { drawImage: ({ frame }) => (canvas.frame = frame), getImageData: () => ({ data: [0, 0, 0, canvas.frame ? 255 : 0] }) };
  const canvas = { remove: () => delete video.nextSibling, getContext: () => context };
  globalThis.document = { createElement: () => canvas };
  listeners.seeked({ target: video });
  for (let i = 0; i < 10; i++) t.mock.timers.tick(2000);
  video.frame = 7;
  t.mock.timers.tick(2000);
  assert.equal(video.nextSibling.frame, 7);
  video.paused = false;
  listeners.play({ target: video });
  assert.equal(video.nextSibling, undefined);
});
