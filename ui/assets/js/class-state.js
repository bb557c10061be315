// What holds for everybody, for the bar on every page.
import { summary } from "./parts/condition.js";
import { participants, pauseOf, runs, waits, workingGpus } from "./status.js";
import { clock, count, day, list, since, span, upper } from "./words.js";
import { calendarDay } from "./zone.js";

/** classModes are the ways to run a class; the words are the same wherever they are shown. */
export const classModes = {
  free: { words: "Normal", also: "free run", hint: "Everyone's jobs run in queue order.", icon: "play" },
  demo: { words: "Demo", hint: "Your jobs start first, then everyone else's.", icon: "bolt" },
  "hands-off": { words: "Instructor only", also: "hands off hands-off", hint: "Only your jobs start. Other jobs stay in the queue.", icon: "hand" },
  sprint: { words: "Job limit", also: "sprint", hint: "Each participant can run a set number of jobs.", icon: "gauge" },
  "wind-down": { words: "Wind down", hint: "Only jobs that can finish before class ends will start.", icon: "clock" },
};

// Quiet while all is well; loud fills the bar with its colour.
const looks = {
  loading: { tone: "none" },
  guest: { tone: "none", icon: "eye" },
  empty: { tone: "none" },
  setup: { tone: "none" },
  ended: { tone: "none", icon: "clock" },
  billing: { tone: "hold", loud: true, icon: "alert" },
  running: { tone: "go", icon: "play" },
  class: { tone: "call", loud: true },
  paused: { tone: "hold", loud: true, icon: "pause" },
  stopped: { tone: "bad", loud: true, icon: "alert" },
  standby: { tone: "none", icon: "clock" },
  "no-gpu": { tone: "hold", loud: true, icon: "alert" },
  "read-only": { tone: "bad", loud: true, icon: "alert" },
  lost: { tone: "bad", loud: true, icon: "alert" },
  offline: { tone: "bad", loud: true, icon: "alert" },
};

/** The causes of a stop that someone chose or planned. They aren't shown as faults. */
const deliberate = ["gpus-paused", "class-ended", "people-held"];

/**
 * classState is the state with its looks, a word or two and one line. Worst first: one bar shows one thing.
 * now is the node's time, quiet how long it has said nothing.
 */
export function classState(view, now, quiet) {
  const h = view.head;
  const is = (kind, words, line) => ({ kind, words, line, ...looks[kind] });
  if (!h) return is("loading", "Loading", "Connecting to the server…");
  const waiting = view.counts.waiting ?? 0; // It includes held jobs.
  const kept = upper(`${count(waiting, "job")} waiting`);

  if (quiet) return is("offline", "No connection", `Last updated ${span(quiet)} ago. Reconnecting…`);
  if (h.via && h.leader) return is("guest", "View only", h.readonly);
  const stop = h.stopped;
  const stopped = () => {
    const running = view.queue.filter(runs).length;
    const line = `${stopSummary(stop, view.machines).replace(/[.!]$/, "")}.${waiting ? ` ${kept}.` : ""}${running ? ` ${upper(count(running, "job"))} still running.` : ""}`;
    return { ...is("stopped", `Stopped: ${stop.short}`, line), ...(deliberate.includes(stop.cause) && { tone: "hold", icon: "pause" }) };
  };
  if (["disk-full", "disk-failing", "no-gateway", "no-storage", "superseded"].includes(stop?.cause)) return stopped();
  const sinceWhen = h.alone ? ` since ${clock(h.alone)}` : "";
  if (h.readonly && h.lost?.length && h.voters === h.lost.length) {
    return is("lost", `Stopped: ${list(h.lost)} ${h.lost.length === 1 ? "is" : "are"} offline`, `No response${sinceWhen}. You're viewing a read-only copy on ${h.node}.`);
  }
  if (h.readonly) return is("read-only", h.leader ? "Read-only" : "Stopped: servers offline", h.leader ? "This server can't save changes at the moment." : `Too few servers ${h.alone ? "have responded" : "are responding"}${sinceWhen}. Running jobs will continue.`);
  if (h.course?.ended) {
    const archiving = h.course.problem ? "It can't be archived yet, so participants can still download their work." : "Verifying a backup before archiving the course…";
    const line = h.course.due ? archiving : `Participants can download their work until ${calendarDay(h.course.last_day)}.`;
    const bill = view.attention.find((a) => a.cause === "course-billing");
    return is(bill ? "billing" : "ended", "Stopped: course ended", bill ? `${bill.short}. ${line}` : line);
  }
  const pause = pauseOf(view, "all");
  if (pause) {
    return { ...is("paused", "Stopped: queue paused", `Paused by ${pause.actor} ${since(now - pause.at)}. ${kept}. No work is lost.`), why: pause.why };
  }
  if (stop?.code === "between-classes") return betweenClasses(stopped(), view.classroom?.dailies, now);
  if (stop?.cause === "people-held") return { ...stopped(), kind: "running", loud: false, words: upper(stop.short) }; // Everyone else's jobs still start.
  if (stop && stop.cause !== "no-gpu") return stopped();
  if (stop?.next_step) return is("setup", "Setting up", `${summary(stop)} ${stop.advice}`);
  if (!participants(view).length) return is("empty", "Almost ready", "Add participants to get started.");
  if (h.standby === "starting") return is("standby", "GPU starting", `${waiting ? `${kept}. ` : ""}Jobs will start as soon as it's ready.`);
  const noGpu = !h.paid_class && !workingGpus(view).length;
  if (h.standby || (!stop && noGpu && h.renting)) {
    const plan = h.renting ? "Renting is on, so a GPU will be rented" : "A GPU will be started";
    return is("standby", "Standing by", waiting ? `${kept}. ${plan} for the first one that can run.` : `${plan} when a job is queued.`);
  }
  if (stop || noGpu) return is("no-gpu", "Stopped: no GPU", `Participants can edit workflows. ${waiting ? kept : "New jobs will wait"} for a GPU.`);
  if (h.doing && h.doing !== "free") {
    const { words, hint, icon } = classModes[h.doing] ?? { words: upper(h.doing), hint: "", icon: "play" };
    const until = h.until ? ` until ${clock(h.until)}` : "";
    const rule = h.until ? `Only jobs that can finish by ${clock(h.until)} will start.` : hint;
    return { ...is("class", `${words}${until}`, `${rule} ${kept}.${waitTimes(view.queue, now)}`), icon };
  }
  if (waiting) return is("running", "Running", `${kept}.${waitTimes(view.queue, now)}`);
  return is("running", "Running", view.queue.length ? "No jobs waiting." : "The queue is empty.");
}

/**
 * The time between classes is planned, so the bar is quiet and doesn't urge renting a GPU.
 * @template {{line: string}} State
 * @param {State} state
 * @param {{waiting?: number, from?: number, until?: number, budget?: number, spent?: number} | undefined} night
 * @param {number} now
 */
function betweenClasses(state, night, now) {
  let renders = "";
  const isSpent = night?.budget > 0 && night.spent >= night.budget;
  if (night?.until > now) {
    if (night.waiting) renders = ` ${upper(count(night.waiting, "overnight render"))} waiting.`;
    if (isSpent) renders += " The night's budget is spent.";
    else if (night.from > now) renders += ` The night starts on ${day(night.from)} at ${clock(night.from)}.`;
    else if (!night.waiting) renders = ` Overnight renders can still run until ${clock(night.until)}.`;
  }
  return { ...state, line: state.line + renders, tone: "none", icon: "clock", loud: false, isPlanned: true };
}

/**
 * Sums up the waiting jobs' whole waits, from being queued to their expected start.
 * @param {API.Job[]} queue
 * @param {number} now
 * @returns {string} A sentence with a leading space, or "" if no job has an estimate.
 */
function waitTimes(queue, now) {
  const times = queue.filter((j) => waits(j) && j.expected_start).map((j) => Math.max(now, j.expected_start) - j.created).sort((a, b) => a - b);
  if (!times.length) return "";
  const [typical, longest] = [times[Math.floor((times.length - 1) / 2)], times.at(-1)]
    .map((ms) => (ms < 60_000 ? "under 1 min" : span(Math.round(ms / 60_000) * 60_000)))
    .map((text) => text.replace(/(\d) /g, "$1\u00a0")); // Keeps each number on the same line as its unit.
  return ` Typical wait: ${typical}.${longest === typical ? "" : ` Longest: ${longest}.`}`;
}

/**
 * Says why jobs have stopped. The stop itself names one machine, even if several aren't responding.
 * @param {API.Stop} stop
 * @param {API.Machine[]} [machines]
 * @returns {string}
 */
function stopSummary(stop, machines) {
  const names = (machines ?? []).filter((m) => m.gpus?.length && m.state === "not-responding").map((m) => m.name);
  return stop.code === "gpu-machine-offline" && names.length > 1 ? `The GPU machines ${list(names)} aren't responding.` : summary(stop);
}
