// Posters and proxies that arrive after their job has ended.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

const { PosterWait } = await import(pathToFileURL(`${process.env.DESK}/js/player/posters.js`));

const now = 1_800_000_000_000,
  hour = 3_600_000;
const take = (filename, more) => ({ id: filename, kind: "film", at: now, file: { filename }, ...more });

test("only recent takes that need a poster are checked", () => {
  const settled = [
    take("a.mp4", { poster: true }),
    take("b.png", { kind: "picture" }),
    take("c.wav", { kind: "sound" }),
    take("d.mp4", { at: now - hour }),
  ];
  assert.equal(new PosterWait().next(settled, now), null);
  for (const waiting of [take("e.mov"), take("f.exr", { kind: "picture" })]) {
    assert.deepEqual(new PosterWait().next(settled.toSpliced(1, 0, waiting), now), { delay: 1000, newest: 2 });
  }
});

test("checks stop if a poster never arrives, and resume for a new take even if the clock is wrong", () => {
  const wait = new PosterWait(),
    takes = [take("a.mp4")];
  let at = now,
    checks = 0;
  for (let next; checks < 100 && (next = wait.next(takes, at)); checks++) at += next.delay;
  assert.ok(checks <= 20 && at - now >= 120_000, `${checks} checks in ${at - now} ms`);
  assert.deepEqual(wait.next([take("b.mp4"), ...takes], now + hour), { delay: 1000, newest: 1 });
});
