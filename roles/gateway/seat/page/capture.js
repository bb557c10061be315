// With ?prepare in its address, the instructor's ComfyUI opens the templates that need it, and reports the prompts
// that Run would send. Nothing is queued. The gateway's part is in roles/gateway/internal/class/capture.
// @ts-expect-error ComfyUI's frontend serves this module.
import { app } from "../../scripts/app.js";
// @ts-expect-error The gateway serves this module from ui/desk.
import { element } from "./inbox.js";
import { ready } from "./open.js";

/** @typedef {{name: string, title: string, version: string, state: string, detail?: string, workflow?: object}} Entry */
/** @typedef {{prompt: object, workflow: object}} Run */
/** @typedef {(path: string, body?: unknown) => Promise<any>} Ask */

const settleTime = 700; // milliseconds; node packs finish their widgets in timers
const pollTime = 3000;
const maxErrors = 10; // in a row

/** @type {(ms: number) => Promise<void>} */
const sleep = (ms) => new Promise((done) => setTimeout(done, ms));

/** @type {{body?: any, uploaded?: boolean}} What the page has tried to send since the last workflow was opened. */
let intercepted = {};

/** Keeps this tab from queueing, uploading and replacing the instructor's open workflows. */
function isolate() {
  const send = globalThis.fetch;
  globalThis.fetch = async (resource, options) => {
    const { pathname } = new URL(resource instanceof Request ? resource.url : resource, location.href);
    const request = /\/(prompt|upload\/\w+)$/.test(pathname) && new Request(resource, options);
    if (!request || request.method !== "POST") return send(resource, options);
    if (pathname.endsWith("/prompt")) intercepted.body = await request.json();
    else intercepted.uploaded = true;
    return Response.json({ node_errors: {}, name: "" });
  };
  // Frontend 1.62 keeps unsaved workflows in IndexedDB, and sends them to its other tabs.
  IDBObjectStore.prototype.put = IDBObjectStore.prototype.delete = /** @this {IDBObjectStore} @returns {any} */ function () {
    return this.count();
  };
  BroadcastChannel.prototype.postMessage = () => {};
  // Scripts read back what they store, so changes are kept in memory.
  const { getItem } = Storage.prototype,
    changes = new Map([localStorage, sessionStorage].map((storage) => [storage, new Map()]));
  Object.assign(
    Storage.prototype,
    /** @type {ThisType<Storage> & Partial<Storage>} */ ({
      getItem(key) {
        return changes.get(this)?.has(key) ? changes.get(this)?.get(key) : getItem.call(this, key);
      },
      setItem(key, value) {
        changes.get(this)?.set(key, String(value));
      },
      removeItem(key) {
        changes.get(this)?.set(key, null);
      },
    }),
  );
}

/** @type {(workflow: object) => Promise<Run>} Errors complete the sentence "It can't be prepared, because". */
async function run(workflow) {
  try {
    await app.loadGraphData(structuredClone(workflow), true, false, "Preparing", { skipAssetScans: true });
    await sleep(settleTime);
    intercepted = {};
    await app.queuePrompt(0, 1);
  } catch (error) {
    throw new Error(`ComfyUI couldn't open it (${error instanceof Error ? error.message : error})`, { cause: error });
  }
  if (intercepted.uploaded) throw new Error("it has a control, such as a painter or a 3D view, that uploads a file for each job");
  const { prompt, extra_data: extra } = intercepted.body ?? {};
  if (!prompt) throw new Error("ComfyUI's page refused to queue it");
  return { prompt, workflow: extra?.extra_pnginfo?.workflow };
}

/** @type {(entry: Entry, page: string, ask: Ask) => Promise<void>} */
async function capture({ name, version, workflow = {} }, page, ask) {
  const report = { name, version, page, failure: "" };
  try {
    const first = await run(workflow);
    Object.assign(report, { first: first.prompt, reopened: await run(first.workflow) });
  } catch (error) {
    report.failure = error instanceof Error ? error.message : String(error);
  }
  const { probes } = await ask("/workshop/capture", report);
  if (!probes) return;
  const prompts = [];
  for (const probe of probes)
    prompts.push(
      await run(probe).then(
        ({ prompt }) => prompt,
        () => null,
      ),
    );
  await ask("/workshop/capture", { ...report, probes: prompts });
}

/** @type {(entry: Entry) => string} */
function describe({ state, detail, workflow }) {
  if (workflow) return "Preparing…";
  return (
    {
      "done": detail ? `The Film page keeps its earlier preparation, because ${detail}.` : "Ready for the Film page",
      "failed": `Only ComfyUI can queue it, because ${detail}.`,
      "needs-nodes": "Waiting for a GPU that has its nodes…",
      "needs-scripts": `Waiting for you to allow the scripts of ${detail}, under Machines > Software on the dashboard…`,
    }[state] ?? "Waiting…"
  );
}

/** @returns {(entries: Entry[], message: string) => void} Draws the progress over the whole page. */
function openProgress() {
  const list = element("ul"),
    status = element("p", { role: "status" });
  const box = element(
    "dialog",
    { id: "workshop-prepare", oncancel: (/** @type {Event} */ e) => e.preventDefault() },
    element("h1", {}, "Preparing templates"),
    status,
    list,
  );
  document.head.append(element("link", { rel: "stylesheet", href: new URL("class.css", import.meta.url).href }));
  document.body.append(box);
  box.showModal();
  return (entries, message) => {
    status.textContent = message;
    list.replaceChildren(...entries.map((entry) => element("li", {}, element("b", {}, entry.title), describe(entry))));
  };
}

/** @param {Ask} ask */
export async function prepareTemplates(ask) {
  const address = location.href,
    query = new URL(address).searchParams;
  if (!query.has("prepare")) return;
  const draw = openProgress();
  isolate();
  let retry = query.get("prepare") ?? "",
    loaded = "";
  for (let errors = 0; errors < maxErrors; await sleep(pollTime)) {
    try {
      for (;;) {
        /** @type {{page: string, templates: Entry[]}} */
        const { page, templates } = await ask("/workshop/capture/next", { retry });
        if ((loaded ||= page) !== page) return location.replace(address); // It has new nodes or scripts to load.
        const next = templates.find((entry) => entry.workflow),
          states = templates.map((entry) => entry.state);
        const finished = !next && states.every((state) => ["done", "failed"].includes(state));
        draw(
          templates,
          finished ? "Finished. You can close this tab." : "Leave this tab open. It opens each template in ComfyUI without running it.",
        );
        if (finished) return templates.some((entry) => entry.detail) ? undefined : close();
        if (!next) break;
        await ready();
        app.canvas.pause_rendering = true;
        await capture(next, page, ask);
        if (next.name === retry) retry = "";
        errors = 0;
      }
      errors = 0;
    } catch (error) {
      draw(
        [],
        `${error instanceof Error ? error.message : error} ${++errors < maxErrors ? "Trying again…" : "Reload this tab to try again."}`,
      );
    }
  }
}
