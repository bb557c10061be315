// The inbox items that every page has: messages, pauses, class modes, handouts, comments and workspace access.
// The ComfyUI panel serves this file from its own folder, so it must not import anything.

/** @typedef {import("./inbox.js").Item} Item */
/** @typedef {import("./inbox.js").Action} Action */
/** @typedef {{number: number, title: string, path: string, note?: string, step?: number, lesson?: string, actor: string, at: number, opened: boolean}} Handout */
/** @typedef {{id: string, title: string, unread: number, latest: {id: string, author_name: string, text: string, created: number, at_ms: number}}} CommentedShare */

/**
 * The answer to GET workshop/class, which the gateway also sends over the socket whenever it changes.
 * @typedef {object} ClassState
 * @property {{at: number, actor: string, text: string}[]} said
 * @property {{at: number, actor: string, why: string} | null} paused
 * @property {string} class
 * @property {number} [class_since]
 * @property {Handout[]} handouts
 * @property {{asked_by: string, asked?: number, until: number, told: number, last: {at: number, actor: string, results?: boolean}[]}} look
 * @property {number[]} read The times of the items that the participant has read, on any device.
 * @property {string} [my_shares_version] Empty while the participant has no shares.
 * @property {string} [shares_version] Only used with an older gateway, which lacks my_shares_version.
 * @property {{title?: string, read_only?: boolean, last_day?: string}} [course]
 * @property {string} user
 * @property {string} name
 * @property {{kind: string, name: string, at: number}[]} [lost] The latest of the lost files.
 * @property {number} [lost_count]
 */

/**
 * What differs between the desk's pages and ComfyUI.
 * @typedef {object} Host
 * @property {(path: string, body?: unknown) => Promise<any>} request GET, or POST with a body. Paths start at the participant's root.
 * @property {() => void} changed Called when the items change without a new ClassState.
 * @property {(ms: number) => string} clock
 * @property {(text: string) => string} withZone Names the time zone in a text that mentions a time, if needed.
 * @property {(handout: Handout) => Omit<Action, "words">} openHandout
 * @property {(page: string) => Omit<Action, "words">} openPage
 */

const maxRead = 100,
  hour = 3600_000,
  retryAfter = 15_000;
const accessScope =
  "They'll see your workflows, uploads, queue and results, but not your take notes, and can't change anything. " +
  "Recognised API keys are hidden, except inside your files.";

/** @type {Record<string, string>} */
const lostAdvice = {
  take: "Select Retry on a lost take.",
  upload: "To restore an upload, upload the same file again.",
  film: "Ask your instructor to restore your files from a backup. You can keep working in the meantime.",
  model: "To restore a model, upload it again.",
  workflow: "To restore a workflow, open it from one of its takes and save it.",
};

/** @type {(text: string) => string} */
const upper = (text) => text.charAt(0).toUpperCase() + text.slice(1);

export class ClassMessages {
  /** @type {ClassState | null} */
  #state = null;
  /** @type {CommentedShare[]} */
  #commented = [];
  /** @type {string | null | undefined} The version of the shares that #commented belongs to. */
  #version;
  #retry = 0;
  /** @type {Set<number>} Read on this page, which the gateway may not have confirmed yet. */
  #read = new Set();
  /** @type {Promise<unknown> | null} */
  #saving = null;
  #host;

  /** @param {Host} host */
  constructor(host) {
    this.#host = host;
  }

  /** @param {ClassState} state */
  update(state) {
    this.#state = state;
    const version = state.my_shares_version ?? state.shares_version;
    if (version !== this.#version) this.#loadComments(version);
  }

  /** @returns {Item[]} */
  items() {
    if (!this.#state) return [];
    const { said, paused, class: mode, class_since: since, handouts, look } = this.#state;
    /** @type {Item[]} */
    const items = said.map(({ at, actor, text }) => this.readable({ key: `said ${at}`, at, lead: `${upper(actor)}:`, text }));
    if (paused) {
      const text = `${paused.why && `${upper(paused.why).replace(/[^.!?]$/u, "$&.")} `}Your jobs keep their position in the queue.`;
      items.push({ key: `paused ${paused.at}`, at: paused.at, blocking: true, label: "Paused", lead: `Paused by ${paused.actor}.`, text });
    }
    if (mode)
      items.push({
        key: `class ${since}`,
        at: since,
        blocking: true,
        label: "Jobs limited",
        lead: "Class update:",
        text: this.#host.withZone(mode),
      });
    return [...items, ...this.#lost(this.#state), ...this.#handouts(handouts), ...this.#comments(), ...this.#access(look)];
  }

  /**
   * Adds the read state to an item, which is identified by its time.
   * @param {Item & {at: number}} item
   * @returns {Item}
   */
  readable(item) {
    const read = this.#read.has(item.at) || this.#state?.read.includes(item.at);
    return read ? { ...item, read } : { ...item, markRead: () => this.#markRead(item.at) };
  }

  /** @param {number} at */
  async #markRead(at) {
    this.#read.add(at);
    this.#saving ??= Promise.resolve().then(() => {
      // "Mark all as read" makes one request
      this.#saving = null;
      return this.#host.request("/settings/Workshop.Read", [...new Set([...(this.#state?.read ?? []), ...this.#read])].slice(-maxRead));
    });
    try {
      await this.#saving;
    } catch (error) {
      this.#read.delete(at);
      throw error;
    }
  }

  /** @param {string | undefined} version Empty while the participant has no shares. */
  async #loadComments(version) {
    clearTimeout(this.#retry);
    this.#version = version;
    try {
      const mine = version ? (await this.#host.request("/workshop/shared?mine=1")).mine : [];
      if (version !== this.#version) return;
      this.#commented = mine.filter((/** @type {CommentedShare} */ share) => share.unread);
      this.#host.changed();
    } catch {
      this.#version = null;
      this.#retry = setTimeout(() => this.update(this.#state), retryAfter);
    }
  }

  /**
   * Lists the unopened handouts; of a lesson, only the newest step.
   * @param {Handout[]} all Newest first.
   */
  #handouts(all) {
    const unopened = all.filter((h) => !h.opened);
    return unopened
      .filter((h) => !h.step || h === unopened.find((other) => other.step && other.lesson === h.lesson))
      .map((h) =>
        this.readable({
          key: `handout ${h.number}`,
          at: h.at,
          lead: h.step ? `${h.lesson}:` : `${upper(h.actor)} sent a workflow:`,
          text: `${h.step ? `step ${h.step} is ready` : h.title}. ${h.note ?? ""}`.trim(),
          buttons: [{ words: "Open", ...this.#host.openHandout(h) }],
        }),
      );
  }

  /** @param {ClassState} state */
  #lost({ lost, lost_count: total = 0 }) {
    if (!lost) return [];
    const advice = new Set(lost.map(({ kind }) => lostAdvice[kind])),
      more = total > lost.length ? ` and ${total - lost.length} more` : "";
    return [
      this.readable({
        key: "lost",
        at: lost[0].at,
        lead: `${total} of your files ${total > 1 ? "are" : "is"} lost.`,
        text: `No server or backup has a copy of ${lost.map(({ name }) => name).join(", ")}${more}. ${[...advice].join(" ")}`,
        buttons: advice.has(lostAdvice.take) ? [{ words: "View takes", ...this.#host.openPage("film") }] : [],
      }),
    ];
  }

  /** @returns {Item[]} */
  #comments() {
    return this.#commented.map(({ id, title, unread, latest }) => ({
      key: `comment ${latest.id} ${id}`,
      at: latest.created,
      text: `${latest.text} (${unread > 1 ? `${unread} new comments on` : "on"} ${title})`,
      lead: `${latest.author_name}:`,
      buttons: [{ words: "View", ...this.#host.openPage(`shared#${id}@${latest.at_ms}`) }],
      markRead: () => this.#host.request(`/workshop/shared/${id}/read`, { comment: latest.id }),
    }));
  }

  /** @param {ClassState["look"]} look */
  #access({ asked_by: askedBy, asked, until, told, last: [viewed] }) {
    const { request, clock } = this.#host;
    /** @type {(words: string, minutes: number) => Action} */
    const answer = (words, minutes) => ({ words, press: async () => this.update(await request("/workshop/look", { minutes })) });
    /** @type {Item[]} */
    const items = [];
    if (askedBy) {
      items.push({
        key: `look ${asked}`,
        urgent: true,
        label: "Access request",
        lead: `${upper(askedBy)} is asking to view your workspace.`,
        text: accessScope,
        buttons: [answer("Allow for an hour", 60), answer("Decline", 0)],
      });
    }
    if (told) {
      items.push(
        this.readable({
          key: `told ${told}`,
          at: told,
          lead: "Your instructor and assistants can view your workspace without asking.",
          text: accessScope,
        }),
      );
    } else if (until > Date.now()) {
      items.push({
        key: "access",
        status: true,
        text: `Your instructor and assistants can view your workspace until ${clock(until)}.`,
        buttons: [answer("Revoke access", 0)],
      });
    }
    if (viewed?.at > Date.now() - hour) {
      items.push(
        this.readable({
          key: "viewed",
          at: viewed.at,
          status: true,
          text: `${upper(viewed.actor)} viewed your ${viewed.results ? "results" : "workspace"}.`,
        }),
      );
    }
    return items;
  }
}
