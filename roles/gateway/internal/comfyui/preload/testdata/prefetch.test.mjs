import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import test from "node:test";
import { runInNewContext } from "node:vm";

const source = readFileSync(new URL("../prefetch.js", import.meta.url), "utf8");
const base = "https://workshop.test/ann/";
const planned = [{ path: "api/settings" }, { path: "api/list" }, { path: "api/list" }, { path: "api/all", source: "api/all?data=true" }];

/** Runs the script in a fake page whose server numbers its responses. */
function open(respond = (text) => new Response(text)) {
  const sent = [],
    events = {};
  const window = { setInterval, fetch: async (input) => respond(`${input.url ?? input} ${sent.push(input)}`, sent.length) };
  runInNewContext(source, {
    window,
    URL,
    URLSearchParams,
    Request,
    HTMLTemplateElement: class {},
    location: { search: "" },
    document: {
      baseURI: base,
      currentScript: { dataset: { requests: JSON.stringify(planned) } },
      head: { append() {} },
      createElement: () => ({}),
    },
    addEventListener: (type, listener) => (events[type] = listener),
    setTimeout: (listener) => (events.timeout = listener),
  });
  return { window, sent, events, get: async (path, options) => (await window.fetch(`/ann/${path}`, options)).text() };
}

test("a response is used only as often as planned", async () => {
  const { get, sent } = open();
  assert.equal(sent.length, 3);
  assert.equal(await get("api/all"), "api/all?data=true 3");
  assert.equal(await get("api/list"), "api/list 2");
  assert.equal(await get("api/list"), "api/list 2");
  assert.equal(await get("api/list"), "/ann/api/list 4");
  assert.equal(await get("api/settings?other"), "/ann/api/settings?other 5");
  assert.equal(await get("../bob/api/settings"), "/ann/../bob/api/settings 6");
});

test("input, time and writes discard the responses", async () => {
  for (const cause of ["pointerdown", "keydown", "drop", "timeout", "write", "request"]) {
    const { window, get, events } = open();
    if (cause === "write") await get("api/upload/image", { method: "post" });
    else if (cause === "request") await window.fetch(new Request(`${base}api/userdata/a`, { method: "DELETE" }));
    else events[cause]();
    assert.match(await get("api/list"), /^\/ann\//, cause);
  }
});

test("saving a setting discards only the settings", async () => {
  const { get } = open();
  await get("api/settings/Comfy.InstalledVersion", { method: "POST" });
  assert.equal(await get("api/settings"), "/ann/api/settings 5");
  assert.equal(await get("api/list"), "api/list 2");
});

test("a failed prefetch is retried", async () => {
  for (const failure of [() => new Response("", { status: 503 }), () => Promise.reject(new TypeError("offline"))]) {
    const { get } = open((text, n) => (n <= 3 ? failure() : new Response(text)));
    assert.equal(await get("api/list"), "/ann/api/list 4");
  }
});

test("a cancelled request doesn't wait for the prefetch", async () => {
  const { get } = open((text, n) => (n <= 3 ? new Promise(() => {}) : new Response(text)));
  const controller = new AbortController();
  const answer = get("api/list", { signal: controller.signal });
  controller.abort();
  assert.equal(await answer, "/ann/api/list 4");
});
