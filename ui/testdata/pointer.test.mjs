// Updates wait while a click is in progress.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { pathToFileURL } from "node:url";

const page = new EventTarget();
globalThis.addEventListener = page.addEventListener.bind(page);
const { pointerReleased } = await import(pathToFileURL(`${process.env.ASSETS}/js/pointer.js`));

for (const [name, events, wait] of [
  ["a release", ["pointerup"], 0],
  ["a drag or a scroll", ["pointercancel"], 0],
  ["a second finger", ["pointerdown", "pointerup"], 0],
  ["a second without a release", [], 1000],
  ["a second press that follows at once", ["pointerup", "pointerdown"], 1000],
]) {
  test(`updates resume in order after ${name}`, async (t) => {
    const timers = new Set(),
      applied = [];
    t.mock.method(globalThis, "clearTimeout", (timer) => timers.delete(timer));
    t.mock.method(globalThis, "setTimeout", (run, delay) => {
      const timer = { run, delay };
      timers.add(timer);
      return timer;
    });

    await pointerReleased();
    page.dispatchEvent(new Event("pointerdown"));
    pointerReleased().then(() => applied.push(1));
    for (const type of events) page.dispatchEvent(new Event(type));
    pointerReleased().then(() => applied.push(2));
    await settle();
    assert.deepEqual(applied, []);
    assert.deepEqual(
      [...timers].map((timer) => timer.delay),
      [wait],
    );

    for (const timer of timers) timer.run();
    await settle();
    assert.deepEqual(applied, [1, 2]);
  });
}

test("a lost connection is reported after the click and after earlier messages", async () => {
  const applied = [],
    sockets = [];
  globalThis.location = { href: "http://localhost/ann/workshop/desk" };
  globalThis.WebSocket = class {
    constructor() {
      sockets.push(this);
    }

    send() {}
  };
  const { listen } = await import(pathToFileURL(`${process.env.DESK}/js/parts/gate.js`));
  listen(
    (type) => applied.push(type),
    (open) => applied.push(open),
  );

  page.dispatchEvent(new Event("pointerdown"));
  sockets[0].onopen();
  sockets[0].onmessage({ data: '{"type": "status"}' });
  sockets[0].onclose();
  assert.deepEqual(applied, []);

  page.dispatchEvent(new Event("pointerup"));
  await pointerReleased();
  assert.deepEqual(applied, [true, "status", false]);
});
