// How the page speaks with the node. Streams are read with fetch, because EventSource cannot show who asks.
import { nameMachines } from "./names.js";
import { pointerReleased } from "./pointer.js";
import { arrived, at, headers, sentence } from "./tab.js";
import { Watchdog } from "./watchdog.js";

/**
 * post sends an action and returns the sentence of a refusal, or "", what was answered, and a refusal's code.
 * @template {keyof API.Post} [Route="api/do"]
 * @param {API.Post[Route]["request"]} action
 * @param {Route} [to]
 * @returns {Promise<[string, API.Post[Route]["reply"], string?]>}
 */
export async function post(action, to = "api/do") {
  try {
    const r = await fetch(at(to), { method: "POST", headers: headers({ "Content-Type": "application/json" }), body: JSON.stringify(action) });
    const body = await r.json().catch(() => ({}));
    await pointerReleased();
    return r.ok ? ["", nameMachines(body)] : [sentence(r, body), {}, body.code];
  } catch {
    return ["The server didn't respond, so your change may not have been saved.", {}];
  }
}

/**
 * get asks for something once: the sentence of a refusal, or "", and what was answered.
 * @template {keyof API.Get} Route
 * @param {Route | `${Route}?${string}`} path
 * @returns {Promise<[string, API.Get[Route]]>}
 */
export async function get(path) {
  try {
    const r = await fetch(at(path), { headers: headers(), cache: "no-store" });
    const body = await r.json().catch(() => ({}));
    await pointerReleased();
    return r.ok ? ["", nameMachines(body)] : [sentence(r, body), {}];
  } catch {
    return ["The server didn't respond.", {}];
  }
}

/** seen returns as soon as the page can be seen. */
const seen = () =>
  new Promise((done) => {
    const look = () => {
      if (document.hidden) return;
      document.removeEventListener("visibilitychange", look);
      done();
    };
    document.addEventListener("visibilitychange", look);
    look();
  });

/**
 * whileSeen keeps a stream open for ever, but only while somebody can see the page: a browser has six lines to one
 * address, and tabs in the background would take them all. open(signal) returns, or fails, when the stream has ended;
 * whether it had begun decides how long to wait before the next try.
 */
export async function whileSeen(open) {
  await arrived;
  for (let wait = 500; ; wait = Math.min(wait * 2, 5000)) {
    await seen();
    const stop = new AbortController();
    const hide = () => document.hidden && stop.abort();
    document.addEventListener("visibilitychange", hide);
    const began = Date.now();
    const ok = await open(stop.signal).catch(() => Date.now() - began > 5000); // a broken line is its ordinary end
    if (ok) wait = 500;
    document.removeEventListener("visibilitychange", hide);
    stop.abort();
    if (!document.hidden) await new Promise((done) => setTimeout(done, wait));
  }
}

/** follow calls on.event(name, data) for each event, on.refused(response) when it may not look, on.lost() when the line breaks. */
export const follow = (on) =>
  whileSeen(async (signal) => {
    try {
      const r = await fetch(at("api/events?patches=true"), { headers: headers(), signal, cache: "no-store" });
      if (r.status === 401 || r.status === 403) await on.refused(r);
      else if (r.ok) await read(r.body, on);
      return r.ok;
    } finally {
      on.lost();
    }
  });

async function read(body, on) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  const watchdog = new Watchdog(() => reader.cancel());
  let text = "";
  for (;;) {
    watchdog.reset();
    const { done, value } = await reader.read().finally(() => watchdog.stop());
    if (done) return;
    text += value;
    for (let end; (end = text.indexOf("\n\n")) >= 0; text = text.slice(end + 2)) {
      const event = parse(text.slice(0, end));
      if (event.data) on.event(event.name, JSON.parse(event.data));
    }
  }
}

function parse(block) {
  const out = { name: "message", data: "" };
  for (const line of block.split("\n")) {
    if (line.startsWith("event: ")) out.name = line.slice(7);
    else if (line.startsWith("data: ")) out.data += line.slice(6);
  }
  return out;
}
