// The workflows that the prompt bar offers, and what the participant last did with each.
import { get } from "../parts/gate.js";
import { forAnotherShot } from "./carry-over.js";
import { isOwn, templateFor } from "./sources.js";

/** @typedef {import("./sources.js").Template} Template */
/** @typedef {import("./sources.js").Loaded} Loaded */

const maxRecent = 20;

/** @type {(loaded: Loaded) => string} A take shares this choice with its workflow. */
const promptEntry = ({ response, entry }) => `prompt of ${response.template ?? entry.file}`;

export class Workflows {
  /**
   * @param {import("./drafts.js").Drafts} drafts
   * @param {Template[]} templates
   */
  constructor(drafts, templates) {
    this.drafts = drafts;
    this.templates = templates;
  }

  async readTemplates() {
    ({ templates: this.templates } = await get("new/templates?tests=0"));
  }

  /** @type {(file?: string) => Template | undefined} */
  listed = (file) => this.templates.find((one) => one.file === file);

  /** @type {(file?: string) => boolean} */
  offers = (file) => isOwn(file) || Boolean(this.listed(file));

  /** Each workflow's last overrides, oldest first. */
  get recent() {
    return (this.drafts.get("recent")?.used ?? []).filter(({ template }) => this.offers(template));
  }

  /** @param {import("./carry-over.js").Stored} overrides They are kept for the shots that have none. */
  remember(overrides) {
    const others = this.recent.filter(({ template }) => template !== overrides.template);
    if (overrides.template) this.drafts.set("recent", { used: [...others, forAnotherShot(overrides)].slice(-maxRecent) });
  }

  /** @type {(loaded: Loaded) => string | undefined} The key of the text that the participant chose to fill. */
  promptKey = (loaded) => this.drafts.get(promptEntry(loaded))?.promptKey;

  /** @type {(loaded: Loaded, promptKey: string) => void} */
  setPromptKey = (loaded, promptKey) => this.drafts.set(promptEntry(loaded), { promptKey });

  /** @type {(kind: string, makes: string, preferred: Template[]) => Template | undefined} Recent workflows come next. */
  forFile(kind, makes, preferred) {
    const recent = this.recent
        .reverse()
        .map((one) => this.listed(one.template) ?? { file: one.template, title: "", makes: one.makes, inputs: one.inputs }),
      others = makes === "image" ? this.templates.toSorted((a, b) => b.inputs.length - a.inputs.length) : this.templates;
    return templateFor([...preferred, ...recent, ...others], kind, makes);
  }
}
