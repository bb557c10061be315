// The sizes and lengths that a take's form offers.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

const { fitSize, framesFor } = await import(pathToFileURL(`${process.env.DESK}/js/form/format-presets.js`));
const { droppedFilesWarning, forAnotherShot, toStored } = await import(pathToFileURL(`${process.env.DESK}/js/film/carry-over.js`));
const { formModel } = await import(pathToFileURL(`${process.env.DESK}/js/form/form-model.js`));
const { fileLabel, isBehindAdd, nextOffers, planTake, requestOf, sharedFiles, unreviewedTexts } = await import(
  pathToFileURL(`${process.env.DESK}/js/form/take-plan.js`)
);

/** Returns the values and the frame rate that a saved workflow with these fields is sent with. */
function sent(fields, overrides, film, timing) {
  const response = { version: "1", timing, others: [], fields: fields.map((field) => ({ node: "1", widget: field.role, ...field })) },
    form = formModel({ source: { template: "workflows/Look.json" }, response, entry: {} }),
    request = requestOf(form, planTake(form, { overrides, film, prompt: "" }), []);
  return [...request.values.map(({ value }) => value), request.frame_rate].filter(Boolean);
}

test("a choice of aspect ratio follows the film, unless another shape is chosen", () => {
  const fields = [{ role: "size", kind: "choice", value: "1:1", choices: ["auto", "1:1", "16:9 small", "16:9 large", "9:16"] }],
    [wide, tall] = [{ ratio: 16 / 9 }, { ratio: 9 / 16 }],
    values = { "1 size": "16:9 large" };
  assert.deepEqual(sent(fields, {}, wide), ["16:9 small"]);
  assert.deepEqual(sent(fields, { ratio: "own" }, wide), []);
  assert.deepEqual(sent(fields, { ratio: 16 / 9, values }, tall), ["16:9 large"]);
  assert.deepEqual(sent(fields, { ratio: null, values }, tall), ["9:16"]);
  assert.deepEqual(sent(fields, { values: { "1 size": "auto" } }, tall), ["auto"]);
});

test("the film's frame rate keeps a saved length in seconds", () => {
  const fields = [{ role: "frames", kind: "integer", value: "241" }],
    timing = { fps: 24, adjustable: true, frame_step: 8, frame_offset: 1 };
  assert.deepEqual(sent(fields, {}, { fps: 24 }, timing), []);
  assert.deepEqual(sent(fields, {}, { fps: 30 }, timing), ["305", 30]);
  assert.deepEqual(sent(fields, { fps: "own" }, { fps: 30 }, timing), []);
  assert.deepEqual(sent([{ role: "seconds", kind: "integer", value: "5", max: "10" }], { seconds: 12.4 }, {}), ["10"]);
});

test("a shape keeps the pixel count, on the model's step and within its limits", () => {
  const sides = [{ step: 64 }, { step: 64 }];
  assert.deepEqual(fitSize(9 / 16, 1280 * 720, sides), [704, 1280]);
  assert.deepEqual(fitSize(1, 1280 * 720, sides), [960, 960]);
  assert.deepEqual(fitSize(100, 64 * 64, [{ step: 64, max: "500" }, { step: 64 }]), [448, 64]);
});

test("a size is requested as the model delivers it", () => {
  const sides = (width, height, step) => Object.entries({ width, height }).map(([role, value]) => ({ role, kind: "integer", value, step })),
    wide = { ratio: 16 / 9 };
  assert.deepEqual(sent(sides("1280", "720", 64), {}, wide), ["704"]);
  assert.deepEqual(sent(sides("1280", "720", 16), {}, wide), []);
  assert.deepEqual(sent(sides("1280", "720"), {}, wide), []);
});

test("a length is rounded to frames that the model accepts", () => {
  const ltx = { frame_step: 8, frame_offset: 1 };
  assert.deepEqual(
    [4, 5, 0.01].map((seconds) => framesFor(seconds, 25, ltx, {})),
    [97, 129, 1],
  );
  assert.equal(framesFor(60, 24, ltx, { max: "260" }), 257);
});

test("a paid template's other texts need a review until they are replaced or kept", () => {
  const fields = [
      { node: "still", widget: "text", role: "prompt" },
      { node: "motion", widget: "text", role: "prompt" },
      { node: "inner", widget: "text" },
      { node: "negative", widget: "text", role: "negative_prompt" },
      { node: "system", widget: "system_prompt" },
    ].map((field) => ({ ...field, kind: "text", value: "A plane" })),
    paid = { estimate: { price: {} } };
  const unreviewed = (response, values) => {
    const form = formModel({ source: { template: "plane.json" }, response: { fields, others: [], ...response }, entry: {} }),
      plan = planTake(form, { overrides: { values }, film: { ratio: 1 }, prompt: "A harbour" });
    return unreviewedTexts(form, plan, { values }).map(({ node }) => node);
  };
  assert.deepEqual(unreviewed(paid), ["motion", "inner"]);
  assert.deepEqual(unreviewed(paid, { "motion text": "Boats rock", "inner text": "A plane" }), []);
  assert.deepEqual(unreviewed({ ...paid, version: "1" }), []);
  assert.deepEqual(unreviewed({ estimate: {} }), []);
});

test("optional files are numbered without gaps, and don't take a shot's still", () => {
  const image = (number) => ({ node: "1", widget: `image_${number}`, kind: "image", role: "image", value: "", label: `Image ${number}` }),
    optional = (number) => ({ ...image(number), number, optional: true }),
    start = { node: "1", widget: "first_frame", kind: "image", role: "start_image", value: "", label: "Start image", optional: true },
    response = { fields: [image(1), optional(2)], others: [], offers: [start, optional(3), optional(4)] },
    form = formModel({ source: { template: "references.json" }, response, entry: {} });
  const labels = (...positions) => {
    const files = Object.fromEntries(positions.map((at) => [`image image ${at}`, { value: "a.png" }])),
      plan = planTake(form, { overrides: { files }, film: { ratio: 1 }, prompt: "", still: { value: "still.png" }, ratioOf: () => 1 });
    return [form.files.filter((field) => !isBehindAdd(plan, field)), nextOffers(plan)].map((list) =>
      list.map((field) => fileLabel(plan, field)).join(),
    );
  };
  assert.deepEqual(labels(0), ["Image 1,Image 2", "Image 2,Start image"]);
  assert.deepEqual(labels(0, 2), ["Image 1,Image 2", "Image 3,Start image"]);
  assert.deepEqual(labels(0, 1, 2, 3), ["Image 1,Image 2,Image 3,Image 4", "Start image"]);
});

test("variations continue a video's motion only if their take did", () => {
  const start = { node: "workshop_start", widget: "image", kind: "image", role: "start_image", value: "frame.png", optional: true };
  for (const used of [true, false]) {
    const response = { fields: [], others: [], continues_motion: true, added_start: start, motion: { seconds: 1, sound: true, used } },
      form = formModel({ source: { take: "1" }, response, entry: {} }, { mode: "variations" }),
      plan = planTake(form, { overrides: {}, film: {}, prompt: "", ratioOf: () => NaN });
    assert.equal(requestOf(form, plan, [start.value]).continue_motion, used);
  }
});

test("a take's deleted file stays visible and keeps its number, because it must be replaced", () => {
  const image = (number, value) => ({ node: `${number}`, widget: "image", kind: "image", role: "image", value, label: `Image ${number}` }),
    fields = [image(1, "a.png"), { ...image(2, ""), number: 2 }, { ...image(3, "c.png"), number: 3, optional: true }],
    form = formModel({ source: { take: "1" }, response: { fields, others: [] }, entry: {} }, { mode: "variations" }),
    plan = planTake(form, { overrides: {}, film: { ratio: 1 }, prompt: "", ratioOf: () => 1 }),
    shown = form.files.filter((field) => !isBehindAdd(plan, field));
  assert.equal(shown.map((field) => fileLabel(plan, field)).join(), "Image 1,Image 2,Image 3");
});

test("Queue shots doesn't list an optional start image among the files that every shot gets", () => {
  const frame = (role) => ({ node: "1", widget: role, kind: "image", role, value: "", label: role, optional: true }),
    response = { fields: [], others: [], offers: [frame("start_image"), frame("end_image")] },
    form = formModel({ source: { template: "text.json" }, response, entry: {} }),
    files = { "image start_image 0": { value: "a.png" }, "image end_image 0": { value: "b.png" } },
    plan = planTake(form, { overrides: { files }, film: { ratio: 1 }, prompt: "", ratioOf: () => 1 });
  assert.deepEqual(sharedFiles(form, plan), [form.files[1]]);
});

test("optional files don't count among the inputs that are remembered for a saved workflow", () => {
  const file = (kind, widget, rest) => ({ node: "1", widget, kind, role: kind, value: "", label: widget, ...rest }),
    fields = [file("image", "image_1"), file("image", "image_2", { number: 2, optional: true })],
    offers = [file("image", "last_frame", { role: "end_image", optional: true }), file("audio", "audio_1", { number: 1, optional: true })],
    form = formModel({ source: { template: "workflows/Mine.json" }, response: { fields, others: [], offers }, entry: {} });
  assert.deepEqual(toStored(form, { values: {}, files: {} }, {}).inputs, ["image"]);
});

test("a file is named if its workflow loses the field for it", () => {
  const offers = [{ node: "1", widget: "audio_1", kind: "audio", role: "audio", value: "", number: 1, optional: true }],
    formOf = (file, offers) => formModel({ source: { template: file }, response: { fields: [], others: [], offers }, entry: { file } }),
    files = { "audio audio 0": { label: "Voice.wav" }, "image start_image 0": { label: "For another workflow" } },
    stored = { ...toStored(formOf("talk.json", offers), { values: {}, files }, {}), files };
  assert.equal(droppedFilesWarning(stored, formOf("talk.json", [])), "This workflow has changed, and no longer takes Voice.wav.");
  assert.equal(droppedFilesWarning(stored, formOf("talk.json", offers)), undefined);
  assert.equal(droppedFilesWarning(stored, formOf("other.json", [])), undefined);
});

test("another shot gets the references, but not as its first or last frame", () => {
  const files = Object.fromEntries(["start_image", "end_image", "image"].map((role) => [`image ${role} 0`, { reference: true }]));
  assert.deepEqual(Object.keys(forAnotherShot({ files }).files), ["image image 0"]);
});
