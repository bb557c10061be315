// Seeded sequences of what a participant does on Film, and what each job must then be. This knows nothing of how the
// prompt bar works. bar.test.mjs plays the sequences without a browser, and TestFilmRunsWhatWasSaved in Chromium.
//
// Every saved or typed value is unique, so a value in a job shows where it came from. The model is plain JSON,
// because it outlives a reload.

const characters = ["Keeper", "Diver"];
/** This character and the video template have two stages, so they make drafts. The other one only has its full size. */
export const twoStageCharacter = "Diver";
const videoTemplate = "Video template",
  stillTemplate = "Still template";
const templateValues = { frames: 48, pixels: 384 * 216 };
const labels = { style: "Style", frames: "Length", reference: "Reference" };
const pictureCount = 24;

export const pictures = Array.from({ length: pictureCount }, (_, i) => `picture-${i}.png`);
export const corruptPicture = "corrupt.png";

function random(model, n) {
  model.random = (Math.imul(model.random, 1664525) + 1013904223) >>> 0;
  return Math.floor((model.random / 2 ** 32) * n);
}
const pick = (model, list) => list[random(model, list.length)];

function newValue(model, field) {
  const n = ++model.counter;
  if (field === "reference" || field === "start") return pictures[model.pictures++ % pictureCount];
  return { frames: 2 + n + (n >= 46), width: 128 + 64 * random(model, 3) }[field] ?? `${field} ${n}`;
}

function check(condition, message) {
  if (!condition) throw new Error(message);
}

const shotOf = (model) => model.shots[model.shot];

/** Checks values against the workflow as it is saved now. Only what the person set on that workflow may differ. */
function checkValues(model, workflow, values, what) {
  if (workflow === stillTemplate) return;
  const isTake = workflow.startsWith("Same as"),
    bases = isTake ? model.continued : [model.saved[workflow] ?? templateValues],
    set = model.set[isTake ? "take" : workflow] ?? {};
  for (const field of workflow === videoTemplate ? ["frames"] : Object.keys(labels)) {
    const allowed = [...bases.map((base) => base[field]), ...(set[field] ?? []), ...(workflow === videoTemplate ? model.lengths : [])];
    check(allowed.includes(values[field]), `${what} of ${workflow} has the ${field} ${values[field]}, want one of ${allowed}`);
  }
}

function checkJob(model, { workflow, size }, job) {
  const shot = model.shots[job.shot];
  check(job.isDraft === (size === "draft"), `a job ${job.isDraft ? "is" : "isn't"} a draft, but the bar showed the size ${size}`);
  check(!job.latentsOf, "a new take continues from a draft's latents");
  checkValues(model, workflow, job, "a job");
  check(job.action === shot.prompt, `a job has the prompt ${job.action}, want ${shot.prompt}`);
  check(!model.seeds.includes(job.seed), `a job repeats the seed ${job.seed}`);
  model.seeds.push(job.seed);
  const shape = job.width / job.height / model.films[model.film].ratio;
  check(Math.abs(Math.log(shape)) < 0.2, `a job is ${job.width} x ${job.height}, which isn't the film's shape`);
  const saved = model.saved[workflow];
  if (!saved) return;
  const share = (job.width * job.height) / ((saved.width ** 2 * 9) / 16);
  check(share < 1.4 && share > 0.7, `a job is ${job.width} x ${job.height}, but ${saved.width} was saved`);
  check([saved.start, ...shot.images].includes(job.start), `a job starts from ${job.start}, want ${saved.start} or ${shot.images}`);
}

/** Checks what the bar would queue now. */
async function checkBar(model, driver) {
  const shown = await driver.shown(),
    { expected, prompt } = shotOf(model),
    saved = model.saved[shown.workflow];
  check(shown.prompt === prompt, `the bar has the prompt ${shown.prompt}, want ${prompt}`);
  checkValues(model, shown.workflow, shown, "the bar");
  const images = [saved?.start, ...shotOf(model).images];
  check(!saved || images.includes(shown.start), `the bar of ${shown.workflow} starts from ${shown.start}, want one of ${images}`);
  for (const [field, value] of Object.entries(expected))
    check(shown[field] === value, `the bar has the ${field} ${shown[field]}, want ${value}`);
  for (const [field, label] of saved ? Object.entries(labels) : [])
    check(
      shown.marked.includes(label) === (shown[field] !== saved[field]),
      `${label} is ${shown[field]}, ${saved[field]} was saved, and the bar marks [${shown.marked}]`,
    );
  return shown;
}

function record(model, workflow, jobs) {
  for (const job of jobs) {
    if (job.take) model.shots[job.shot].lastPrompt = job.action;
    if (workflow === stillTemplate) model.shots[job.shot].images.push("a take");
    else if (job.take) model.takes.push({ ...job, workflow, film: model.film });
  }
}

async function queue(model, driver) {
  const shown = await driver.shown();
  if (shown.workflow.startsWith("Same as") && !shown.start) await chooseStart(model, driver, newValue(model, "start"));
  const jobs = await driver.queue();
  check(jobs.length === 1, `Queue made ${jobs.length} jobs`);
  if (model.shot === "") {
    model.shots[jobs[0].shot] = { ...model.shots[""], film: model.film };
    model.shot = model.films[model.film].shot = jobs[0].shot;
    delete model.shots[""];
  }
  check(jobs[0].shot === model.shot, "the job is in another shot");
  checkJob(model, shown, jobs[0]);
  for (const field of Object.keys(labels))
    check(jobs[0][field] === shown[field], `the job has the ${field} ${jobs[0][field]}, but the bar showed ${shown[field]}`);
  record(model, shown.workflow, jobs);
  for (const field of ["workflow", "size", ...Object.keys(labels)]) shotOf(model).expected[field] = shown[field];
  return jobs[0];
}

async function save(model, driver, name, fields) {
  const saved = (model.saved[name] ??= {});
  for (const field of fields) {
    saved[field] = newValue(model, field);
    delete model.set[name]?.[field];
    for (const shot of Object.values(model.shots))
      if (shot.expected.workflow === name && field in labels) shot.expected[field] = saved[field];
  }
  model.log.push(`save ${name} ${JSON.stringify(saved)}`);
  await driver.save(name, saved);
}

async function choose(model, driver, workflow) {
  model.log.push(`choose ${workflow}`);
  await driver.choose(workflow);
  shotOf(model).expected = { workflow };
}

async function chooseStart(model, driver, picture) {
  model.log.push(`start from ${picture}`);
  await driver.set("start", picture);
  shotOf(model).images.push(picture);
}

async function type(model, driver) {
  shotOf(model).prompt = newValue(model, "prompt");
  await driver.type(shotOf(model).prompt);
}

const takesOfFilm = (model) => model.takes.filter(({ film }) => film === model.film);
const sameInVariations = [...Object.keys(labels), "action", "start", "width", "height", "shot"];
const savedFields = ["style", "action", "frames", "reference", "start", "width"];

/** Each action gets what the bar shows. It returns false if it doesn't apply. */
const actions = {
  type,
  choose: (model, driver) => choose(model, driver, pick(model, [...characters, ...characters, videoTemplate])),
  async save(model, driver) {
    const fields = [pick(model, savedFields), pick(model, savedFields)];
    await save(model, driver, pick(model, characters), fields);
  },
  async set(model, driver, { workflow }) {
    if (workflow === stillTemplate) return false;
    const field = workflow === videoTemplate ? "frames" : pick(model, Object.keys(labels)),
      value = newValue(model, field);
    model.log.push(`${field} = ${value}`);
    await driver.set(field, value);
    ((model.set[workflow.startsWith("Same as") ? "take" : workflow] ??= {})[field] ??= []).push(value);
    if (field === "frames") model.lengths.push(value);
    Object.assign(shotOf(model).expected, { workflow, [field]: value });
  },
  async reset(model, driver, { workflow, marked }) {
    const field = Object.keys(labels).find((one) => marked.includes(labels[one]));
    if (!field || !model.saved[workflow]) return false;
    await driver.reset(labels[field]);
    Object.assign(shotOf(model).expected, { workflow, [field]: model.saved[workflow][field] });
  },
  resetStart: (_, driver, { marked }) => marked.includes("Start image") && driver.reset("Start image"),
  async draft(model, driver, { workflow }) {
    const isQuick = random(model, 3) > 0,
      quick = [twoStageCharacter, videoTemplate].includes(workflow) ? "draft" : "full";
    await driver.set("size", isQuick ? "quick" : "full");
    const { size } = await driver.shown();
    check(isQuick ? size === quick || workflow.startsWith("Same as") : size === "full", `${workflow} offers the size ${size}`);
    Object.assign(shotOf(model).expected, { workflow, size });
  },
  async inFull(model, driver) {
    const drafts = takesOfFilm(model).filter(({ isDraft, take }) => isDraft && !model.takes.some(({ latentsOf }) => latentsOf === take));
    if (!drafts.length) return false;
    const draft = pick(model, drafts),
      jobs = await driver.renderInFull(draft);
    model.log.push(draft.take);
    check(jobs.at(-1)?.latentsOf === draft.take, `Render in full continued from ${jobs.map(({ latentsOf }) => latentsOf)}`);
    for (const job of jobs) {
      const approved = drafts.find(({ take }) => take === job.latentsOf);
      check(approved && !job.isDraft, `a full render continues from ${job.latentsOf}, which isn't an unrendered draft`);
      for (const field of [...sameInVariations, "seed"])
        check(job[field] === approved[field], `a full render has the ${field} ${job[field]}, want its draft's ${approved[field]}`);
      model.takes.push({ ...approved, ...job });
    }
    await driver.select(model.shot);
  },
  start: (model, driver, { workflow }) => workflow in model.saved && chooseStart(model, driver, newValue(model, "start")),
  select(model, driver) {
    const ids = Object.keys(model.shots).filter((id) => model.shots[id].film === model.film);
    model.shot = model.films[model.film].shot = pick(model, ids);
    model.log.push(model.shot);
    return driver.select(model.shot);
  },
  film(model) {
    model.film = pick(model, Object.keys(model.films));
    model.shot = model.films[model.film].shot;
    model.needsLoad = true;
  },
  reload(model) {
    model.needsLoad = true;
  },
  async anotherBrowser(model, driver) {
    await driver.forget();
    for (const shot of Object.values(model.shots)) Object.assign(shot, { prompt: shot.lastPrompt, expected: {} });
    model.needsLoad = true;
  },
  queue,
  async still(model, driver) {
    await choose(model, driver, stillTemplate);
    await queue(model, driver);
  },
  async list(model, driver, shown) {
    if (shown.workflow.startsWith("Same as")) return false; // Some shots would have no start image.
    const jobs = await driver.queueList();
    const shots = Object.values(model.shots).filter(({ film }) => film === model.film);
    check(jobs.length === shots.length, `the list made ${jobs.length} jobs for ${shots.length} shots`);
    for (const job of jobs) {
      checkJob(model, shown, job);
      for (const field of Object.keys(labels))
        check(job[field] === shown[field], `a listed job has the ${field} ${job[field]}, but the bar showed ${shown[field]}`);
      if (job.shot !== model.shot) model.shots[job.shot].expected = { workflow: shown.workflow };
    }
    record(model, shown.workflow, jobs);
  },
  async continue(model, driver) {
    const takes = takesOfFilm(model).filter(({ workflow }) => workflow !== videoTemplate);
    if (!takes.length) return false;
    const take = pick(model, takes);
    model.log.push(take.take);
    await driver.continue(take);
    model.continued.push(take);
    model.lengths.push(take.frames);
    model.shots[(model.shot = "")] = { prompt: take.action, images: ["a take"], expected: {} };
    for (const field of Object.keys(labels)) shotOf(model).expected[field] = take[field];
    await checkBar(model, driver);
    await type(model, driver);
    const job = await queue(model, driver);
    check(job.start === "a take", `the next shot starts from ${job.start}`);
  },
  async vary(model, driver) {
    if (!takesOfFilm(model).length) return false;
    const take = pick(model, takesOfFilm(model)),
      jobs = await driver.vary(take);
    model.log.push(take.take);
    for (const field of [...sameInVariations, "isDraft"])
      check(jobs[0][field] === take[field], `a variation has the ${field} ${jobs[0][field]}, want its take's ${take[field]}`);
    check(jobs[0].seed !== take.seed, "a variation has its take's seed");
    check(!jobs[0].latentsOf, "a variation continues from a draft's latents");
    record(model, take.workflow, jobs);
    model.shot = model.films[model.film].shot = take.shot;
    // The shot may go on from the variation, or from what was typed in it.
    shotOf(model).expected = {};
    await driver.select(take.shot);
    await type(model, driver);
  },
  async retry(model, driver, { workflow }) {
    if (!(workflow in model.saved)) return false;
    await chooseStart(model, driver, corruptPicture);
    const failed = await queue(model, driver);
    check(!failed.take, "a job with a corrupt picture made a take");
    const isSavedAgain = random(model, 2);
    if (isSavedAgain) await save(model, driver, workflow, [pick(model, Object.keys(labels))]);
    if (random(model, 2)) {
      const jobs = await driver.retry();
      check(jobs.length === 1 - isSavedAgain, `Retry made ${jobs.length} jobs`);
      for (const job of jobs) checkValues(model, workflow, job, "a retry");
    }
    await driver.editFailed();
    await checkBar(model, driver);
    await chooseStart(model, driver, newValue(model, "start"));
    await queue(model, driver);
  },
};
const weighted = [
  ...Object.keys(actions),
  "choose",
  "choose",
  "save",
  "set",
  "set",
  "reset",
  "select",
  "select",
  "queue",
  "queue",
  "draft",
  "inFull",
];

/** Saves the workflows, and adds two films of two shots. The caller then loads the page of model.film. */
export async function setUp(seed, driver) {
  const model = { seed, random: Math.imul(seed, 2654435761) >>> 0, counter: 0, pictures: 0, log: [], needsLoad: true };
  Object.assign(model, { saved: {}, set: {}, films: {}, shots: {}, takes: [], continued: [], lengths: [], seeds: [], played: {} });
  for (const name of characters) await save(model, driver, name, savedFields);
  for (const [shape, ratio] of Object.entries({ "1:1": 1, "16:9": 16 / 9 })) {
    const prompts = [newValue(model, "plan"), newValue(model, "plan")],
      { film, shots } = await driver.addFilm(shape, prompts);
    for (const [i, id] of shots.entries()) model.shots[id] = { film, prompt: prompts[i], lastPrompt: prompts[i], images: [], expected: {} };
    model.films[(model.film = film)] = { ratio, shot: (model.shot = shots[0]) };
  }
  return model;
}

/** Plays one action. If model.needsLoad is set afterwards, the caller loads the page of model.film. */
export const step = (model, driver) =>
  play(model, driver).catch((error) => {
    throw new Error(`seed ${model.seed}: ${error.stack}\nafter: ${model.log.join("; ")}`);
  });

async function play(model, driver) {
  if (model.needsLoad) {
    await driver.select(model.shot);
    if (!model.played.choose) await choose(model, driver, videoTemplate);
  }
  model.needsLoad = false;
  const shown = await checkBar(model, driver),
    name = model.played.choose ? pick(model, weighted) : "choose";
  model.log.push(name);
  if ((await actions[name](model, driver, shown)) !== false) model.played[name] = (model.played[name] ?? 0) + 1;
  if (!model.needsLoad) await checkBar(model, driver);
  return model;
}

export const actionNames = Object.keys(actions);
