// Plays bar-sequences.mjs with the prompt bar's own state and queueing, without its elements.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { actionNames, setUp, step } from "./bar-sequences.mjs";
import { FakeGateway } from "./fake-gateway.mjs";

/** Stands in for every element. Each image is 16:9. */
const element = new Proxy(function () {}, {
  get: (_, key) =>
    ({ width: 64, height: 36, then: undefined, [Symbol.iterator]: [][Symbol.iterator].bind([]), [Symbol.toPrimitive]: () => "" })[key] ??
    (key === "then" ? undefined : element),
  set: () => true,
  apply: () => element,
  construct: () => element,
});
let gateway, storage;
const { setTimeout: realTimeout } = globalThis;
Object.assign(globalThis, {
  document: element,
  matchMedia: element,
  addEventListener() {},
  location: { search: "" },
  localStorage: { getItem: (key) => storage.get(key) ?? null, setItem: (key, value) => storage.set(key, value) },
  fetch: async (address, options) => gateway.fetch(address, options),
  setTimeout: (work, delay, ...rest) => (delay ? 0 : realTimeout(work, 0, ...rest)), // The driver reads the state itself.
});
// Node.js 20 lacks this.
Map.groupBy ??= (items, key) => items.reduce((all, item, i) => all.set(key(item, i), [...(all.get(key(item, i)) ?? []), item]), new Map());

const desk = (path) => import(pathToFileURL(`${process.env.DESK}/js/${path}.js`));
const { BarState } = await desk("film/bar-state");
const { listInputsFor, queueBar, queueListed } = await desk("film/bar-queue");
const { Drafts } = await desk("film/drafts");
const { Workflows } = await desk("film/workflows");
const { origins } = await desk("film/sources");
const { findShot, load, onChange, state } = await desk("film/state");
const { inputOf, lastFrame } = await desk("form/input-picker");
const { changesOf } = await desk("form/take-plan");

let bar, notice;
onChange(() => bar?.followFilm());

async function loadPage(film) {
  bar = undefined;
  origins.clear();
  location.search = `?film=${film}`;
  await load();
  const workflows = new Workflows(new Drafts("ann"), []);
  await workflows.readTemplates();
  bar = new BarState(workflows, {
    render() {},
    notify(latest) {
      notice = latest?.message;
      assert.ok(!latest?.retry, notice);
    },
  });
  await bar.open();
}

const field = (name) => [...bar.form.settings, ...bar.form.files].find(({ widget }) => widget === name);
const changes = () => changesOf(bar.form, bar.plan, bar.inputs);
const sourceOf = (file) => (/^Take |\[output\]$/.test(file) ? "a take" : file?.replaceAll(" cropped frame 1", ""));
const takeOf = ({ take }) => state.takes.find(({ id }) => id === take);

async function jobsOf(action) {
  const before = gateway.jobs.length;
  await action();
  await bar.loading;
  await new Promise(setImmediate); // A failure is dismissed in the background.
  await load();
  return gateway.jobs
    .slice(before)
    .map(({ values, shot, take, isDraft, latentsOf }) => ({
      ...{ ...values, isDraft, latentsOf },
      ...{ shot, take, frames: Number(values.frames) || undefined, width: Number(values.width), height: Number(values.height) },
      start: sourceOf(values.start),
    }));
}

const driver = {
  shown: () => ({
    workflow: bar.template.title,
    prompt: bar.prompt,
    style: bar.plan.values.get(field("style")),
    frames: Number(bar.plan.values.get(field("frames"))) || undefined,
    reference: bar.plan.files.get(field("reference"))?.value,
    start: sourceOf(bar.plan.files.get(field("start"))?.value),
    size: bar.plan.isDraft ? "draft" : "full",
    marked: changes().map(({ label }) => label),
  }),
  async save(name, values) {
    gateway.save(name, values);
    await bar?.followWorkflow();
  },
  addFilm: (shape, prompts) => gateway.addFilm(shape, prompts),
  select: (id) => id === bar.target || bar.open(id),
  choose: (title) => bar.choose(bar.workflows.templates.find((one) => one.title === title)?.file ?? `workflows/${title}.json`),
  forget: () => storage.clear(),
  type: (text) => bar.setPrompt(text),
  set(name, value) {
    if (name === "size") bar.set({ custom: undefined, draft: value !== "full" });
    else if (name === "frames") bar.set({ seconds: Number((value / 24).toFixed(2)) });
    else if (name === "style") bar.set({ values: { "1 style": value } });
    else bar.set({ files: { [field(name).slot]: bar.form.inputs.find((input) => input.value === value) } });
  },
  reset: (label) => bar.set(changes().find((change) => change.label === label).reset),
  queue: () => jobsOf(() => queueBar(bar)),
  queueList: () =>
    jobsOf(async () => {
      const rows = state.shots.map((shot) => [shot, listInputsFor(bar, shot)]);
      for (const [shot, inputs] of rows) await queueListed(bar, bar.form, shot, inputs);
    }),
  renderInFull: ({ take }) => jobsOf(() => gateway.renderInFull(take)),
  continue: (take) => bar.use(inputOf(takeOf(take), lastFrame)),
  async vary(take) {
    await bar.begin({ mode: "variations", take: takeOf(take) });
    bar.set({ count: 1 });
    return driver.queue();
  },
  retry: () => jobsOf(async () => (await bar.editIfOutdated([state.failures[0]])) || gateway.retry(state.failures[0].prompt_id)),
  editFailed: () => bar.editFailed([state.failures[0]]),
};

function start() {
  [gateway, storage, bar] = [new FakeGateway(), new Map(), undefined];
}

test("every job is the workflow as it is saved now, plus what the person set", async () => {
  const [first, last] = (process.env.COMFYUME_TEST_SEEDS || "1-200").split("-").map(Number),
    played = new Set();
  for (let seed = first; seed <= last; seed++) {
    start();
    const model = await setUp(seed, driver);
    for (let i = 0; i < 30; i++) {
      if (model.needsLoad) await loadPage(model.film);
      await step(model, driver);
    }
    for (const name of Object.keys(model.played)) played.add(name);
  }
  if (last - first >= 20) assert.deepEqual([...played].sort(), actionNames.toSorted());
});

const keeper = { style: "Amber", action: "A test", frames: 241, reference: "picture-1.png", start: "picture-2.png", width: 256 };

async function openKeeper() {
  start();
  gateway.save("Keeper", keeper);
  const { film, shots } = gateway.addFilm("16:9", ["Boats", "Gulls"]);
  await loadPage(film);
  await bar.open(shots[0]);
  await driver.choose("Keeper");
  return { film, shots };
}

test("the text that the prompt fills is switched once for each workflow", async () => {
  const { film, shots } = await openKeeper();
  bar.fillText(field("style"));
  await loadPage(film);
  await bar.open(shots[1]);
  const [job] = await driver.queue();
  assert.deepEqual([job.style, job.action], ["Gulls", "A test"]);

  // Another browser fills the first text again, and still finds the take's prompt.
  storage.clear();
  await loadPage(film);
  await bar.open(shots[1]);
  assert.deepEqual([bar.prompt, bar.plan.values.get(field("style"))], ["Gulls", "Amber"]);
});

test("another browser gets what was set for a shot's take, until the workflow is saved again", async () => {
  const { film, shots } = await openKeeper();
  driver.set("frames", 72);
  driver.set("style", "Teal");
  await driver.queue();
  const inAnotherBrowser = async () => {
    storage.clear();
    await loadPage(film);
    assert.equal(await bar.promptOf(findShot(shots[0])), "Boats");
    await bar.open(shots[0]);
    const { frames, style, reference, marked } = driver.shown();
    return [frames, style, reference, marked];
  };
  assert.deepEqual(await inAnotherBrowser(), [72, "Teal", "picture-1.png", ["Length", "Style"]]);
  gateway.save("Keeper", { ...keeper, frames: 97, reference: "picture-3.png" });
  assert.deepEqual(await inAnotherBrowser(), [97, "Amber", "picture-3.png", []]);
});

test("a continued take keeps its texts apart, even if only its style was changed", async () => {
  await openKeeper();
  bar.newShot(); // Its copy of the prompt isn't kept.
  await bar.open(state.shots[1].id);
  driver.type(keeper.action);
  driver.set("style", "Teal");
  await driver.continue((await driver.queue())[0]);
  assert.deepEqual([bar.prompt, driver.shown().style], [keeper.action, "Teal"]);
});

/** @type {(title: string, model: string, files?: object) => object} */
const classTemplate = (title, model, files) => ({
  file: `${title}.json`,
  title,
  model,
  values: { action: "A sample", width: 384, height: 216, frames: 48, seed: "1", ...files },
});
const [fromText, fromImage, fromReference, fromBoth, otherFromImage] = [
  classTemplate("LTX text", "ltx"),
  classTemplate("LTX image", "ltx", { start: "picture-1.png" }),
  classTemplate("H3 reference", "h3", { reference: "picture-2.png" }),
  classTemplate("LTX image and reference", "ltx", { start: "picture-1.png", reference: "picture-2.png" }),
  classTemplate("Wan image", "wan", { start: "picture-1.png" }),
];

/** Uses each of the class's templates in turn, and then continues a take of the first. */
async function continueAmong(...templates) {
  start();
  gateway.added = templates;
  const { film, shots } = gateway.addFilm("16:9", ["Boats", "Gulls"]);
  await loadPage(film);
  await bar.open(shots[0]);
  await driver.choose(templates[0].title);
  const [take] = await driver.queue();
  for (const { title } of templates) await driver.choose(title);
  await driver.continue(take);
  const { workflow, start: first, reference } = driver.shown();
  return { film, shots, outcome: [workflow, first, reference, notice] };
}

test("Continue starts on the frame with the take's model, or else names the workflow", async () => {
  const named = (title) => `This take's workflow has no start image, so the new shot uses ${title}.`;
  for (const [templates, outcome] of [
    [
      [fromText, fromImage, otherFromImage, fromBoth, fromReference],
      ["LTX image", "a take", undefined, undefined],
    ],
    [
      [fromText, otherFromImage, fromBoth, fromReference],
      ["Wan image", "a take", undefined, named("Wan image")],
    ],
    [
      [fromText, fromBoth, fromReference],
      ["LTX image and reference", "a take", "picture-2.png", undefined],
    ],
    [
      [fromReference, fromImage],
      ["LTX image", "a take", undefined, named("LTX image")],
    ],
    [[fromReference], ["H3 reference", undefined, "picture-2.png", "No workflow takes a start image yet. Ask your instructor to add one."]],
  ])
    assert.deepEqual((await continueAmong(...templates)).outcome, outcome);
});

test("a frame outlasts workflows without a start image, and stays in its shot", async () => {
  const { film, shots } = await continueAmong(fromText, fromImage, fromReference);
  await driver.choose("H3 reference");
  assert.equal(driver.shown().reference, "picture-2.png");
  await loadPage(film);
  await driver.choose("LTX text");
  await driver.queueList();
  await driver.choose("LTX image");
  assert.equal(driver.shown().start, "a take");
  await bar.open(shots[1]);
  await driver.choose("LTX image");
  assert.equal(driver.shown().start, "picture-1.png");
});

test("resetting the size to the workflow's own doesn't reshape other workflows", async () => {
  await openKeeper();
  Object.assign(gateway.saved["workflows/Keeper.json"].values, { height: keeper.width });
  await driver.choose("Keeper");
  driver.reset("Size");
  assert.deepEqual(bar.plan.sides, ["256", "256"]);
  await driver.choose("Video template");
  assert.deepEqual(bar.plan.sides, ["384", "216"]);
});

test("a continued shot keeps its place when another shot is selected while it is being queued", async () => {
  const { shots } = await openKeeper(),
    [take] = await driver.queue(),
    { fetch } = gateway,
    sent = [];
  gateway.fetch = (address, options) => {
    if (address.startsWith("frames")) bar.open(shots[1]);
    if (address.startsWith("film/shots")) sent.push(JSON.parse(options.body).after);
    return fetch.call(gateway, address, options);
  };
  await driver.continue(take);
  await driver.queue();
  assert.deepEqual([sent, bar.target, bar.prompt], [[shots[0]], shots[1], "Gulls"]);
});

test("the bar follows a reference that is renamed, removed and restored", async () => {
  const { film } = await openKeeper(),
    red = { name: "Red", value: "picture-5.png" };
  const shownWith = async (...references) => {
    gateway.films[film].references = references;
    await load();
    const { label, value } = bar.plan.files.get(field("reference"));
    return [label, value];
  };
  await shownWith(red);
  await bar.use({ kind: "image", value: red.value, label: red.name, reference: true });
  assert.deepEqual(await shownWith({ ...red, name: "Crimson" }), ["Crimson", "picture-5.png"]);
  assert.equal((await shownWith())[1], "picture-1.png");
  assert.deepEqual(await shownWith(red), ["Red", "picture-5.png"]);
  await shownWith({ name: "Red", value: "picture-6.png" });
  assert.equal((await driver.queue())[0].reference, "picture-1.png");
});

test("Cancel discards the prompt that was typed for variations", async () => {
  await openKeeper();
  const [take] = await driver.queue(),
    begin = () => bar.begin({ mode: "variations", take: takeOf(take) });
  await begin();
  const { prompt } = bar;
  bar.setPrompt("Abandoned");
  await bar.cancelTask();
  await begin();
  assert.equal(bar.prompt, prompt);
});

/** Queues jobs that fail, with the prompt or change that each step makes. */
async function fail(...steps) {
  gateway.fails = true;
  for (const change of steps) {
    if (typeof change === "string") driver.type(change);
    else await change();
    await driver.queue();
  }
  gateway.fails = false;
}

const promptOfFailure = ({ prompt_id: id }) => gateway.jobs.find((job) => job.id === id).values.action;

/** Selects Edit and retry on a failure's tile. All of the failures have one cause. */
function editFailure(prompt) {
  const failure = state.failures.find((one) => promptOfFailure(one) === prompt);
  return bar.editFailed([failure, ...state.failures.filter((one) => one !== failure)]);
}

const queuedPrompts = async () => (await driver.queue()).map(({ action }) => action);

test("Edit and retry replaces only the failed takes that have the chosen one's prompt", async () => {
  await openKeeper();
  bar.set({ count: 2 });
  await fail("Fog", "Rain");
  await editFailure("Fog");
  assert.deepEqual(await queuedPrompts(), ["Fog", "Fog"]);
  assert.deepEqual(state.failures.map(promptOfFailure), ["Rain", "Rain"]);
});

test("failed variations of a prompt are edited one at a time", async () => {
  await openKeeper();
  const [take] = await driver.queue();
  await fail(async () => {
    await bar.begin({ mode: "variations", take: takeOf(take) });
    bar.set({ vary: { node: "1", widget: "action", values: ["Fog", "Rain", "Snow", "Hail"] } });
  });
  await editFailure("Rain");
  assert.deepEqual(await queuedPrompts(), ["Rain"]);
  assert.deepEqual(state.failures.map(promptOfFailure), ["Hail", "Snow", "Fog"]);
});

test("an unsent prompt gives way to a failed one, and returns once that is queued", async () => {
  const { film } = await openKeeper();
  await fail("Fog");
  driver.type("Half a sen");
  await editFailure("Fog");
  assert.equal(bar.prompt, "Fog");
  driver.type("Fog, thinner");
  await loadPage(film);
  assert.deepEqual([await queuedPrompts(), bar.prompt], [["Fog, thinner"], "Half a sen"]);
  await loadPage(film);
  assert.deepEqual([await queuedPrompts(), bar.prompt], [["Half a sen"], "Half a sen"]);
});

for (const [name, use] of Object.entries({
  queued: () => driver.queue(),
  "queued with other shots": () => driver.queueList(),
  finished: () => driver.type("Half a sentence"),
  discarded: () => driver.type(""),
}))
  test(`a prompt that was set aside doesn't return after it was ${name} in another tab`, async () => {
    const { film } = await openKeeper();
    await fail("Fog");
    driver.type("Half a sen");
    await editFailure("Fog");
    const first = bar;
    await loadPage(film);
    assert.equal(bar.prompt, "Half a sen");
    await use();
    bar = first;
    assert.deepEqual([await queuedPrompts(), bar.prompt], [["Fog"], "Fog"]);
    driver.type("Rain");
    assert.deepEqual([await queuedPrompts(), bar.prompt], [["Rain"], "Rain"]);
  });

test("a prompt that is finished while a failed job loads isn't set aside", async () => {
  await openKeeper();
  await fail("Fog");
  driver.type("Half a sen");
  const loading = editFailure("Fog");
  driver.type("Half a sentence");
  await loading;
  assert.deepEqual([await queuedPrompts(), bar.prompt], [["Half a sentence"], "Half a sentence"]);
});

test("the shape of a failed job's custom size doesn't reach later takes", async () => {
  const { shots } = await openKeeper();
  await driver.choose("Video template");
  bar.set({ custom: ["2048", "2048"] });
  await fail("Fog", "Rain");
  await editFailure("Fog");
  assert.deepEqual(bar.plan.sides, ["2048", "2048"]);
  driver.set("size", "full");
  await driver.queue();
  await bar.open(shots[1]);
  assert.deepEqual(bar.plan.sides, ["384", "216"]);
});

test("variations that weren't queued keep their values after a reload", async () => {
  const { film } = await openKeeper(),
    [take] = await driver.queue(),
    begin = () => bar.begin({ mode: "variations", take: takeOf(take) });
  await begin();
  bar.set({ count: 2, vary: { node: "1", widget: "action", values: ["Fog", "Rain", "Boats", "Boats"] } });
  await loadPage(film);
  await begin();
  assert.deepEqual(await queuedPrompts(), ["Fog", "Rain"]);
});

test("the bar follows a template that was replaced, and keeps what was entered", async () => {
  await openKeeper();
  await driver.choose("Video template");
  driver.type("Fog");
  driver.set("frames", 72);
  const { form } = bar;
  await bar.followWorkflow();
  assert.equal(bar.form, form);
  gateway.templateNode = "7";
  await bar.followWorkflow();
  assert.deepEqual([bar.plan.promptField.node, bar.prompt, driver.shown().frames], ["7", "Fog", 72]);
});

test("the prompts and references that b4701f08 kept survive, and its remembered defaults don't", async () => {
  const { film, shots } = await openKeeper(),
    { version } = gateway.saved["workflows/Keeper.json"];
  const settings = (input) => ({
    ...{ template: "workflows/Keeper.json", version, makes: "video", format: JSON.stringify({ ratio: 16 / 9, fps: 24 }), count: 2 },
    choices: { ratio: 16 / 9, seconds: 1.04, draft: true },
    values: { "1 style": "Teal" },
    files: [{ slot: "image start_image" }, { slot: "image image", input }],
  });
  const entries = [
    [`${film} recent`, { recent: [settings({ value: "picture-5.png", label: "The keeper", reference: true })] }],
    [`shot ${shots[0]}`, { prompt: "Unsent fog", plan: "Boats", sent: false, settings: settings({ value: "picture-6.png" }) }],
  ];
  storage.set("workshop.drafts", JSON.stringify({ owner: "ann", entries }));
  gateway.films[film].references = [{ name: "The keeper", value: "picture-5.png" }];
  await loadPage(film);
  const shownFor = async (shot) => {
    await bar.open(shot);
    const { prompt, frames, style, reference } = driver.shown();
    return [prompt, frames, style, reference, bar.plan.wantsDraft, bar.plan.count];
  };
  assert.deepEqual(await shownFor(shots[0]), ["Unsent fog", 241, "Teal", "picture-1.png", true, 2]);
  assert.deepEqual(await shownFor(shots[1]), ["Gulls", 241, "Teal", "picture-5.png", true, 2]);
});
