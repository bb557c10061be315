// The prompt bar, which is the form for new takes, variations, retries and overnight renders.
import { called, renderedFilm } from "../parts/take-names.js";
import { act, button, el, link, menu, parts } from "../parts/dom.js";
import { errorExpired, online } from "../parts/connection.js";
import { get, postOnce } from "../parts/gate.js";
import { inputOf, lastFrame, listInputs } from "../form/input-picker.js";
import { TakeForm, checkInputs } from "../form/take-form.js";
import { count } from "../parts/words.js";
import { referenceTiles, templateIcon, templateTiles } from "./bar-panels.js";
import { BarView } from "./bar-view.js";
import { applySettings, chooseFiles, filmFormat, firstTemplate, forAnotherShot, settingsOf, templateFor } from "./carry-over.js";
import { chooserParts, chooserRows } from "./chooser.js";
import { clearSelection } from "./filter.js";
import { dismissFailures } from "./job-tiles.js";
import { queueShots } from "./shot-list.js";
import { fullFields, isOwn, isSaved, origins, readAhead, readEarlier, readWorkflow } from "./sources.js";
import { changed, existingTakes, findShot, isStill, isUnsaved, queueJobs, refresh, showFilm, state } from "./state.js";

/** @typedef {import("./carry-over.js").Template} Template */
/** @typedef {import("./state.js").Shot} Shot */
/** @typedef {import("../form/input-picker.js").Input} Input */
/** @typedef {{mode: "variations" | "overnight", take: any}} Task It borrows the bar, and changes no saved settings. */
/**
 * @typedef {object} LoadOptions
 * @property {any} [take] Supplies the prompt and settings.
 * @property {boolean} [otherShot] The take belongs to another shot.
 * @property {string} [job] A failed job, which is loaded exactly.
 * @property {string} [template] The file of a workflow; see sources.js.
 * @property {boolean} [continues] The input is a frame of the take, whose own workflow is preferred.
 * @property {import("./carry-over.js").Settings} [settings] They override the take's.
 * @property {Input} [input]
 * @property {boolean} [keepPrompt]
 */

const maxRecent = 20; // workflows
const maxSavedPrompt = 2000; // characters of a shot's own prompt; its takes have the whole

/** @type {(shot: Shot | undefined) => any} The take whose settings a shot continues with. */
const lastTake = (shot) => shot?.takes.find((take) => take.job && !take.final_of && findShot(take.shot_id ?? ""));

export class PromptBar {
  view = new BarView();
  /** The ID of the shot that gets the takes, or "" for a new shot. */
  target = "";
  /** @type {Template[]} */
  templates = [];
  /** @type {TakeForm | undefined} */
  form;
  /** @type {Task | undefined} */
  #task;
  #after = ""; // the shot that a new one follows
  #format = ""; // the film's, when it was last applied
  /** @type {import("./sources.js").Loaded | undefined} The chosen workflow. */
  #chosen;
  /** @type {import("./chooser.js").Saved[]} They are listed when the chooser opens. */
  #saved = [];
  /** @type {string[]} The failed jobs that the next request replaces. */
  #failed = [];
  /** @type {{id: string, text: string} | undefined} The target's planned prompt, when it was last drawn. */
  #plan;
  /** @type {LoadOptions} */
  #lastLoad = {};
  #loads = 0;
  #typed = false; // the prompt changed since the last load began
  #loading = Promise.resolve();
  #busy = false;

  /**
   * @param {import("./drafts.js").Drafts} drafts
   * @param {(id: string) => void} scrollTo
   */
  constructor(drafts, scrollTo) {
    const { view } = this;
    this.drafts = drafts;
    this.scrollTo = scrollTo;
    for (const type of ["input", "change"])
      view.form.addEventListener(type, (e) => {
        if (e.target === view.prompt && type === "change") return; // It has only lost the focus.
        this.#typed ||= e.target === view.prompt;
        this.#update();
        this.#saveDraft();
      });
    for (const type of ["paste", "drop"]) view.node.addEventListener(type, (e) => this.#receive(e));
    view.cancel.addEventListener("click", () => {
      view.focus();
      view.fold();
      this.#open(this.target);
    });
    view.target.addEventListener("click", () => this.#targetMenu());
    view.queue.addEventListener("click", (e) => e.detail > 1 || this.#submit()); // A double click can outlast the request.
    view.onOpen = () => {
      for (const picker of this.form?.pickers ?? []) picker.offer(existingTakes(), state.film.references);
      this.draw();
      if (view.isOpen(view.templates)) act(this.#readChooser());
    };
  }

  /** @param {Template[]} templates */
  start(templates) {
    this.templates = templates;
    this.#format = JSON.stringify(filmFormat());
    return this.#open(this.drafts.get("target")?.target ?? "");
  }

  /** @param {string} id Loads a shot's last settings. An empty or new shot gets those that were used last. */
  #open(id) {
    const shot = id ? findShot(id) : undefined,
      draft = shot ? this.#draftOf(shot) : this.drafts.get("shot "),
      own = lastTake(shot),
      usable = this.#recent.length ? [] : state.takes.filter((one) => one.template && one.job && !one.final_of),
      take = own ?? usable.find((one) => findShot(one.shot_id ?? "")) ?? usable[0];
    this.view.prompt.value = draft?.prompt ?? (own?.prompt || shot?.prompt || "");
    this.#after = draft?.after ?? "";
    this.#setTarget(shot ? id : "");
    return this.#load({ take, otherShot: !own, keepPrompt: Boolean(draft) || !own, settings: draft?.settings });
  }

  /** @param {Task} task */
  async begin(task) {
    const { mode, take } = task,
      draft = this.drafts.get(`${mode} of ${take.id}`);
    this.#setTarget(findShot(take.shot_id)?.number ? take.shot_id : this.target);
    this.#task = task;
    this.view.prompt.value = draft?.prompt ?? take.prompt ?? "";
    clearSelection();
    this.view.focus();
    await this.#load({ take, keepPrompt: Boolean(draft) });
    if (this.form?.mode !== "overnight") return this.view.reveal(this.form?.batch.setting && this.form.batch.values);
    const { format } = this.form;
    if (format.isDraft) format.choose({ draft: false });
    else if (format.size && !this.#listed(this.#file)) format.size.value = "custom";
    this.#update();
    return this.view.reveal(this.view.more);
  }

  async #readTemplates() {
    ({ templates: this.templates } = await get("new/templates?tests=0"));
  }

  async #readChooser() {
    [{ workflows: this.#saved }] = await Promise.all([get("new/workflows"), this.#readTemplates()]);
    this.draw();
  }

  /** Reloads a saved workflow that has changed, or that can be used now that it has run in ComfyUI. */
  async followWorkflows() {
    if (this.view.isOpen(this.view.templates)) await this.#readChooser();
    await this.#loading;
    if (!isSaved(this.#file) || (this.form && !("template" in this.form.source))) return;
    const loads = this.#loads,
      { version, declined } = this.#chosen.response,
      { response } = await readWorkflow(this.#file);
    if (loads === this.#loads && (response.version !== version || response.declined !== declined))
      await this.#load(this.#switchTo(this.#file));
  }

  /** @type {(template: string) => LoadOptions} Keeps the form's settings or, without a form, the frame and settings that were meant for it. */
  #switchTo = (template) =>
    this.form
      ? { template, settings: this.#settings }
      : { ...this.#lastLoad, template, job: undefined, continues: false, keepPrompt: true };

  get #file() {
    return this.#chosen?.entry.file ?? "";
  }

  /** @returns {Template | undefined} The chosen workflow. */
  get template() {
    return this.#listed(this.#file) ?? this.#chosen?.entry;
  }

  /** @type {(file?: string) => boolean} */
  #offers = (file) => isOwn(file) || Boolean(this.#listed(file));

  /** @type {(file?: string) => Template | undefined} */
  #listed = (file) => this.templates.find((one) => one.file === file);

  get #recent() {
    return (this.drafts.get("recent")?.recent ?? []).filter(({ template }) => this.#offers(template));
  }

  /** The form's settings, unless it is being replaced. */
  get #settings() {
    return this.form && !this.view.form.hasAttribute("aria-busy") ? settingsOf(this.form, this.template) : undefined;
  }

  /** Keeps the form's settings for the shots that have none. */
  #remember() {
    const settings = !this.#task && this.#file && this.#settings,
      others = this.#recent.filter(({ template }) => template !== this.#file);
    if (settings) this.drafts.set("recent", { recent: [...others, forAnotherShot(settings)].slice(-maxRecent) });
  }

  /** @param {boolean} [sent] */
  #saveDraft(sent = false) {
    const prompt = this.view.prompt.value,
      key = `shot ${this.target}`;
    if (this.#task) return this.drafts.set(`${this.#task.mode} of ${this.#task.take.id}`, { prompt });
    const settings = this.#settings ?? this.drafts.get(key)?.settings;
    this.#remember();
    return this.drafts.set(key, { settings, prompt, plan: findShot(this.target)?.plan, after: this.#after, sent });
  }

  /** @type {(shot: Shot) => import("./drafts.js").Draft | undefined} A draft that was sent counts until it has a take. An edited plan replaces its prompt. */
  #draftOf(shot) {
    const draft = this.drafts.get(`shot ${shot.id}`);
    if (!draft || (draft.sent && !shot.jobs.length && !shot.failures.length)) return undefined;
    return !shot.takes.length && draft.plan !== shot.plan ? { ...draft, prompt: shot.plan } : draft;
  }

  /** @param {string} id */
  #setTarget(id) {
    this.target = id;
    this.#task = undefined;
    this.#failed = [];
    this.drafts.set("target", { target: id });
    changed();
  }

  /**
   * Makes a shot the target, and loads its last settings.
   * @param {string} id
   * @param {boolean} [focus]
   */
  select(id, focus = false) {
    const shot = findShot(id);
    if (!id || renderedFilm(id) || isUnsaved(id) || !shot) return undefined;
    if (focus) this.view.focus();
    return id === this.target && this.form && !this.#task ? undefined : this.#open(id);
  }

  /** Starts a shot after the last one, with the bar's prompt and settings. */
  newShot() {
    if (this.#task || !this.#settings) this.#open("");
    else if (this.target) chooseFiles(this.form, forAnotherShot(this.#settings));
    const { prompt } = this.drafts.get("shot ") ?? {};
    this.#remember();
    this.drafts.set("shot ", { prompt, settings: this.#settings });
    this.view.prompt.value = prompt || this.view.prompt.value;
    this.#after = "";
    this.#setTarget("");
    this.#update();
    this.view.focus();
  }

  /** @param {Partial<Template>} template */
  chooseTemplate({ file }) {
    this.view.closePanel();
    this.view.focus();
    return this.#loadAndSave(this.#switchTo(file));
  }

  /** @type {(kind: string, makes: string, take?: any) => Template | undefined} Prefers the take's template, and then recent ones. */
  #templateFor(kind, makes, take) {
    const own = this.templates.find(({ title }) => title === take?.template),
      recent = this.#recent
        .reverse()
        .map(
          ({ template: file, makes: result, files }) =>
            this.#listed(file) ?? { file, title: "", makes: result, inputs: files.map(({ slot }) => slot.split(" ")[0]) },
        ),
      others = makes === "image" ? this.templates.toSorted((a, b) => b.inputs.length - a.inputs.length) : this.templates;
    return templateFor([own, this.template, ...recent, ...others], kind, makes);
  }

  /** @param {Partial<ClipboardEvent & DragEvent>} e Uploads pasted or dropped images, and changes to a template that takes them. */
  async #receive(e) {
    const { view } = this,
      { files, types } = e.clipboardData ?? e.dataTransfer,
      images = [...files].filter(({ type }) => /^(image\/|application\/octet-stream|$)/.test(type)); // The server identifies the unknown.
    if (!files.length || types.includes("text/rtf")) return; // Word adds an image of copied text.
    e.preventDefault();
    view.focus();
    if (!images.length) return view.say("Only images can be pasted or dropped here. Add other files on the Uploads page.");
    await this.#loading;
    const fields = () => this.form?.pickers.filter(({ field }) => field.kind === "image") ?? [],
      template = !fields().length && !this.#task && this.#templateFor("image", this.template?.makes ?? "video");
    if (template) await this.chooseTemplate(template);
    if (!fields().length) return view.say("This workflow doesn't take an image.");
    if (images.length > fields().length) return view.say(`This workflow takes only ${count(fields().length, "image")}.`);
    const pickers = images.length > 1 ? fields() : [view.pickerAt(e.target) ?? this.form.pickerFor({ kind: "image" })];
    view.reveal(pickers[0].node); // It shows the progress.
    await Promise.all(images.map((image, i) => pickers[i].upload(image)));
  }

  /**
   * Loads a file. A still stays in its shot, and a take's frame or footage starts the shot after it.
   * @param {Input} input
   */
  async use(input) {
    if (input.reference) await this.#loading;
    const picker = input.reference && this.form?.pickerFor(input);
    const take = input.media?.file.type === "output" ? input.media : undefined,
      shot = take && findShot(take.shot_id);
    let template = this.#templateFor(input.kind, input.reference ? "image" : "video", take),
      file = input;
    if (!template && input.kind === "video")
      [template, file] = [this.#templateFor("image", "video", take), inputOf(input.media, lastFrame)];
    this.view.closePanel();
    this.view.focus();
    if (picker) return picker.choose(input);
    const continues = Boolean(take?.job) && !isStill(take) && file.kind === "image";
    if (!template && !continues)
      return this.view.say(`No template takes ${input.kind} input yet. Ask your instructor to add one, or build your own workflow.`, [
        link("Open ComfyUI", "../", { icon: "out" }),
      ]);
    if (!take) return this.#loadAndSave({ template: template.file, input: file, settings: this.#settings });
    const staysInShot = isStill(take) && shot?.number,
      draft = staysInShot ? this.#draftOf(shot) : this.drafts.get("shot ");
    this.view.prompt.value = draft?.prompt || take.prompt || "";
    this.#after = shot?.id ?? "";
    this.#setTarget(staysInShot ? shot.id : "");
    const keepPrompt = Boolean(draft?.prompt);
    return this.#loadAndSave({
      take: take.job && take,
      otherShot: !staysInShot,
      template: template?.file,
      input: file,
      keepPrompt,
      continues,
    });
  }

  /** @param {any[]} failures Of one shot, with one cause. */
  async editFailed(failures) {
    const [{ prompt_id: job, workflow_id: id = "" }] = failures,
      shot = findShot(id),
      draft = this.drafts.get(`shot ${id}`);
    this.#setTarget(shot?.listed ? id : "");
    this.view.focus();
    if (draft && !draft.sent) this.view.prompt.value = draft.prompt;
    await this.#load({ job, keepPrompt: Boolean(draft && !draft.sent) });
    if (!this.form || !("job" in this.form.source)) return;
    this.#failed = failures.map((failure) => failure.prompt_id);
    if (this.form.form.seeded) this.form.batch.counter.value = String(Math.min(4, failures.length));
    this.#update();
  }

  /** @param {LoadOptions} options Those of a choice that the participant made. */
  async #loadAndSave(options) {
    const number = this.#loads + 1;
    this.#task = undefined;
    await this.#load(options);
    if (number === this.#loads) this.#saveDraft();
  }

  /**
   * Replaces the form. A task or a retry gets the form of the job that ran. Otherwise its template's is preferred.
   * @param {LoadOptions} options
   */
  #load(options) {
    const number = ++this.#loads;
    this.#lastLoad = options;
    this.#typed = false;
    this.view.say("");
    this.view.prompt.readOnly = false; // Typing can begin before the form arrives.
    this.view.form.setAttribute("aria-busy", "true");
    this.#loading = this.#read(options)
      .then(
        (show) => number === this.#loads && show(),
        (error) => {
          if (number !== this.#loads) return;
          this.#chosen = undefined;
          this.#show(undefined);
          this.view.say(
            error.message,
            [button("Try again", { icon: "retry", press: () => this.#load(options) })],
            error.status === 0 ? "hold" : "bad",
          );
          if (error.status === 0)
            online().then(() => number === this.#loads && this.#load({ ...options, keepPrompt: options.keepPrompt || this.#typed }));
        },
      )
      .then(() => {
        if (number === this.#loads) this.view.form.removeAttribute("aria-busy");
      });
    return this.#loading;
  }

  /**
   * @param {LoadOptions} options
   * @returns {Promise<() => void>} A function that shows the form.
   */
  async #read({ take, otherShot, job, template, input, settings, keepPrompt, continues }) {
    const mode = this.#task?.mode,
      isExact = Boolean(job || mode),
      inputs = listInputs(existingTakes(), state.film.references).catch(() => []);
    const madeFrom = take && (origins.get(take.id) ?? this.templates.find(({ title }) => title === take.template)?.file),
      read = readAhead([template ?? settings?.template, madeFrom].filter(this.#offers));
    const reading = readEarlier({ take, job }, this.#offers, read),
      { earlier, origin, own, next, isStock } = await reading.catch((error) =>
        isExact || !error.status ? reading : readEarlier({}, this.#offers),
      );
    const ofShot = origin ?? (otherShot ? undefined : earlier),
      file = [template ?? settings?.template, ofShot?.entry.file, this.#recent.at(-1)?.template, firstTemplate(this.templates)?.file].find(
        this.#offers,
      );
    let chosen = isExact ? own : continues ? next : undefined;
    if (!chosen && file) chosen = [origin, earlier].find((one) => one?.entry.file === file) ?? (await read(file));
    const options = {
      mode,
      inputs: await inputs,
      fail: (/** @type {string} */ message) => this.view.say(message),
      changed: (/** @type {boolean} */ picked) => this.#fileChanged(picked),
    };
    /** @type {(loaded: any) => TakeForm | undefined} */
    const build = (loaded) =>
      loaded && !loaded.response.declined
        ? new TakeForm(loaded.source, { ...loaded.response, full: fullFields(loaded, loaded === earlier ? origin : loaded) }, options)
        : undefined;
    const entryOf = (/** @type {any} */ { entry }) => this.#listed(entry.file) ?? entry;
    return () => {
      const previous = build(earlier),
        form = isExact || chosen === earlier ? previous : build(chosen);
      for (const picker of previous?.pickers ?? []) picker.show(picker.own);
      if (previous?.prompts.length && !keepPrompt && !this.#typed) this.view.prompt.value = previous.prompts[0].value();
      if (form && !isExact) {
        const otherFormat = previous && (take.at <= state.film.format_since || !findShot(take.shot_id ?? "")),
          last = previous && {
            ...settingsOf(previous, entryOf(chosen === earlier ? earlier : own)),
            count: 0,
            ...(otherFormat && { format: "" }),
          },
          history = [...(form === previous ? [] : this.#recent), last && otherShot ? forAnotherShot(last) : last, settings].filter(Boolean);
        applySettings(form, entryOf(chosen), history);
        chooseFiles(form, input && !input.reference && !form.startImage ? undefined : history.at(-1), findShot(this.target || null));
        if (input) (form.pickerFor(input) ?? form.startImage)?.show(input);
      }
      this.#chosen = chosen;
      this.#show(form);
      if (!form) this.#decline(chosen?.response);
      else if (continues && !form.pickerFor(input)) this.view.say("No template takes a start image yet. Ask your instructor to add one.");
      else if (continues && !next && !isStock) {
        const reason = `This take's workflow ${earlier ? "has no start image" : "can't be loaded"}`;
        this.view.say(`${reason}, so your changes to it won't apply. The new shot uses ${this.template.title}.`, [], "hold");
      }
    };
  }

  /** @param {any} [response] */
  #decline(response) {
    const message = response?.declined ?? "There are no templates yet. Ask your instructor to add one, or build your own workflow.";
    const action = response?.gone
      ? button("Choose a workflow", { press: () => this.view.reveal(this.view.templates) })
      : link("Open in ComfyUI", response?.open ?? "../", { icon: "out" });
    this.view.say(message, [action]);
  }

  /** @param {TakeForm | undefined} form */
  #show(form) {
    this.form?.close();
    this.form = form;
    this.view.showForm(form);
    this.view.showTemplate(this.template?.title ?? "Choose a workflow", templateIcon(this.template), form?.form.model);
    this.#update();
    changed();
  }

  /** @param {boolean} [chosen] */
  #fileChanged(chosen) {
    if (chosen && !this.view.isOpen(this.view.more)) this.view.closePanel();
    if (chosen) this.view.say("");
    if (chosen) this.#saveDraft();
    this.#update();
  }

  #update() {
    const { form, view } = this,
      prompt = form?.prompts[0]?.input;
    if (prompt && prompt.value !== view.prompt.value) {
      prompt.value = view.prompt.value;
      prompt.dispatchEvent(new Event("input")); // updates its warning
    }
    form?.update();
    view.update(form);
    this.draw();
  }

  /** Follows changes to the film. */
  draw() {
    const { view } = this,
      shot = this.target ? findShot(this.target) : undefined,
      format = filmFormat();
    if (this.target && !shot) this.target = ""; // It was deleted.
    const last = state.shots.filter(({ number }) => number).length,
      next = findShot(this.#after)?.number < last ? "+" : last + 1;
    const planChanged = shot && this.#plan?.id === shot.id && this.#plan.text !== shot.plan && !shot.takes.length;
    this.#plan = shot && { id: shot.id, text: shot.plan };
    if (planChanged) view.prompt.value = shot.plan;
    const task = this.#task,
      heading = task && `${task.mode === "overnight" ? "Overnight render" : "Variations"} of ${called(task.take)}`;
    view.cancel.hidden = !task;
    if (task) view.showTarget(String(findShot(task.take.shot_id)?.number ?? "–"), heading);
    else view.showTarget(String(shot ? (shot.number ?? "–") : next), shot?.title ?? "New shot");
    if (view.isOpen(view.templates))
      for (const [i, groups] of chooserRows(this.templates, this.#saved, shot).entries())
        parts(
          view.columns[i],
          chooserParts(groups, this.#file, (row) => this.chooseTemplate(row)),
        );
    if (view.isOpen(view.references))
      parts(view.references, [["tiles", state.film.references, () => referenceTiles((input) => this.use(input))]]);
    if (!this.#format || this.#format === JSON.stringify(format)) return;
    this.#format = JSON.stringify(format);
    if (!task) this.form?.format.choose({ ...format, draft: this.form.format.isDraft });
    this.#update();
  }

  /** @returns {HTMLElement} */
  tiles() {
    return this.templates.length
      ? templateTiles(this.templates, this.#file, (template) => this.chooseTemplate(template))
      : el("p.quiet", "There are no templates yet.");
  }

  /** Updates the start time. Without a form, it checks whether there is one now, as after the first GPU has connected. */
  async refresh() {
    const { form } = this;
    if (form) await form.refreshEstimate();
    else if (isSaved(this.#file)) await this.followWorkflows();
    else if (!this.#task && !this.view.form.hasAttribute("aria-busy")) {
      const before = JSON.stringify(this.templates);
      await this.#readTemplates();
      if (!this.form && before !== JSON.stringify(this.templates)) await this.#open(this.target);
    }
    this.view.update(this.form);
  }

  #targetMenu() {
    const item = (/** @type {Shot} */ { id, number, title }) => ({
      words: `${number}. ${title}`,
      checked: id === this.target,
      run: () => {
        if (!this.target && !this.#task && this.form?.startImage?.chosen?.frame !== undefined) this.#moveFrameTo(findShot(id));
        else this.select(id, true);
        this.scrollTo(id);
      },
    });
    menu(this.view.target, [
      { words: "New shot", checked: !this.target, run: () => this.newShot() },
      ...state.shots.filter(({ number }) => number).map(item),
    ]);
  }

  /** @param {Shot} shot It gets the frame and the settings with which a new shot was about to start. */
  #moveFrameTo(shot) {
    this.view.prompt.value = this.#draftOf(shot)?.prompt || shot.prompt || this.view.prompt.value;
    this.#setTarget(shot.id);
    this.#saveDraft();
    this.#update();
    this.view.focus();
  }

  /** Opens the dialog that queues a take for several shots. */
  async queueShots() {
    if (this.#task) this.#open(this.target);
    await this.#loading;
    const { form, view } = this;
    if (!form || !checkInputs(view.form, (input) => view.reveal(input))) return view.focus();
    const summary = [
      this.template?.purpose,
      this.template?.title ?? form.form.title,
      form.format.lengthNote?.textContent,
      form.format.isDraft && "draft size",
    ]
      .filter(Boolean)
      .join(" · ");
    return queueShots(
      form,
      summary,
      (shot) => this.#draftOf(shot)?.prompt,
      async (shot) => {
        const take = lastTake(shot);
        return (take && (await get(`takes/${encodeURIComponent(take.id)}`)).prompts[0]) || shot.prompt; // The list has only an excerpt.
      },
    );
  }

  /** @param {object} [overrides] The answer to a warning about a repeat. */
  async #submit(overrides = {}) {
    if (this.#busy) return;
    const { view } = this;
    this.#busy = true;
    view.queue.setAttribute("aria-busy", "true");
    await this.#loading;
    const { form } = this;
    try {
      if (form && checkInputs(view.form, (input) => view.reveal(input)))
        await (this.#task ? this.#queueTask(form, overrides) : this.#queue(form, overrides));
    } catch (error) {
      if (error.status === 409) await this.followWorkflows().catch(() => {}); // The first error is shown.
      const answer = (/** @type {string} */ words, /** @type {object} */ choice) => button(words, { press: () => this.#submit(choice) });
      const actions = error.said?.repeats
        ? [form.form.seeded && answer("New seeds", { new_seeds: true }), answer("Queue anyway", { allow_repeat: true })]
        : [];
      const repeat = !form.form.seeded && error.said?.repeats; // The server's message suggests new seeds.
      view.say(repeat ? `These settings would only repeat ${repeat.label}.` : error.message, actions.filter(Boolean));
      if (error.status === 0) {
        const advice = el(
          "span",
          "Can't connect to the server. If your take doesn't appear, select Queue again. It won't be queued twice.",
        );
        view.say(advice, [], "hold");
        errorExpired().then(() => advice.isConnected && view.say(""));
      }
      if (error.picker) setTimeout(() => view.reveal(error.picker.node)); // after the click
    } finally {
      this.#busy = false;
      view.queue.removeAttribute("aria-busy");
    }
  }

  /** @type {(form: TakeForm, overrides: object) => Promise<void>} */
  async #queueTask(form, overrides) {
    const task = this.#task,
      request = await form.request(overrides);
    if (!request || task !== this.#task) return;
    await queueJobs(request, request.overnight ? "Added to overnight renders." : `Queued ${count(request.count, "variation")}.`);
    this.drafts.set(`${task.mode} of ${task.take.id}`, undefined);
    if (task === this.#task) this.#open(this.target);
    this.view.fold();
    refresh().then(() => this.scrollTo(task.take.shot_id ?? ""));
  }

  /**
   * @param {TakeForm} form
   * @param {object} overrides
   */
  async #queue(form, overrides) {
    const { view } = this,
      [control] = form.prompts,
      prompt = control ? view.prompt.value : "",
      failed = this.#failed;
    let id = this.target;
    view.say("");
    if (control?.field.value && !prompt.trim()) {
      view.focus();
      throw new Error("Describe the shot first.");
    }
    const request = await form.request(overrides),
      saved = [...prompt].slice(0, maxSavedPrompt).join("");
    if (!request) return;
    if (!id) {
      const shots = [{ title: prompt.trim() ? "" : form.form.title, prompt: saved }],
        film = await postOnce("film/shots", { shots, after: this.#after });
      showFilm(film);
      [id] = film.added;
      this.drafts.set("shot ", undefined);
      if (!this.target) this.#setTarget(id);
      this.#after = "";
    }
    if (id === this.target) this.#saveDraft();
    await queueJobs({ ...request, shot: { id } }, `Queued ${count(request.count, "take")}.`);
    if (id === this.target && view.prompt.value === prompt) this.#saveDraft(true);
    this.#failed = [];
    view.fold();
    if (failed.length) act(dismissFailures(failed));
    refresh().then(() => this.scrollTo(id));
  }
}
