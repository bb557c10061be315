// What the facts mean: how somebody is doing, who needs the instructor, what a GPU does.
// Only this file decides; the views show what it says.
import { conditionTone, summary } from "./parts/condition.js";
import { clock, count, first, place, since, span, upper } from "./words.js";

const idleAfterError = 5 * 60_000;
const longAgo = 30 * 60_000; // whoever has left since is not waiting for help

export const pauseOf = (view, scope) => view.head.pauses.find((p) => p.scope === scope);
export const personOf = (view, name) => view.people.find((p) => p.name === name) ?? { name, title: name };
export const jobsOf = (view, name) => view.queue.filter((j) => j.user === name);

/**
 * The people on the wall. The instructor's own workspace is not one of them.
 * @param {{ people: object[] }} view
 * @returns {object[]}
 */
export const participants = (view) => view.people.filter((p) => !p.instructor);

/** @type {(view: { people: object[] }, username: string) => string} The display name, with the username if someone else has the same one. */
export function fullName(view, username) {
  const { title } = personOf(view, username);
  return view.people.some((p) => p.name !== username && p.title === title) ? `${title} (${username})` : title;
}

/**
 * The shortest name that identifies a person: the first name, the full name, or that with the username.
 * @param {{ people: object[] }} view
 * @param {string} username
 * @returns {string}
 */
export function shortName(view, username) {
  const { title } = personOf(view, username);
  const namesakes = view.people.filter((p) => p.name !== username && first(p.title).toLowerCase() === first(title).toLowerCase());
  return namesakes.length ? fullName(view, username) : first(title);
}

export const waits = (j) => j.position > 0;
export const runs = (j) => ["running", "storing", "cancelling"].includes(j.state);
export const held = (j) => j.state === "held";

/**
 * Whether a queued job needs more than its turn, such as a model that is missing or still downloading.
 * @param {{ position: number, blocked?: boolean, expected_start?: number, reason?: string }} j
 * @returns {boolean}
 */
export const cannotStart = (j) => waits(j) && Boolean(j.reason) && Boolean(j.blocked || !j.expected_start);

/**
 * Replaces worker IDs such as mello/0 with names such as "GPU 1". A command, which needs the ID, is left alone.
 * @param {{ workers: { id: string, name?: string }[] }} view
 * @param {string} text
 * @returns {string}
 */
export function withGpuNames(view, text) {
  return text.replace(/comfyume-agent .*|(?<![\w./-])(?:(?:GPU|worker)[ /])?([\w.-]+\/\d+)(?![\w/-]|\.\w)/gs, (match, id) => {
    const name = view.workers.find((w) => w.id === id)?.name;
    return name && name !== id ? name : match;
  });
}

/**
 * Formats a reason or problem from the server for display. A machine name at the start keeps its case.
 * @param {{ workers: { id: string, name?: string }[], nodes: { name: string }[] }} view
 * @param {string} text
 * @returns {string}
 */
export function sentence(view, text) {
  const named = withGpuNames(view, text);
  return view.nodes.some((n) => n.name === named.split(/[ :']/, 1)[0]) ? named : upper(named);
}

/**
 * Replaces a template's file name with its title, also in names such as "Rehearsal: NAME" and "NAME (2)".
 * @type {(view: any, name: string) => string}
 */
export function workflowTitle(view, name) {
  const [, before = "", stem, after = ""] = /^(Rehearsal(?: draft| in full)?: |Daily: )?(.*?)( \(\d+\))?$/s.exec(name);
  return `${before.replace("Daily", "Overnight")}${view.templates?.find((t) => t.name === stem)?.title || stem}${after}`;
}

/** titleOf is what a job is called: workflows need not have a name. */
export const titleOf = (view, j) => (j.title ? workflowTitle(view, j.title) : `Workflow ${j.number}`);

/** @type {(view: any, key: string) => API.ChecklistStep | undefined} */
export const stepOf = (view, key) => view.checklist.find((step) => step.key === key);

/**
 * Reports whether any participant has signed in or run a job.
 * @type {(view: any) => boolean}
 */
export const classHasBegun = (view) => participants(view).some((p) => p.visited || p.online || [...view.queue, ...view.recent].some((j) => j.user === p.name));

// tone gives the whole tile a colour: only where the instructor is needed.
const kinds = {
  hand: { tone: "call", flag: "Hand raised", icon: "hand" },
  stuck: { tone: "bad", flag: "Stuck", icon: "alert" },
  paused: { flag: "Paused", icon: "pause" },
  blocked: { flag: "Blocked", icon: "block", away: true },
  away: { flag: "Offline", away: true },
};

/** isStuck says of somebody whose last job failed that they need help: it failed again and again, or they have stopped trying. */
function isStuck(p, now, works) {
  const idle = now - p.failed_at;
  if (!p.error || (!p.online && idle > longAgo)) return false;
  return p.failures >= 3 || (!works && p.online > 0 && idle > idleAfterError);
}

/**
 * statusOf is how somebody is doing: a kind with its looks, one line,
 * and the job that runs. The first rule that fits wins, what needs the instructor comes first.
 */
export function statusOf(view, p, now) {
  const jobs = jobsOf(view, p.name);
  const run = jobs.find(runs);
  const next = jobs.find((j) => waits(j) && !cannotStart(j)) ?? jobs.find(waits);
  const last = view.recent.find((j) => j.user === p.name && j.state === "done");
  const is = (kind, line) => ({ kind, line, runs: run, ...kinds[kind] });

  if (p.disabled) return is("blocked", "Can't sign in");
  if (p.hand) return is("hand", p.hand_text || "Has a question");
  if (!run && isStuck(p, now, next)) {
    return is("stuck", p.failures > 1 ? `${p.failures} × ${p.error}` : `${p.error}, idle for ${span(now - p.failed_at)}`);
  }
  if (pauseOf(view, `user/${p.name}`)) return is("paused", `${upper(count(jobs.length, "job"))} on hold`);
  if (run) return is("runs", titleOf(view, run));
  if (next) {
    const time = next.expected_start && !view.head.paused ? clock(next.expected_start) : "";
    const position = `${place(next.position)} in line`;
    const turn = next.position === 1 ? `Starts next${time && `, at ${time}`}` : `${time && `Starts ${time}, `}${position}`;
    const line = cannotStart(next) && !view.head.paused && workingGpus(view).length ? sentence(view, next.reason) : turn;
    return is(p.online ? "waits" : "away", line);
  }
  if (jobs.some(held)) return is("waits", "A job is on hold");
  if (!p.visited && !last) return { ...is("away", "Hasn't signed in yet"), flag: "" };
  if (!p.online) return is("away", last ? `Last result ${since(now - last.ended)}` : "No recent activity");
  if (p.error) return is("idle", `Job failed ${since(now - p.failed_at)}`);
  return is("idle", last ? `Finished ${since(now - last.ended)}` : "Editing");
}

/**
 * needs is everything that wants the instructor: questions first, then who is stuck, then machines. who
 * and short stand in the folded line, what and condition in the long list.
 */
export function needs(view, now) {
  const problems = view.verdict?.words ? view.problems : view.attention; // Assistants get only what needs attention now.
  const person = (p) => {
    const { tone, icon, line } = statusOf(view, p, now);
    const condition = p.hand ? { advice: `Hand raised for ${span(Math.max(60_000, now - p.hand))}.` } : { advice: p.advice, cure: p.cure };
    const short = p.hand ? "has a question" : "is stuck";
    return { key: p.name, user: p.name, tone, icon, who: shortName(view, p.name), short, what: `${p.title}: ${line}`, condition };
  };
  const problem = (a) => ({ key: problemKey(a), tone: conditionTone(a), icon: "alert", who: a.short || summary(a), short: "", what: summary(a), condition: a });
  const people = view.people.map(person).filter((n) => n.tone);
  const asks = (n) => n.tone === "call";
  const rest = problems.filter((a) => !a.user); // A person's own problem is shown on their tile.
  return [...people.filter(asks), ...people.filter((n) => !asks(n)), ...rest.map(problem)];
}

/**
 * Lists GPUs by name, without those of deleted machines.
 * @type {(view: any, ids: string[]) => string}
 */
export function listGpus(view, ids) {
  const present = view.workers.filter((/** @type {any} */ w) => ids.includes(w.id));
  return present.map((/** @type {any} */ w) => w.name || w.id).join(", ");
}

/** priceOf is what a GPU's machine costs an hour, null if nobody said. */
export const priceOf = (view, w) => {
  const n = view.nodes.find((one) => one.name === w.node);
  return n?.price ? { hour: n.price, currency: n.currency } : null;
};

const stateTones = { online: "go", rendering: "go", paused: "hold", "not-working": "bad", "not-responding": "bad" };

/** @type {(activity: { state?: string }) => string} The colour of a machine's or a GPU's state. */
export const toneOf = ({ state }) => stateTones[state] ?? "none";

/** @type {(view: any, w: { id: string }) => API.MachineGPU | undefined} The server's state of a GPU. */
export const activityOf = (view, w) => view.machines.flatMap((m) => m.gpus ?? []).find((gpu) => gpu.id === w.id);

/** @type {(view: any) => API.Worker[]} Returns the GPUs that work, or will in a moment. */
export const workingGpus = (view) => view.workers.filter((w) => ["idle", "rendering", "paused", "starting", "setting-up"].includes(activityOf(view, w)?.state));

/** gpuState is a GPU in words: its job and when that ends, or else its state. */
export function gpuState(view, w) {
  const job = w.job && view.queue.find((j) => j.user === w.job.user && j.prompt_id === w.job.prompt_id);
  if (job) {
    const words = `${shortName(view, job.user)}: ${titleOf(view, job)}`;
    return { tone: "go", words, job: job.id, until: job.expected_end };
  }
  const gpu = activityOf(view, w);
  return { tone: toneOf(gpu), words: gpu.detail ? `${gpu.label}: ${gpu.detail}` : gpu.label };
}

/** short is a model's file by its last name, without the ending. */
export const short = (model) => model.split("/").pop().replace(/\.(safetensors|ckpt|gguf|sft)$/, "");

/** @type {(problem: {code?: string, subject?: object, what: string}) => string} Identifies a problem's row. */
export const problemKey = ({ code, subject, what }) => (code ? `${code} ${JSON.stringify(subject)}` : what);

/** @type {(p: API.Person) => boolean} Whether an account belongs to a member of the class, like Person.IsNamedParticipant. */
export const isNamedParticipant = (p) => !p.instructor && (p.enrolled || p.title !== p.name || !/\d{3}$/.test(p.name));
