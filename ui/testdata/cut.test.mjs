// Trimming and swapping a cut's clips.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

const { layOut, outPointAt, sourceFrame, swapped, trimmed, withJoinsMoved } = await import(
  pathToFileURL(`${process.env.DESK}/js/cut/cut-timeline.js`)
);

const video = (num, frames, from = 0, out = frames) => ({ rate: { num, den: 1 }, frames, in: from, out });
const still = { rate: { num: 24, den: 1 }, still: true, in: 0, out: 72 };
const points = (clip) => [clip.in, clip.out];

test("a trim stays inside the file, and never moves the other point", () => {
  const clip = video(24, 100, 20, 60);
  assert.deepEqual(
    [
      [-5, 60],
      [90, 60],
      [20, 500],
      [20, 3],
    ].map(([from, to]) => points(trimmed(clip, from, to))),
    [
      [0, 60],
      [59, 60],
      [20, 100],
      [20, 21],
    ],
  );
  assert.deepEqual(
    [
      [24, 72],
      [0, 500],
      [0, -4],
    ].map(([from, to]) => points(trimmed(still, from, to))),
    [
      [0, 48],
      [0, 500],
      [0, 1],
    ],
  );
});

test("a swap keeps the trim in time", () => {
  assert.deepEqual(points(swapped(video(16, 80, 16, 48), video(24, 120))), [24, 72]);
  assert.deepEqual(points(swapped(video(16, 80, 16, 48), video(24, 50))), [24, 50]);
  assert.deepEqual(points(swapped(video(16, 80, 64, 72), video(24, 50))), [0, 50]);
  assert.deepEqual(points(swapped(video(16, 80, 16), video(24, 200))), [24, 200]);
  assert.deepEqual(points(swapped(video(16, 80, 16, 48), still)), [0, 48]);
  assert.deepEqual(points(swapped(still, video(24, 120))), [0, 120]);
});

test("a clip ends on its last frame, unless it is much faster than the film", () => {
  const shown = ([num, den], frames, rate) => {
    const timeline = layOut([{ rate: { num, den }, in: 0, out: frames }], new Map(), { rate });
    return Array.from({ length: timeline.frames }, (_, i) => sourceFrame(timeline, timeline.clips[0], i));
  };
  assert.deepEqual(shown([24000, 1001], 5, { num: 24, den: 1 }), [0, 1, 2, 3, 4]);
  assert.deepEqual(shown([24, 1], 5, { num: 25, den: 1 }), [0, 1, 2, 3, 4]);
  assert.deepEqual(shown([16, 1], 4, { num: 24, den: 1 }), [0, 0, 1, 2, 2, 3]);
  assert.deepEqual(shown([30, 1], 5, { num: 24, den: 1 }), [0, 1, 2, 4]);
  assert.deepEqual(shown([60, 1], 10, { num: 24, den: 1 }), [0, 2, 5, 7]);
  assert.deepEqual(shown([14991, 500], 9, { num: 24, den: 1 }), [0, 2, 3, 4, 5, 6, 8]);
  assert.equal(shown([30, 1], 600, { num: 30000, den: 1001 }).at(-1), 599);
});

test("the later clip plays a join's shared frame, and no other clip moves", () => {
  const sources = new Map([
    ["a full", { version_of: "a" }],
    ["b", {}],
  ]);
  const played = (first, second) => {
    const clips = [
      { ...video(24, 25), id: "a full", ...first },
      { ...video(24, 25, 1), id: "b", continues: { id: "a", frame: 24 }, ...second },
    ];
    return withJoinsMoved(layOut(clips, sources))
      .clips.map((clip) => `${clip.in}-${clip.out} at ${clip.start}+${clip.length}`)
      .join(", ");
  };
  assert.equal(played(), "0-24 at 0+24, 0-25 at 24+25");
  assert.equal(played({ in: 23 }, { out: 2 }), "23-24 at 0+1, 0-2 at 1+2");
  assert.equal(played({ in: 24 }), "24-25 at 0+1, 1-25 at 1+24");
  assert.equal(played({ out: 20 }), "0-20 at 0+20, 1-25 at 20+24");
  assert.equal(played({}, { in: 2 }), "0-25 at 0+25, 2-25 at 25+23");
  assert.equal(played({}, { continues: undefined }), "0-25 at 0+25, 1-25 at 25+24");
  assert.equal(played({ id: "a" }), "0-25 at 0+25, 1-25 at 25+24", "after a gap");
  assert.equal(played({}, { rate: { num: 16, den: 1 } }), "0-24 at 0+24, 0-25 at 24+37");
  assert.equal(played(video(25, 25), video(25, 25, 1)), "0-24 at 0+23, 0-25 at 23+24");
  assert.equal(played(video(16, 25), video(16, 25, 1)), "0-24 at 0+36, 0-25 at 36+38");
  assert.equal(played(video(16, 25), video(24, 25, 1)), "0-24 at 0+37, 0-25 at 37+25", "the later clip has only one more frame");
  assert.equal(played(video(25, 25, 12), video(25, 25, 1)), "12-25 at 0+12, 1-25 at 12+23", "rounding has already ended it early");
});

test("an out point at the playhead keeps the frame on screen", () => {
  for (const [num, den] of [
    [16, 1],
    [24000, 1001],
    [25, 1],
    [14991, 500],
    [30, 1],
    [50, 1],
    [60, 1],
    [120, 1],
  ]) {
    const clip = { rate: { num, den }, in: 7, out: 400 },
      whole = layOut([clip], new Map());
    for (let frame = 0; frame < whole.frames; frame++) {
      const cut = layOut([{ ...clip, out: outPointAt(whole, whole.clips[0], frame) }], new Map());
      assert.equal(sourceFrame(cut, cut.clips[0], cut.frames - 1), sourceFrame(whole, whole.clips[0], frame), `${num}/${den} at ${frame}`);
    }
  }
});
