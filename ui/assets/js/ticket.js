// Playback tickets. A <video> element cannot send this tab's sign-in, so its URL carries a ticket for one
// person's results, or for the shared takes. See agent/pictures/playback.go.
import { post } from "./feed.js";

const renewEvery = 30_000; // milliseconds; a ticket expires after two minutes

/** A ticket that renews itself until it is revoked. */
export class Ticket {
  /** The text to put in URLs; "" until the first renewal succeeds. */
  value = "";
  #scope;
  #timer;
  #pending = Promise.resolve("");

  /** @param {{user: string} | {shared: true}} scope What the ticket opens: one person's results, or the shared takes. */
  constructor(scope) {
    this.#scope = scope;
    this.#timer = setInterval(() => this.renew(), renewEvery);
  }

  /**
   * Requests or renews the ticket. Requests run one at a time, so there is only ever one ticket.
   * @returns {Promise<string>} The error message, or "".
   */
  renew() {
    this.#pending = this.#pending.then(async () => {
      if (!this.#timer) return "The results viewer was closed.";
      const [error, answer] = await post({ ...this.#scope, ticket: this.value }, "api/playback");
      if (!error) this.value = answer.ticket;
      return error;
    });
    return this.#pending;
  }

  /** Stops renewing the ticket and invalidates it. */
  async revoke() {
    clearInterval(this.#timer);
    this.#timer = 0;
    await this.#pending;
    if (this.value) await post({ ticket: this.value }, "api/playback/end");
  }
}
