// Failed jobs on the desk, each with its reason, Retry and Dismiss.
import { button, el, icon, toast } from "./dom.js";
import { post } from "./gate.js";
import { clock, count, day } from "./words.js";

/**
 * @typedef {object} Failure An item of GET workshop/failures.
 * @property {string} prompt_id
 * @property {string} title
 * @property {number} at
 * @property {string} reason
 * @property {string} [detail]
 */

const maxShown = 3;

/**
 * Draws the failures, all but the newest few collapsed.
 * @param {Failure[]} all
 * @param {() => void} changed Called after a failure was retried, dismissed or restored.
 * @returns {HTMLElement}
 */
export function failures(all, changed) {
  /** @type {(path: string, body: object, done?: () => void) => Promise<void>} */
  const send = (path, body, done) => post(path, body).then(done, (e) => toast(refusal(e), null, "bad")).finally(changed);
  /** @type {(list: Failure[]) => Promise<void>} */
  const dismiss = (list) => {
    const ids = list.map((f) => f.prompt_id);
    const undo = () => send("failures/dismiss", { ids, undo: true });
    return send("failures/dismiss", { ids }, () => toast(`Dismissed ${count(ids.length, "failed job")}.`, undo));
  };
  /** @type {(f: Failure) => Promise<void>} */
  const retry = (f) => send(`failures/${encodeURIComponent(f.prompt_id)}/retry`, {}, () => toast(`Queued ${f.title} again.`));

  const rows = all.map((f) => el("div.notice.failure", { "data-tone": "bad", role: "status" },
    icon("alert"),
    el("p", el("b", `${f.title} failed.`), " ", f.reason, f.detail && el("span.detail", f.detail)),
    el("time", day(f.at) === "Today" ? clock(f.at) : `${day(f.at)}, ${clock(f.at)}`),
    button("Retry", { icon: "retry", acts: true, label: `Retry ${f.title}`, press: () => retry(f) }),
    button("Dismiss", { look: "plain", label: `Dismiss ${f.title}`, press: () => dismiss([f]) })));
  const earlier = rows.splice(maxShown);
  return el("section.failures", { "aria-label": "Failed jobs" }, rows,
    earlier.length > 0 && el("details", el("summary", `${count(earlier.length, "earlier job")} also failed`), el("div.failures", earlier)),
    all.length > 1 && el("div.line", el("span.grow"),
      button("Dismiss all", { look: "plain", press: () => dismiss(all) })));
}

/**
 * Explains why a request was refused. ComfyUI's summary alone doesn't name the input at fault.
 * @param {Error & {said?: any}} e
 * @returns {string}
 */
function refusal(e) {
  const [node] = Object.values(e.said?.node_errors ?? {});
  const { message, details } = node?.errors?.[0] ?? e.said?.error ?? e;
  return [node?.class_type, message, details].filter(Boolean).join(": ");
}
