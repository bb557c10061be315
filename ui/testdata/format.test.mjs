// The sizes and lengths that a take's form offers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

const { fitSize, framesFor, scaledValue } = await import(pathToFileURL(`${process.env.DESK}/js/form/format-presets.js`));

test("a shape keeps the pixel count, on the model's step and within its limits", () => {
  const sides = [{ step: 64 }, { step: 64 }];
  assert.deepEqual(fitSize(9 / 16, 1280 * 720, sides), [704, 1280]);
  assert.deepEqual(fitSize(1, 1280 * 720, sides), [960, 960]);
  assert.deepEqual(fitSize(100, 64 * 64, [{ step: 64, max: "500" }, { step: 64 }]), [448, 64]);
});

test("a draft scales an area or a side to the same share of pixels", () => {
  assert.equal(scaledValue({ value: "0.9", kind: "number", pixel_power: 1 }, 0.4), "0.36");
  assert.equal(scaledValue({ value: "0.2", kind: "number", pixel_power: 1, min: "0.1" }, 0.4), "0.1");
  assert.equal(scaledValue({ value: "720", kind: "integer", pixel_power: 2, step: 32 }, 0.4), "448");
  assert.equal(scaledValue({ value: "720", kind: "integer", pixel_power: 2, step: 32 }, 1), "720");
});

test("a length is rounded to frames that the model accepts", () => {
  const ltx = { frame_step: 8, frame_offset: 1 };
  assert.deepEqual(
    [4, 5, 0.01].map((seconds) => framesFor(seconds, 25, ltx, {})),
    [97, 129, 1],
  );
  assert.equal(framesFor(60, 24, ltx, { max: "260" }), 257);
});
