import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

let socket;
Object.assign(globalThis, {
  addEventListener() {},
  location: new URL("https://workshop.test/ann/workshop/film"),
  WebSocket: class {
    static OPEN = 1;
    constructor() {
      socket = this;
    }
  },
});
const { getLatest, onWorkChange } = await import(pathToFileURL(`${process.env.DESK}/js/parts/changes.js`));

test("patches apply to the last response, whatever the page did with it", async () => {
  const items = [{ value: [0] }, { copy: [1, 3] }];
  for (const [version, response, want] of [
    ["", { version: "a", patch: { value: { takes: [1, 2, 3], limit: 5 } } }, { takes: [1, 2, 3], limit: 5 }],
    ["a", { version: "b", patch: { fields: { takes: { items } }, removed: ["limit"] } }, { takes: [[0], 2, 3] }],
    ["b", { takes: ["from an older gateway"] }, { takes: ["from an older gateway"] }],
    ["b", { version: "b", patch: {} }, { takes: [[0], 2, 3] }],
    ["b", { version: "c", patch: { value: { takes: ["after a restart"] } } }, { takes: ["after a restart"] }],
  ]) {
    globalThis.fetch = async (url) => Response.json(url === `takes?delta=${version}` ? response : { url });
    const got = await getLatest("takes");
    assert.deepEqual(got, want);
    got.takes.length = 0;
  }
});

test("no change is lost to a slow read, a failed read or a reconnection", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const reads = [];
  onWorkChange(["takes", "films"], (topics) => new Promise((resolve, reject) => reads.push({ topics, resolve, reject })));
  const send = (type, ...topics) => socket.onmessage({ data: JSON.stringify({ type, data: { topics } }) });
  const expect = async (want) => {
    for (let i = 0; i < 4; i++) await new Promise(setImmediate).then(() => t.mock.timers.tick(10_000));
    assert.equal(reads.map(({ topics }) => topics).join(" "), want);
  };
  send("workshop_changes", "takes", "uploads");
  await expect("takes");
  send("workshop_changes", "films");
  await expect("takes");
  reads.pop().resolve();
  await expect("films");
  reads.pop().reject(new Error("offline"));
  await expect("films");
  reads.pop().resolve();
  send("status");
  await expect("");
  socket.onclose();
  await expect("");
  send("status");
  await expect("takes,films");
});
