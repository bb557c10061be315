// Answers the routes that the prompt bar uses, with the forms that the real gateway gives the workflows of bar-driver.js.
import { corruptPicture, pictures, twoStageCharacter } from "./bar-sequences.mjs";

const files = { video: "video.json", still: "still.json" };
const templates = [
  { file: files.video, title: "Video template", makes: "video", inputs: [], purpose: "Video" },
  { file: files.still, title: "Still template", makes: "image", inputs: [], purpose: "Still" },
];
const stock = {
  [files.video]: { action: "A sample", width: 384, height: 216, frames: 48, seed: "1" },
  [files.still]: { action: "A sample", width: 384, height: 216, seed: "1" },
};
const definitions = {
  action: { label: "Prompt", kind: "text", role: "prompt" },
  style: { label: "Style", kind: "text", role: "prompt" },
  start: { label: "Start image", kind: "image", role: "start_image" },
  reference: { label: "Reference", kind: "image", role: "image" },
  width: { label: "Width", kind: "integer", role: "width" },
  height: { label: "Height", kind: "integer", role: "height" },
  frames: { label: "Length (frames)", kind: "integer", role: "frames" },
  seed: { label: "Seed", kind: "integer", role: "seed" },
};

const hasStages = ({ template }) => [files.video, `workflows/${twoStageCharacter}.json`].includes(template);

/** A real Response would double the test's time. */
function respond(body) {
  const text = JSON.stringify(body),
    headers = new Map([["Content-Type", "application/json"]]);
  return { ok: !body.error, status: body.error ? 409 : 200, headers, json: async () => JSON.parse(text) };
}

export class FakeGateway {
  saved = {};
  films = {};
  jobs = [];
  takes = [];
  failures = [];
  /** Whether every job fails. */
  fails = false;
  /** The ID of the class templates' only node. */
  templateNode = "1";
  /** @type {{file: string, title: string, model?: string, values: object}[]} Further class templates, which are listed first. */
  added = [];
  #count = 0;

  save(name, values) {
    const all = { ...values, height: (values.width * 9) / 16, seed: "1" };
    this.saved[`workflows/${name}.json`] = { values: all, version: JSON.stringify(all) };
  }

  addFilm(shape, prompts) {
    const id = `film-${++this.#count}`;
    this.films[id] = { id, shape, fps: 24, shots: [], references: [] };
    return { film: id, shots: this.#addShots(id, { shots: prompts.map((prompt) => ({ prompt })) }).added };
  }

  #addShots(film, { shots }) {
    const added = shots.map((shot) => ({ ...shot, id: `shot-${++this.#count}` }));
    this.films[film].shots.push(...added);
    return { ...this.#film(film), added: added.map(({ id }) => id) };
  }

  #film(id) {
    const others = Object.values(this.films).filter((film) => film.id !== id);
    return { ...this.films[id], other_shots: Object.fromEntries(others.flatMap((film) => film.shots.map((shot) => [shot.id, film.id]))) };
  }

  #templates() {
    const added = this.added.map(({ values, ...template }) => {
      const files = Object.keys(values)
        .map((name) => definitions[name])
        .filter(({ kind }) => kind === "image");
      return { ...template, makes: "video", inputs: files.map(({ kind }) => kind), roles: files.map(({ role }) => role) };
    });
    return [...added, ...templates];
  }

  #source({ template, take, job }) {
    const added = this.added.find(({ file }) => file === template);
    if (added) return { template, title: added.title, model: added.model, values: added.values };
    if (template)
      return { template, title: template.replace(/^workflows\/|\.json$/g, ""), values: stock[template], ...this.saved[template] };
    return { ...this.jobs.find((one) => one.id === job || (take && one.take === take)), title: take ?? "The failed job" };
  }

  #form(query) {
    const { values, isDraft, filled, ...source } = this.#source(query);
    const node = source.template in stock ? this.templateNode : "1";
    const fields = Object.entries(definitions)
      .filter(([name]) => name in values)
      .map(([name, field]) => ({ ...field, node, widget: name, value: String(values[name]), filled: filled === `1 ${name}` }));
    const timing = values.frames && { fps: 24, adjustable: false, frame_step: 1, frame_offset: 0 };
    const stages = { two_stage: hasStages(source), draft: isDraft };
    return { ...source, ...stages, fields, others: [], seeded: true, timing, makes: timing ? "video" : "image", estimate: {} };
  }

  /** A job ends at once. */
  #run(source, values, shot, isDraft, latentsOf) {
    const id = `job-${++this.#count}`,
      job = {
        id,
        template: source.template,
        version: source.version,
        model: source.model,
        filled: source.filled,
        values,
        shot,
        isDraft,
        latentsOf,
      };
    this.jobs.push(job);
    if (values.start?.replace(" cropped frame 1", "") === corruptPicture || this.fails)
      return void this.failures.unshift({ prompt_id: id, workflow_id: shot, from_saved: Boolean(job.version), batch: source.batch });
    this.takes.unshift({
      ...{
        id: (job.take = `take-${id}`),
        job: id,
        n: this.#count,
        at: this.#count,
        shot_id: shot,
        shot_title: shot,
        draft: isDraft,
        final_of: latentsOf,
        kind: values.frames ? "film" : "picture",
      },
      model: job.model,
      template: this.#templates().find(({ file }) => file === job.template)?.title ?? job.template.replace(".json", ""),
      prompt: [values.style, values.action].filter(Boolean).join(", "),
      file: { type: "output", filename: `${id}.${values.frames ? "mp4" : "png"}` },
    });
  }

  #queue(request) {
    const source = { ...this.#source(request), filled: request.prompt_field, batch: `batch-${this.jobs.length}` },
      before = this.jobs.length;
    if (request.template && request.version !== source.version) return { error: { message: "This workflow has just been saved again." } };
    if (request.draft && !hasStages(source)) return { error: { message: "This workflow can't make a draft." } };
    for (let i = 0; i < request.count; i++) {
      const values = { ...source.values, ...Object.fromEntries(request.values.map(({ widget, value }) => [widget, value])) };
      if (request.new_seeds) values.seed = String(1000 + ++this.#count);
      if (request.vary) values[request.vary.widget] = request.vary.values[i];
      this.#run(source, values, request.shot?.id ?? source.shot, request.draft ?? Boolean(source.isDraft));
    }
    return { jobs: this.jobs.slice(before).map(({ id }) => id) };
  }

  retry(id) {
    const job = this.jobs.find((one) => one.id === id);
    this.dismiss([id]);
    this.#run(job, job.values, job.shot, job.isDraft);
  }

  renderInFull(take) {
    const job = this.jobs.find((one) => one.take === take);
    this.#run(job, job.values, job.shot, false, take);
  }

  dismiss(ids) {
    this.failures = this.failures.filter((failure) => !ids.includes(failure.prompt_id));
    return {};
  }

  fetch(address, { body } = {}) {
    const url = new URL(address, "http://gateway/workshop/"),
      query = Object.fromEntries(url.searchParams),
      request = body && JSON.parse(body);
    const upload = (filename) => ({ kind: "picture", at: 0, file: { type: "input", filename } });
    const routes = {
      film: () => this.#film(query.film),
      "film/shots": () => this.#addShots(query.film, request),
      takes: () => ({ takes: this.takes }),
      queue: () => ({ jobs: [], gpu: true }),
      failures: () => ({ failures: this.failures }),
      "failures/dismiss": () => this.dismiss(request.ids),
      dailies: () => ({ dailies: [] }),
      uploads: () => ({ files: [...pictures, corruptPicture].map(upload) }),
      "new/templates": () => ({ templates: this.#templates() }),
      new: () => (request ? this.#queue(request) : this.#form(query)),
      frames: () => ({ value: request.take ? `Take ${request.take} frame.png` : request.upload.replace(".png", " cropped frame 1.png") }),
      "/view": () => ({ frames: 9, width: 384, height: 216 }),
    };
    return respond(routes[url.pathname.replace("/workshop/", "")]());
  }
}
