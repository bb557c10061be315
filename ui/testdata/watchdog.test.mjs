import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

const { ServerMonitor } = await import(pathToFileURL(`${process.env.ASSETS}/js/watchdog.js`));

/** Returns a monitor in virtual time. A status of 0 is a server that never answers. */
function setUp(t, status) {
  const timers = new Set(),
    page = { status, now: 0, reconnects: 0, changes: 0 };
  globalThis.location = { origin: "https://main.example" };
  Object.defineProperty(globalThis, "navigator", { value: { onLine: true }, configurable: true });
  t.mock.method(Date, "now", () => page.now);
  t.mock.method(globalThis, "clearTimeout", (timer) => timers.delete(timer));
  t.mock.method(globalThis, "setTimeout", (run, delay) => [...timers.add({ run, at: page.now + delay })].at(-1));
  t.mock.method(AbortSignal, "timeout", (delay) => delay);
  t.mock.method(globalThis, "fetch", async (_, { signal }) => (page.status ? page : new Promise((_, fail) => setTimeout(fail, signal))));
  page.monitor = new ServerMonitor({ probeURL: "class", reconnect: () => page.reconnects++, changed: () => page.changes++ });
  page.monitor.heard();
  page.wait = async (seconds) => {
    for (let i = 0; i < seconds; i++) {
      page.now += 1000;
      for (const timer of timers) if (timer.at <= page.now && timers.delete(timer)) timer.run();
      await new Promise(setImmediate);
    }
  };
  return page;
}

for (const status of [0, 502]) {
  test(`an outage with status ${status} shows the spare address until the server is back`, async (t) => {
    const page = setUp(t, status);
    page.monitor.learn({ fallback_address: "https://spare.example" });
    await page.wait(14);
    const links = (unsent) => page.monitor.items("Download", unsent)[0].buttons.map(({ href }) => href);
    assert.deepEqual([links(() => {}), links(false)], [[undefined, "https://spare.example"], ["https://spare.example"]]);
    page.status = 200;
    await page.wait(6);
    assert.deepEqual([page.monitor.items(), page.reconnects], [[], 1]);
  });
}

test("after a new sign-in the socket is replaced, and the notice stays until it works", async (t) => {
  const page = setUp(t, 401);
  const notices = () => page.monitor.items("Download", false).map(({ key }) => key);
  await page.wait(11);
  assert.deepEqual([notices(), page.reconnects], [["signed-out"], 0]);
  page.status = 200;
  await page.wait(10);
  assert.deepEqual([notices(), page.reconnects], [["signed-out"], 1]);
  page.monitor.heard();
  assert.deepEqual(notices(), []);
});

test("an upload that holds up requests is no outage", async (t) => {
  const page = setUp(t, 0);
  for (const gap of [3, 12, 9, 12]) {
    await page.wait(gap);
    page.monitor.heard();
  }
  await page.wait(5);
  assert.deepEqual([page.changes, page.reconnects], [0, 0]);
});

for (const before of [2, 11]) {
  test(`being suspended after ${before} s is no outage, but replaces the socket`, async (t) => {
    const page = setUp(t, 0);
    await page.wait(before);
    page.now += 3600_000;
    await page.wait(8); // Wi-Fi is reconnecting.
    page.status = 200;
    await page.wait(10);
    assert.deepEqual([page.changes, page.reconnects], [0, 1]);
  });
}
