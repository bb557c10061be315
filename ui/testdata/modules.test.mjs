// What the modules decide, without a page. ui_test.go says where they are.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

const load = (name) => import(pathToFileURL(`${process.env.ASSETS}/js/${name}`));
const words = await load("words.js");
const { gpuState, listGpus, needs, sentence, statusOf, titleOf } = await load("status.js");
const { classModes, classState } = await load("class-state.js");
const { machineCost, showSums } = await load("costs.js");
const { facts } = await load("facts.js");
const { qr } = await load("qr.js");

const now = 1_800_000_000_000;
const minute = 60_000;

const person = (more) => ({ name: "user001", title: "Ann Lee", online: 1, visited: now - minute, error: "", failures: 0, failed_at: 0, hand: 0, ...more });
const job = (more) => ({ id: "user001/p", user: "user001", prompt_id: "p", number: 3, title: "Rain", state: "pending", position: 0, reason: "", ...more });
const withGpu = (gpu) => [{ gpus: [{ id: "g", ...gpu }] }];
const workshop = (more = {}, head = {}) => ({
  head: { node: "mello", leader: "mello", voters: 1, readonly: "", paused: false, doing: "free", pauses: [], ...head },
  counts: { waiting: 0 }, people: [person()], queue: [], recent: [], workers: [{ id: "g", name: "GPU 1", state: "idle" }], machines: withGpu({ state: "idle" }), nodes: [], attention: [], more: 0, log: { servers: [] }, ...more,
});

test("an overnight render is called one", () => {
  const view = { templates: [{ name: "ltx", title: "LTX-2" }] };
  assert.equal(titleOf(view, job({ title: "Daily: ltx (2)" })), "Overnight: LTX-2 (2)");
});

test("a sentence's capital letter never changes an address", () => {
  const kept = ["https://r2.example.net/films is empty", "dir:/mnt/backup is full", "kit.env is missing", "comfyume-agent doctor"];
  assert.deepEqual(kept.map(words.upper), kept);
  assert.equal(words.upper("failed. See https://example.net"), "Failed. See https://example.net");
});

test("numbers are short", () => {
  assert.deepEqual([400, 41_000, 240_000, 7_500_000, 300_000_000, -5].map(words.span), ["0 s", "41 s", "4 min", "2 h", "3 days", "0 s"]);
  assert.deepEqual([512, 31_200_000_000, 3_120_000].map(words.bytes), ["512 B", "31 GB", "3.1 MB"]);
  assert.deepEqual([1, 2, 3, 11, 12, 23, 111].map(words.place), ["next", "2nd", "3rd", "11th", "12th", "23rd", "111th"]);
  assert.equal(words.left(-3000), "soon");
  assert.equal(showSums({ EUR: 3_200_000, USD: 1_000_000 }), "3.20 EUR + 1.00 USD");
});

test("a first name is found in either order", () => {
  assert.deepEqual(["Mara Lindqvist", "van Dijk, Jan", "Martin King, Jr."].map(words.first), ["Mara", "Jan", "Martin"]);
});

test("a tile has a colour only if somebody needs the instructor", () => {
  const cases = [
    [{}, {}, "idle", undefined],
    [{ disabled: true, hand: now }, {}, "blocked", undefined],
    [{ hand: now - minute, hand_text: "Where?" }, {}, "hand", "call"],
    [{ error: "Out of memory", failures: 3, failed_at: now - minute }, {}, "stuck", "bad"],
    [{ error: "Out of memory", failures: 1, failed_at: now - minute }, {}, "idle", undefined],
    [{ error: "Out of memory", failures: 1, failed_at: now - 6 * minute }, {}, "stuck", "bad"],
    [{ error: "Out of memory", failures: 1, failed_at: now - 6 * minute }, { queue: [job({ position: 2 })] }, "waits", undefined],
    [{ error: "Out of memory", failures: 9, failed_at: now - 6 * minute }, { queue: [job({ state: "running" })] }, "runs", undefined],
    [{ error: "Out of memory", failures: 3, failed_at: now - 90 * minute, online: 0 }, {}, "away", undefined],
    [{ online: 0, visited: 0 }, {}, "away", undefined],
  ];
  for (const [p, more, kind, tone] of cases) {
    const s = statusOf(workshop(more), person(p), now);
    assert.deepEqual([s.kind, s.tone], [kind, tone], JSON.stringify(p));
    assert.ok(s.line, JSON.stringify(p));
  }
});

test("questions come first, and what a tile shows is not said twice", () => {
  const view = workshop({
    people: [person({ error: "x", failures: 3, failed_at: now }), person({ name: "user002", title: "Bo Li", hand: now })],
    attention: [{ level: "warn", what: "last job failed: x", user: "user001" }, { level: "fail", what: "the disk of mac is full", short: "Disk of mac full", cure: "Make room." }],
  });
  assert.deepEqual(needs(view, now).map((n) => `${n.who} ${n.short}`.trim()), ["Bo has a question", "Ann is stuck", "Disk of mac full"]);
});

test("a need shows the server's summary, or an older server's own words", () => {
  const attention = [{ level: "warn", code: "a", summary: "The disk is full.", what: "disk: 99%" }, { level: "fail", what: "the gateway has no leader" }];
  assert.deepEqual(needs(workshop({ attention }), now).map((n) => n.what), ["The disk is full.", "The gateway has no leader"]);
});

test("a deleted machine's GPU is not named", () => {
  const view = workshop({ workers: [{ id: "a/0", name: "GPU 1" }, { id: "b/0" }, { id: "c/0" }] });
  assert.equal(listGpus(view, ["a/0", "deleted/0", "b/0"]), "GPU 1, b/0");
  assert.equal(listGpus(view, ["deleted/0"]), "");
});

test("money is rounded as on the command line", () => {
  assert.deepEqual([1_004_999, 1_005_000, 999_999].map((micro) => words.money(micro, "EUR")), ["1.00 EUR", "1.01 EUR", "1.00 EUR"]);
});

test("between classes, the bar is quiet and mentions a scheduled night", () => {
  const stopped = { cause: "class-ended", code: "between-classes", short: "class ended", summary: "The class has ended." };
  const state = (dailies) => classState(workshop({ classroom: { dailies } }, { stopped }), now, 0);
  assert.equal(state({}).loud, false);
  assert.equal(state({ waiting: 2 }).line, "The class has ended.");
  assert.match(state({ waiting: 2, until: now + 1 }).line, /2 overnight renders/);
  assert.match(state({ waiting: 0, until: now + 1 }).line, /Overnight renders can still run until/);
  assert.match(state({ waiting: 0, from: now + 1, until: now + 2 }).line, /ended\. The night starts on .* at \d\d:\d\d\.$/);
  assert.match(state({ waiting: 2, until: now + 1, budget: 5, spent: 4 }).line, /2 overnight renders waiting\.$/);
  assert.match(state({ waiting: 0, until: now + 1, budget: 5, spent: 5 }).line, /ended\. The night's budget is spent\.$/);
  assert.match(state({ waiting: 2, until: now + 1, budget: 5, spent: 5 }).line, /2 overnight renders waiting\. The night's budget is spent\.$/);
});

test("the bar says the worst thing", () => {
  const kind = (view, quiet = 0) => classState(view, now, quiet).kind;
  const paused = { paused: true, pauses: [{ scope: "all", actor: "admin", at: now }] };
  const cases = [
    [kind({ head: null }), "loading"],
    [kind(workshop(), 6000), "offline"],
    [kind(workshop({}, { leader: "", readonly: "no leader", lost: ["mello"], node: "mac", ...paused })), "lost"],
    [kind(workshop({}, { leader: "", readonly: "no leader", lost: ["mello"], voters: 3 })), "read-only"],
    [kind(workshop({}, { via: "mello", readonly: "It only runs jobs." })), "guest"],
    [kind(workshop({ workers: [] }, paused)), "paused"],
    [kind(workshop({ people: [] })), "empty"],
    [kind(workshop({ machines: withGpu({ state: "not-responding" }) })), "no-gpu"],
    [kind(workshop({}, { doing: "demo" })), "class"],
    [kind(workshop()), "running"],
  ];
  for (const [got, want] of cases) assert.equal(got, want);
  assert.match(classState(workshop({ workers: [] }, { renting: true }), now, 0).line, /Renting is on/);
  for (const doing of Object.keys(classModes)) assert.ok(classState(workshop({}, { doing }), now, 0).line.length > 10, doing);
});

test("the bar says Stopped whenever no job can start, and not while a GPU is on its way", () => {
  const words = (head, more) => classState(workshop(more, head), now, 0).words;
  const stopped = { cause: "budget-spent", short: "budget spent", what: "the budget has been spent" };
  assert.equal(words({ stopped }), "Stopped: budget spent");
  assert.equal(words({ stopped, doing: "demo" }), "Stopped: budget spent");
  assert.equal(words({ paused: true, pauses: [{ scope: "all", actor: "admin", at: now }] }), "Stopped: queue paused");
  assert.equal(words({ leader: "", readonly: "no leader", voters: 3 }), "Stopped: servers offline");
  assert.equal(words({ leader: "", readonly: "full", stopped: { cause: "disk-full", short: "disk full", what: "full" } }), "Stopped: disk full");
  assert.equal(words({ course: { ended: now, last_day: "2027-01-18" } }), "Stopped: course ended");
  assert.equal(words({}, { workers: [] }), "Stopped: no GPU");
  assert.equal(words({ stopped: { cause: "no-gpu", next_step: true } }, { workers: [] }), "Setting up");
  assert.equal(words({ standby: "starting" }), "GPU starting");
  assert.equal(words({ standby: "on-demand" }, { workers: [] }), "Standing by");
});

test("a rented machine has one name in messages, and keeps its ID where that is needed", async () => {
  const { named, nameMachines, setMachineNames } = await load("names.js");
  const host = "comfyume-gpu-5d726c0a";
  setMachineNames({ [host]: "GPU 3" });
  for (const mention of [host, `The rented machine ${host}`, `GPU ${host}-1/0`, "machine comfyume-replica-5d726c0a-9f2c"])
    assert.equal(named(`${mention} stopped.`), "GPU 3 stopped.");
  for (const text of [`comfyume-agent rent release ${host}`, `GPU 3 (ID ${host})`, "machine comfyume-gpu-00000000"]) assert.equal(named(text), text);
  const problem = { summary: host, advice: "Check the Verda console.", subject: { name: host }, what: host };
  assert.deepEqual(nameMachines([{ ...problem }]), [{ ...problem, summary: `GPU 3 (ID ${host})` }]);
  assert.equal(named(`${host}-os`), "GPU 3's disk");
  setMachineNames();
});

test("a GPU without a job shows the server's state, even an unknown one", () => {
  const shown = (gpu) => gpuState(workshop({ machines: withGpu(gpu) }), { id: "g", state: "idle" });
  assert.deepEqual(shown({ state: "paused", label: "Paused", detail: "budget spent" }), { tone: "hold", words: "Paused: budget spent" });
  assert.deepEqual(shown({ state: "new", label: "New" }), { tone: "none", words: "New" });
});

test("the facts say what is so when nothing is known", () => {
  for (const f of facts(workshop({ backups: [] }), now)) assert.ok(f.words && f.line && !/undefined|NaN/.test(f.words + f.line), JSON.stringify(f));
});

test("a QR code has its corners, and refuses what does not fit", () => {
  const cells = qr("https://comfy.ahelme.net/s/abc");
  assert.equal(cells.length, 25);
  const corner = cells.slice(0, 7).map((row) => row.slice(0, 7).map(Number).join("")).join(" ");
  assert.equal(corner, "1111111 1000001 1011101 1011101 1011101 1000001 1111111");
  assert.throws(() => qr("x".repeat(107)));
});

test("people who share a name are told apart", () => {
  const stuck = (name, title) => person({ name, title, error: "x", failures: 3, failed_at: now });
  const people = [stuck("u1", "Jack Hart"), stuck("u2", "Jack Wu"), stuck("u3", "Bo Li"), stuck("u4", "Bo Li"), stuck("u5", "Ann Lee")];
  const view = workshop({ people, queue: [job({ user: "u2" })] });
  assert.deepEqual(needs(view, now).map((n) => n.who), ["Jack Hart", "Jack Wu", "Bo Li (u3)", "Bo Li (u4)", "Ann"]);
  assert.equal(gpuState(view, { job: { user: "u2", prompt_id: "p" } }).words, "Jack Wu: Rain");
});

test("a tile gives the reason of a job that cannot start", () => {
  const line = (...queue) => statusOf(workshop({ queue }), person(), now).line;
  const blocked = job({ position: 1, reason: "waiting for the model flux.safetensors" });
  assert.equal(line(blocked), "Waiting for the model flux.safetensors");
  assert.equal(line(job({ position: 1, blocked: true, expected_start: now, reason: "lab has 40% of flux.safetensors" })), "Lab has 40% of flux.safetensors");
  assert.equal(line(job({ position: 1, expected_start: now, reason: "next" })), `Starts next, at ${words.clock(now)}`);
  assert.equal(line(blocked, job({ position: 2, expected_start: now, reason: "one job ahead" })), `Starts ${words.clock(now)}, 2nd in line`);
});

test("messages name GPUs as the page does, except in paths and commands", () => {
  const view = workshop({ nodes: [{ name: "mello" }], workers: [{ id: "mello/0", name: "GPU 1" }, { id: "lab/0", name: "lab/0" }] });
  for (const [text, want] of [
    ["ComfyUI on GPU mello/0 keeps crashing", "ComfyUI on GPU 1 keeps crashing"],
    ["paused worker/mello/0: lunch", "Paused GPU 1: lunch"],
    ["next on mello/0.", "Next on GPU 1."],
    ["GPU lab/0 and GPU mello/01 are idle", "GPU lab/0 and GPU mello/01 are idle"],
    ["cannot read /srv/mello/0 or mello/0.log", "Cannot read /srv/mello/0 or mello/0.log"],
    ["see comfyume-agent worker log mello/0", "See comfyume-agent worker log mello/0"],
    ["comfyume-agent queue resume", "comfyume-agent queue resume"],
    ["mello: the disk is full", "mello: the disk is full"],
    ["", ""],
  ]) assert.equal(sentence(view, text), want);
});

test("a tile does not report an earlier success after a job has failed", () => {
  const view = workshop({ recent: [job({ state: "done", ended: now - 2000 })] });
  assert.equal(statusOf(view, person(), now).line, "Finished just now");
  assert.equal(statusOf(view, person({ error: "x", failures: 1, failed_at: now - 1000 }), now).line, "Job failed just now");
});

test("costs are shown in the admin's currency", () => {
  const display = { from: "EUR", currency: "AUD", rate: 1_650_000 };
  assert.equal(showSums({ EUR: 2_000_000 }, display), "3.30 AUD");
  assert.equal(showSums({ EUR: 2_000_000, USD: 1_000_000 }, display), "1.00 USD + 3.30 AUD");
  assert.equal(showSums({ USD: 1_000_000 }, display), "1.00 USD");
  assert.equal(showSums({ EUR: 2_000_000 }, { from: "", currency: "", rate: 0 }), "2.00 EUR");
});

test("a restarted machine's cost agrees with the total", () => {
  const node = { name: "mello", state: "alive", price: 700_000, spent: 240_000, currency: "EUR" };
  const costs = { spent: { EUR: 180_000 }, hour: { EUR: 700_000 }, machines: [{ name: "mello", cost: { EUR: 180_000 } }] };
  assert.equal(machineCost(node, costs), showSums(costs.spent));
});

test("only what needs action has a colour", () => {
  const attention = [{ level: "warn", what: "a" }, { level: "warn", what: "b", informational: true }, { level: "fail", what: "c", next_step: true }];
  assert.deepEqual(needs(workshop({ attention }), now).map((n) => n.tone), ["hold", "none", "none"]);
  const view = workshop({ backups: [{ made: now, proven: now }], log: { servers: [{ node: "mello" }] } });
  view.head.address = "https://class.example";
  assert.deepEqual(facts(view, now).filter((f) => f.tone), []);
  assert.deepEqual(facts({ ...view, backups: [] }, now).filter((f) => f.tone).map((f) => f.name), ["Last backup"]);
});

test("the bar counts a held job once", () => {
  const view = workshop({ counts: { waiting: 2 }, queue: [{ state: "held" }, { state: "held" }] });
  assert.equal(classState(view, now, 0).line, "2 jobs waiting.");
});

test("the bar names every GPU machine that isn't responding", () => {
  const stopped = { cause: "gpus-offline", code: "gpu-machine-offline", summary: "The GPU machine a isn't responding." };
  const line = (...machines) => classState({ head: { leader: "s", pauses: [], stopped }, counts: {}, queue: [], machines }, 0, 0).line;
  const silent = (name, gpus = [{}]) => ({ name, gpus, state: "not-responding" });
  assert.equal(line(silent("a"), silent("server", [])), stopped.summary);
  assert.equal(line(silent("a"), silent("b")), "The GPU machines a and b aren't responding.");
});
