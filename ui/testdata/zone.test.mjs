// Times in the workshop's zone, read by a browser in New York. ui_test.go says where the modules are.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

process.env.TZ = "America/New_York";
const load = (name) => import(pathToFileURL(`${process.env.ASSETS}/js/${name}`));
const zone = await load("zone.js");
const { classState } = await load("class-state.js");
const at = Date.parse;
const minute = 60_000;

test("times are the browser's until the workshop has a zone", () => {
  const ms = at("2026-12-25T15:42:00Z");
  const shown = () => [zone.clock(ms), zone.day(ms), zone.isoDate(ms), zone.zoneNote(ms), zone.clockWithZone(ms)];
  zone.setZone();
  assert.deepEqual(shown(), ["10:42", "25 December", "2026-12-25", "", "10:42"]);
  zone.setZone("Australia/Sydney");
  assert.deepEqual(shown(), ["02:42", "26 December", "2026-12-26", "Sydney time", "02:42 Sydney time"]);
  assert.equal(zone.textWithZone("The class ends at 22:42."), "The class ends at 22:42. Times are in Sydney time.");
  assert.equal(zone.textWithZone("The queue is paused."), "The queue is paused.");
  assert.equal(zone.daysBetween(at("2026-12-25T12:59:00Z"), at("2026-12-25T13:00:00Z")), 1);
  zone.setZone("America/Toronto"); // the same clock needs no note
  assert.equal(zone.clockWithZone(ms), "10:42");
  zone.setZone("Mars/Olympus"); // unknown to this browser
  assert.equal(zone.clockWithZone(ms), "10:42 New York time");
});

test("a calendar date is the same in every zone", () => {
  zone.setZone("Australia/Sydney");
  assert.equal(zone.dayOfDate("2027-01-18"), "18 January");
});

test("the bar shows the waits of the jobs that are waiting", () => {
  zone.setZone("Australia/Sydney");
  const now = at("2026-12-25T22:38:10+11:00");
  const job = (waited, left) => ({ state: "pending", position: 1, created: now - waited * minute, expected_start: now + left * minute });
  const line = (...jobs) =>
    classState(
      {
        head: { leader: "mello", doing: "free", mode: "fair", pauses: [], next_start: now },
        counts: { waiting: jobs.length },
        queue: jobs,
        people: [{}],
        workers: [{ id: "g" }],
        machines: [{ gpus: [{ id: "g", state: "rendering" }] }],
      },
      now,
      0,
    ).line;
  assert.equal(line(job(0, 12), job(2, 0), job(1, 2)), "3 jobs waiting. Typical wait: 3\u00a0min. Longest: 12\u00a0min.");
  assert.equal(line(job(0, 0.5)), "1 job waiting. Typical wait: under 1\u00a0min.");
  assert.equal(line({ state: "pending", position: 1 }), "1 job waiting.");
  assert.equal(line(), "The queue is empty.");
});
