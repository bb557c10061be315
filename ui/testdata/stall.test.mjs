import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

const { resumeIfStalled } = await import(pathToFileURL(`${process.env.DESK}/js/player/stall.js`));

test("only a stalled blob is sought, to where it is", async () => {
  const sought = [];
  const cases = {
    stalled: {},
    paused: { paused: true },
    seeking: { seeking: true },
    resumed: { readyState: 4 },
    streamed: { src: "https://workshop.test/view" },
  };
  for (const [name, state] of Object.entries(cases)) {
    resumeIfStalled({
      HAVE_CURRENT_DATA: 2,
      readyState: 2,
      src: "blob:clip",
      ...state,
      get currentTime() {
        return 1.5;
      },
      set currentTime(time) {
        sought.push([name, time]);
      },
    });
  }
  await new Promise((done) => setTimeout(done, 300)); // Timers fire in the order of their deadlines.
  assert.deepEqual(sought, [["stalled", 1.5]]);
});
