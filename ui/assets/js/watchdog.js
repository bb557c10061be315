// Notices a server that has gone silent without closing the connection.
// The ComfyUI panel serves this file from its own folder, so it must not import anything.

/** How long a connection may be silent. All times are in milliseconds. */
export const silence = 10_000;
const probeTimeout = 3000,
  probeEvery = 2000,
  staleSocket = 45_000; // A slow link may need this long for one large message.
/** A timer that is this late was held up by sleep, a background tab or a busy page, and so were any messages. */
const late = 1500;

/** Calls a function when it hasn't been reset for a while. */
export class Watchdog {
  #timer = 0;
  #onSilence;

  /** @param {() => unknown} onSilence */
  constructor(onSilence) {
    this.#onSilence = onSilence;
  }

  /** @param {number} [delay] */
  reset(delay = silence) {
    const due = Date.now() + delay;
    this.stop();
    this.#timer = setTimeout(() => {
      if (Date.now() - due > late) this.#timer = setTimeout(this.#onSilence, delay);
      else this.#onSilence();
    }, delay);
  }

  stop() {
    clearTimeout(this.#timer);
  }
}

/** Watches a participant's WebSocket, and confirms silence with a request before reporting an outage. */
export class ServerMonitor {
  down = false;
  #signedOut = false;
  #fallback = "";
  #handedBack = false;
  #messages = 0;
  #lastActive = Date.now();
  #watchdog = new Watchdog(() => this.#probe());
  #page;

  /** @param {{probeURL: string, reconnect: () => void, changed: () => void}} page */
  constructor(page) {
    this.#page = page;
  }

  /** Call this for every message. Watching starts with the first, because a page may load slowly. */
  heard() {
    this.#messages++;
    this.#lastActive = Date.now();
    this.#setDown(false);
  }

  /** @param {{fallback_address?: string}} heartbeat */
  learn({ fallback_address: address = "" }) {
    this.#fallback = /^https?:\/\//.test(address) && address.replace(/\/$/, "") !== location.origin ? address : "";
  }

  /** @returns {string} What to do during an outage. */
  advice() {
    if (!navigator.onLine) return "Check your internet connection.";
    if (this.#handedBack) return `Continue at ${this.#fallback}`;
    return this.#fallback
      ? `If your instructor moves the class, continue at ${this.#fallback}`
      : "If this continues, tell your instructor.";
  }

  /**
   * Returns the inbox's item about an outage or an ended session, if there is one.
   * @param {string} words The label of the button that downloads unsent work, which can't follow to another address.
   * @param {(() => File) | false} unsent False if there is nothing to download.
   */
  items(words, unsent) {
    const save = unsent ? [{ words, press: () => download(unsent()) }] : [];
    if (this.#signedOut)
      return [
        {
          key: "signed-out",
          urgent: true,
          blocking: true,
          label: "Signed out",
          lead: "You've been signed out.",
          text: "Keep this tab open and sign in again, or you may lose unsaved changes. If your password doesn't work, ask your instructor.",
          buttons: [{ words: "Sign in", href: "/login", target: "_blank" }, ...save],
        },
      ];
    if (!this.down) return [];
    const open = this.#fallback ? [{ words: "Open that address", href: this.#fallback, target: "_blank" }] : [];
    return [
      {
        key: "outage",
        urgent: true,
        blocking: true,
        label: "Offline",
        lead: this.#handedBack ? "The class has moved back to its usual address." : "The server isn't responding.",
        text: `${this.#handedBack ? "" : "Reconnecting… "}Keep this tab open, or you'll lose any unsaved changes. ${this.advice()}`,
        buttons: [...save, ...open],
      },
    ];
  }

  async #probe() {
    const started = Date.now(),
      messages = this.#messages;
    const reply = await fetch(this.#page.probeURL, { cache: "no-store", signal: AbortSignal.timeout(probeTimeout) }).catch(() => null);
    const answered = reply ? reply.status < 500 && reply.status !== 404 : false; // A proxy or a standby may answer in the server's place.
    this.#handedBack = Boolean(this.#fallback && reply?.headers?.has("Comfyume-Standby"));
    if (messages !== this.#messages) return;
    const refused = [401, 403].includes(reply?.status),
      signedInAgain = this.#signedOut && answered && !refused;
    if ((answered && this.down) || signedInAgain || Date.now() - this.#lastActive > staleSocket) {
      this.#lastActive = Date.now();
      this.#page.reconnect();
    }
    const suspended = Date.now() - started > probeTimeout + late;
    // The notice stays until the new socket works, because the result of a job that is queued before then would be missed.
    this.#setDown(!answered && (this.down || !suspended), refused || signedInAgain);
  }

  /** @param {boolean} down */
  #setDown(down, signedOut = false) {
    this.#watchdog.reset(down ? probeEvery : silence);
    if (down === this.down && signedOut === this.#signedOut) return;
    this.down = down;
    this.#signedOut = signedOut;
    this.#page.changed();
  }
}

/** @param {File} file */
function download(file) {
  const href = URL.createObjectURL(file);
  Object.assign(document.createElement("a"), { href, download: file.name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
