// The prompt bar, which queues takes for one shot.
import { renderedFilm } from "../parts/take-names.js";
import { act, button, el, link, menu, parts, toast } from "../parts/dom.js";
import { get, post } from "../parts/gate.js";
import { inputOf, lastFrame, listInputs } from "../parts/input-picker.js";
import { TakeForm, checkInputs, queueJobs, repeatWarning } from "../parts/take-form.js";
import { count } from "../parts/words.js";
import { referenceTiles, templateIcon, templateTiles } from "./bar-panels.js";
import { BarView } from "./bar-view.js";
import {
  chooseFiles,
  filmFormat,
  firstTemplate,
  known,
  portableChoices,
  restoreSettings,
  settingsOf,
  takeChoices,
  templateFor,
} from "./carry-over.js";
import { queueShots } from "./shot-list.js";
import { changed, editFilm, existingTakes, findShot, isStill, refresh, state } from "./state.js";

/** @typedef {import("./carry-over.js").Template} Template */
/** @typedef {import("./state.js").Shot} Shot */
/** @typedef {import("../parts/input-picker.js").Input} Input */
/** @typedef {{take?: any, job?: string, template?: string, input?: Input, keepPrompt?: boolean, sameShot?: boolean, draft?: import("./drafts.js").Draft}} LoadOptions */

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
  /** @type {import("./carry-over.js").Choices} They outlast a template that lacks one, as a still lacks a length. */
  #choices = {};
  #after = ""; // the shot that a new one follows
  #format = ""; // the film's, when it was last applied
  #file = ""; // of the template
  /** @type {string[]} The failed jobs that the next request replaces. */
  #failed = [];
  /** @type {{id: string, text: string} | undefined} The target's planned prompt, when it was last drawn. */
  #plan;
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
    view.prompt.addEventListener("input", () => {
      this.#typed = true;
      this.#saveDraft();
    });
    for (const type of ["input", "change"]) view.form.addEventListener(type, () => this.#update());
    view.form.addEventListener("change", (e) => e.target === view.prompt || this.#saveDraft());
    view.target.addEventListener("click", () => this.#targetMenu());
    view.queue.addEventListener("click", (e) => e.detail > 1 || this.#submit()); // A double click can outlast the request.
    view.onOpen = () => {
      for (const picker of this.form?.pickers ?? []) picker.offer(existingTakes(), state.film.references);
      this.draw();
      if (view.isOpen(view.templates))
        this.#readTemplates().then(
          () => this.draw(),
          () => {},
        );
    };
  }

  /** @param {Template[]} templates */
  start(templates) {
    const saved = this.drafts.get("target")?.target,
      shot = saved ? findShot(saved) : undefined;
    this.templates = templates;
    this.#choices = filmFormat();
    this.#format = JSON.stringify(this.#choices);
    if (shot) return this.select(shot.id);
    const draft = this.drafts.get("shot ");
    this.view.prompt.value = draft?.prompt ?? "";
    this.#after = draft?.after ?? "";
    return this.#load({
      take: state.takes.find((take) => take.template && take.job && !take.final_of),
      template: draft?.template,
      keepPrompt: Boolean(draft),
      draft,
    });
  }

  async #readTemplates() {
    ({ templates: this.templates } = await get("new/templates"));
  }

  /** @returns {Template | undefined} */
  get template() {
    return this.templates.find(({ file }) => file === this.#file);
  }

  /** @param {boolean} [sent] */
  #saveDraft(sent = false) {
    const { form, view } = this,
      isReady = form && "template" in form.source && !view.form.hasAttribute("aria-busy");
    const settings = isReady ? settingsOf(form, this.#file) : this.drafts.get(`shot ${this.target}`);
    this.drafts.set(`shot ${this.target}`, {
      ...settings,
      prompt: view.prompt.value,
      plan: findShot(this.target)?.plan,
      after: this.#after,
      sent,
    });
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
    if (!id || renderedFilm(id) || !shot) return undefined;
    if (focus) this.view.focus();
    if (id === this.target && this.form) return undefined;
    const draft = this.#draftOf(shot);
    this.view.prompt.value = draft?.prompt ?? (lastTake(shot)?.prompt || shot.prompt);
    this.#setTarget(id);
    return this.#load({ take: lastTake(shot), template: draft?.template, keepPrompt: Boolean(draft), sameShot: false, draft });
  }

  /** Starts a shot after the last one, with the bar's prompt and settings. */
  newShot() {
    this.view.prompt.value = this.drafts.get("shot ")?.prompt || this.view.prompt.value;
    this.#after = "";
    this.#setTarget("");
    this.#update();
    this.view.focus();
  }

  /** @param {Template} template */
  chooseTemplate({ file }) {
    this.view.closePanel();
    this.view.focus();
    return this.#loadAndSave({ template: file });
  }

  /**
   * Loads a file. A still stays in its shot, and a take's frame or footage starts the shot after it.
   * @param {Input} input
   */
  use(input) {
    const take = input.media?.file.type === "output" ? input.media : undefined,
      shot = take && findShot(take.shot_id);
    const preferred = [take && this.templates.find(({ title }) => title === take.template), this.template, ...this.templates];
    let template = templateFor(preferred, input.kind, input.reference ? "image" : "video"),
      file = input;
    if (input.reference && this.form?.pickers.some((picker) => picker.field.kind === "image" && picker !== this.form.startImage))
      template = this.template;
    if (!template && input.kind === "video") [template, file] = [templateFor(preferred, "image", "video"), inputOf(input.media, lastFrame)];
    this.view.closePanel();
    this.view.focus();
    if (!template)
      return this.view.say(`No template takes ${input.kind} input yet. Ask your instructor to add one, or build your own workflow.`, [
        link("Open ComfyUI", "../", { icon: "out" }),
      ]);
    if (!take) return this.#loadAndSave({ template: template.file, input: file });
    const staysInShot = isStill(take) && shot?.number,
      draft = staysInShot ? this.#draftOf(shot) : this.drafts.get("shot ");
    this.view.prompt.value = draft?.prompt || take.prompt || "";
    this.#after = shot?.id ?? "";
    this.#setTarget(staysInShot ? shot.id : "");
    return this.#loadAndSave({ take: take.job && take, template: template.file, input: file, keepPrompt: Boolean(draft?.prompt) });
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
    await this.#load(options);
    if (number === this.#loads && (this.view.prompt.value || options.input)) this.#saveDraft();
  }

  /**
   * Replaces the form. The template's own form is preferred to the take's, because it knows the full size.
   * @param {LoadOptions} options
   */
  #load(options) {
    const number = ++this.#loads;
    this.#typed = false;
    this.view.say("");
    this.view.prompt.readOnly = false; // Typing can begin before the form arrives.
    this.view.form.setAttribute("aria-busy", "true");
    this.#loading = this.#read(options)
      .then(
        (show) => number === this.#loads && show(),
        (error) => {
          if (number !== this.#loads) return;
          this.#show(undefined);
          this.view.say(error.message, [button("Try again", { icon: "retry", press: () => this.#load(options) })], "bad");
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
  async #read({ take, job, template, input, keepPrompt = !take && !job, sameShot = true, draft }) {
    const read = (/** @type {any} */ source) => get(`new?${new URLSearchParams(source)}`).then((response) => ({ source, response }));
    const listed = (/** @type {string} */ file) => this.templates.find((one) => one.file === file)?.file;
    const inputs = listInputs(existingTakes(), state.film.references).catch(() => []);
    const earlier = job ? await read({ job }) : take && (await read({ take: take.id }).catch(() => undefined));
    const file = job
      ? undefined
      : (listed(template) ?? (earlier ? listed(earlier.response.template) : (listed(this.#file) ?? firstTemplate(this.templates)?.file)));
    const { source, response } = file ? await read({ template: file }) : (earlier ?? {});
    const options = {
      inputs: await inputs,
      fail: (/** @type {string} */ message) => this.view.say(message),
      changed: (/** @type {boolean} */ chosen) => this.#fileChanged(chosen),
    };
    return () => {
      if (this.form) Object.assign(this.#choices, portableChoices(this.form));
      const previous =
        earlier && !earlier.response.declined
          ? new TakeForm(earlier.source, earlier.response, { ...options, changed: () => {} })
          : this.form;
      const isNew = previous !== this.form;
      for (const picker of isNew ? previous.pickers : []) picker.show(picker.own);
      if (isNew && !keepPrompt && !this.#typed && previous.prompts.length) this.view.prompt.value = previous.prompts[0].value();
      this.#file = response?.template ?? "";
      this.#show(response && !response.declined ? new TakeForm(source, response, options) : undefined);
      if (!this.form) return this.#decline(response);
      const isSame = previous?.form.template === response.template,
        choices = { ...this.#choices, ...(isNew && take && takeChoices(previous, take)) };
      if (file && previous && isSame) this.form.copySettings(previous);
      if (!job)
        this.form.format.choose(
          known({ ...choices, pixels: file && isSame ? choices.pixels : undefined, draft: file ? choices.draft : false }),
        );
      this.#choices = known({ ...choices, pixels: undefined });
      chooseFiles(this.form, { previous, sameShot: sameShot || isNew, input, shot: findShot(this.target) });
      if (file && file === draft?.template) restoreSettings(this.form, draft);
      return this.#update();
    };
  }

  /** @param {any} [response] */
  #decline(response) {
    const message = response?.declined ?? "There are no templates yet. Ask your instructor to add one, or build your own workflow.";
    this.view.say(message, [link("Open in ComfyUI", response?.open ?? "../", { icon: "out" })]);
  }

  /** @param {TakeForm | undefined} form */
  #show(form) {
    const takes = this.form?.batch.counter.value;
    this.form?.close();
    this.form = form;
    if (form?.form.seeded && takes) form.batch.counter.value = takes;
    this.view.showForm(form);
    this.view.showTemplate(
      this.template?.purpose || this.template?.title || (form ? "Same workflow" : "Template"),
      templateIcon(this.template),
    );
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
    view.showTarget(String(shot ? (shot.number ?? "–") : next), shot?.title ?? "New shot");
    if (view.isOpen(view.templates)) parts(view.templates, [["tiles", [this.templates, this.#file], () => this.tiles()]]);
    if (view.isOpen(view.references))
      parts(view.references, [["tiles", state.film.references, () => referenceTiles((input) => this.use(input))]]);
    if (!this.#format || this.#format === JSON.stringify(format)) return;
    this.#format = JSON.stringify(format);
    Object.assign(this.#choices, format);
    this.form?.format.choose({ ...format, draft: this.form.format.isDraft });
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
    if (form) form.form.estimate = (await get(`new?${new URLSearchParams(form.source)}`)).estimate;
    else if (!this.view.form.hasAttribute("aria-busy")) {
      const before = JSON.stringify(this.templates);
      await this.#readTemplates();
      if (!this.form && before !== JSON.stringify(this.templates)) await this.#load({});
    }
    this.view.update(this.form);
  }

  #targetMenu() {
    const item = (/** @type {Shot} */ { id, number, title }) => ({
      words: `${number}. ${title}`,
      checked: id === this.target,
      run: () => {
        if (!this.target && this.form?.startImage?.chosen?.frame !== undefined) this.#moveFrameTo(findShot(id));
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
      if (form && checkInputs(view.form, (input) => view.reveal(input))) await this.#queue(form, overrides);
    } catch (error) {
      const answer = (/** @type {string} */ words, /** @type {object} */ choice) => button(words, { press: () => this.#submit(choice) });
      const actions = error.said?.repeats
        ? [form.form.seeded && answer("New seeds", { new_seeds: true }), answer("Queue anyway", { allow_repeat: true })]
        : [];
      view.say(repeatWarning(error, form.form.seeded), actions.filter(Boolean));
      if (error.picker) setTimeout(() => view.reveal(error.picker.node)); // after the click
    } finally {
      this.#busy = false;
      view.queue.removeAttribute("aria-busy");
    }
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
      [id] = (
        await editFilm("film/shots", { shots: [{ title: prompt.trim() ? "" : form.form.title, prompt: saved }], after: this.#after })
      ).added;
      this.drafts.set("shot ", undefined);
      if (!this.target) this.#setTarget(id);
      this.#after = "";
    }
    if (id === this.target) this.#saveDraft();
    await queueJobs({ ...request, shot: { id } });
    if (id === this.target && view.prompt.value === prompt) this.#saveDraft(true);
    this.#failed = [];
    view.fold();
    toast(`Queued ${count(request.count, "take")}.`);
    if (failed.length) await act(post("failures/dismiss", { ids: failed }));
    refresh().then(() => this.scrollTo(id));
  }
}
