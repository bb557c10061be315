// The queue: who is next, when, and why somebody waits. One menu a row; marked rows get a bar of their own.
import { el, keep, parts } from "../dom.js";
import { icon } from "../icons.js";
import { named } from "../names.js";
import { guidance } from "../parts/condition.js";
import { button } from "../parts/button.js";
import { menu } from "../parts/menu.js";
import { pill } from "../parts/pill.js";
import { jobProgress } from "../parts/progress.js";
import { table } from "../parts/table.js";
import { until, withCountdown } from "../parts/until.js";
import { followPlan } from "../plan.js";
import { fullName, held, runs, sentence, titleOf, waits } from "../status.js";
import { now, view } from "../store.js";
import { assistant } from "../tab.js";
import { dailiesWords, planDailies, stopDailies } from "../verbs/dailies.js";
import { act, can } from "../verbs/do.js";
import { again, cancel, move, startNow, step, toFront } from "../verbs/jobs.js";
import { clock, count, span, upper } from "../words.js";
import { dragRows } from "./drag.js";
import { extraGPU } from "./extra-gpu.js";
import { openPerson } from "./person.js";
import { followRenders, rendersCard } from "./renders.js";

export const title = "Queue";

const marked = new Set();
let filter = "open";
let typed = "";

const filters = {
  open: ["In the queue", () => view.queue],
  held: ["On hold", () => view.queue.filter(held)],
  failed: ["Failed", () => view.recent.filter((j) => j.state === "failed")],
  ended: ["Finished", () => view.recent],
};

const orders = {
  fair: ["Fair share", "The person who has used the least GPU time usually goes next."],
  fifo: ["First come, first served", "Jobs run in the order they were queued. A large batch can hold up everyone else."],
  "round-robin": ["Round robin", "The person who has run the fewest jobs in the last hour goes next."],
  priority: ["Priority", "Your jobs go first. Other jobs run in order of priority: high, normal, then low."],
};

/** @type {string[]} The IDs of the listed jobs that can be selected. */
let selectable = [];
let isClearing = false; // Select all was used on the whole queue

const selectAll = el("input", { type: "checkbox", onchange: () => {
  for (const id of selectable) marked[selectAll.checked ? "add" : "delete"](id);
  isClearing = filter === "open" && !typed && !view.more;
  draw();
} });
const selectAllLabel = el("label.line", el("span.grip"), selectAll, el("span.unseen", "Select all"));

const rows = table("Jobs", [
  { head: selectAllLabel, class: "tight large", cell: mark },
  { head: "Position", class: "tight", cell: placeOf },
  { head: "Job", class: "wraps", cell: (j) => [el("b", titleOf(view, j)), el("span.sub.narrow", j.who)] },
  { head: "Owner", class: "tight wide", cell: who },
  { head: "Time", class: "tight", cell: when },
  { head: "Duration", class: "tight wide", cell: (j) => takes(j) || el("span.quiet", "–") },
  { head: "Details", class: "wide", cell: details },
  { head: "Actions", class: "tight", hide: true, cell: more },
], {
  key: "id",
  row: (j) => ({ "data-id": j.id, "data-marked": j.marked, draggable: waits(j) && "true", tabindex: waits(j) && "0" }),
});

dragRows(rows, { ids: (id) => (marked.has(id) ? [...marked] : [id]), drop: move, step });

/** @type {(job: API.Job) => unknown[]} A paid job names its worker, which shows whether it used a GPU's time. */
function details(j) {
  const where = j.paid && j.worker && el("span.sub", `Paid service, on ${named(j.worker)}`),
    why = j.why ? withCountdown(j.why, j.expected_start) : !where && "–";
  return [why && el("span.quiet", why), where, guidance({ advice: j.advice, cure: j.cure })];
}

function takes(j) {
  if (j.ended) return j.started ? span(j.ended - j.started) : "";
  return j.expected_run ? span(j.expected_run + (j.expected_load ?? 0)) : "";
}

function mark(j) {
  if (j.ended) return "";
  const flip = () => {
    if (!marked.delete(j.id)) marked.add(j.id);
    draw();
  };
  const box = el("input", { type: "checkbox", checked: j.marked, "aria-label": `Select ${titleOf(view, j)} by ${j.who}`, onchange: flip });
  return el("span.line", el("span.grip", waits(j) && icon("grip")), box);
}

const ends = { failed: "bad", done: "none", cancelled: "none", cancelling: "none", held: "hold" };
const states = { held: "On hold", cancelling: "Cancelling", storing: "Saving", running: "Running", done: "Finished" };

function placeOf(j) {
  if (waits(j)) return el("b", String(j.position));
  return pill(states[j.state] ?? upper(j.state), ends[j.state] ?? "go");
}

function who(j) {
  return el("button.name", { type: "button", "data-open": j.user, onclick: () => openPerson(j.user) }, j.who);
}

function when(j) {
  if (runs(j)) {
    return el("div.when", jobProgress(j.id, titleOf(view, j)), el("span.small", j.expected_end ? until(j.expected_end, "left") : `since ${clock(j.started || j.created)}`));
  }
  if (j.ended) return clock(j.ended);
  return j.expected_start && waits(j) && !j.paused ? el("b", clock(j.expected_start)) : el("span.quiet", "–");
}

function more(j) {
  const press = (e) => menu(e.currentTarget, choices(j));
  return button("", { icon: "more", look: "plain", label: `Actions for ${titleOf(view, j)} by ${j.who}`, press });
}

function choices(j) {
  const ids = [j.id];
  const person = { icon: "people", words: `Show ${j.who}`, acts: false, run: () => openPerson(j.user) };
  if (j.ended) return [{ icon: "retry", words: j.state === "failed" ? "Retry" : "Run again", run: () => again(j) }, person];
  const stop = j.state !== "cancelling" && ["-", { icon: "close", words: "Cancel", danger: true, run: () => cancel(ids) }];
  if (!waits(j)) return [person, ...(stop || [])];
  return [
    { icon: "bolt", words: "Start now", hint: "If all GPUs are busy, a running job is interrupted and restarts later.", run: () => startNow(ids) },
    { icon: "front", words: "Move to front", run: () => toFront(ids) },
    { words: "Move up", keys: "Alt ↑", run: () => step(j.id, -1) },
    { words: "Move down", keys: "Alt ↓", run: () => step(j.id, 1) },
    { words: "Move to back", run: () => move(ids, null) },
    person,
    ...stop,
  ];
}

const tabs = el("div.tabs", { role: "group", "aria-label": "Show" });
const order = el("span");
const selection = el("div.selection", { role: "region", "aria-label": "Selected jobs" });
const night = el("div");
const extra = extraGPU();
const none = el("p.nothing");
const search = el("input#filter", { type: "search", placeholder: "Filter by name or job", "aria-label": "Filter jobs" });
search.addEventListener("input", () => {
  typed = search.value.toLowerCase();
  draw();
});

export function mount(main) {
  const tools = el("div.tools", tabs, search, el("span.grow"), order);
  main.replaceChildren(el("div.page", tools, extra.element, night, el("div.card", rows, none), rendersCard, selection));
  followRenders();
  extra.element.hidden = true;
  if (view.head.renting && !assistant) followPlan(extra.element, extra.draw);
  draw();
}

export function draw() {
  const tabOf = ([key, [words, list]]) => ({ key, words, n: list().length + (key === "open" ? view.more : 0), on: key === filter });
  keep(tabs, Object.entries(filters).map(tabOf), "key", tab);
  parts(order, [["order", view.head.mode, orderButton]]);
  const { dailies } = view.classroom, planned = dailies.until > now();
  night.hidden = Boolean(view.head.paid_class) && !dailies.waiting && !planned;
  parts(night, [["dailies", !night.hidden && { words: dailiesWords(dailies), planned }, dailiesLine]]);

  const fits = (j) => `${titleOf(view, j)} ${j.who} ${j.user}`.toLowerCase().includes(typed);
  const list = filters[filter][1]().map(asRow).filter(fits);
  rows.fill(list);
  rows.hidden = !list.length;
  none.textContent = missing(list.length);
  none.hidden = !none.textContent;

  selectable = list.filter((j) => !j.ended).map((j) => j.id);
  for (const id of marked) if (!selectable.includes(id)) marked.delete(id); // No action may reach a row that the filter hides.
  const selected = marked.size;
  selectAll.disabled = !selectable.length;
  selectAll.checked = selected > 0 && selected === selectable.length;
  isClearing &&= selectAll.checked && !typed;
  selectAll.indeterminate = selected > 0 && !selectAll.checked;
  parts(selection, [["marked", marked.size > 0 && marked.size, markedBar]]);
  selection.hidden = !marked.size;
}

const dailiesLine = ({ words, planned }) => el("div.tools", el("p.grow", words),
  button(planned ? "Change schedule" : "Schedule overnight renders", { icon: "clock", acts: true, press: planDailies }),
  planned && button("Stop overnight renders", { acts: true, press: stopDailies }));

/** missing is what stands below the rows when they are not all there is. */
function missing(shown) {
  if (filter === "open" && view.more) return `${count(view.more, "more job")} not shown.`;
  const { followers } = view.classroom.dailies;
  if (filter === "open" && followers && !typed) return `${upper(count(followers, "full render"))} waiting for an earlier shot.`;
  if (shown) return "";
  return typed ? "No jobs match your search." : "No jobs to show.";
}

/** asRow is a job with all that its row shows, so that the row is drawn anew when any of it changes. */
const asRow = (j) => ({
  ...j,
  marked: marked.has(j.id),
  who: fullName(view, j.user),
  paused: view.head.paused,
  why: sentence(view, j.reason) || (j.ended || runs(j) ? j.stage : ""),
});

function tab(t) {
  const show = () => {
    filter = t.key;
    marked.clear();
    draw();
  };
  return el("button", { type: "button", "aria-pressed": String(t.on), onclick: show }, t.words, el("span.count", ` ${t.n}`));
}

const setOrder = can((mode) => act({ verb: "mode", mode }, `Queue order changed to “${orders[mode][0]}”.`, { verb: "mode", mode: view.head.mode }));

function orderButton(mode) {
  const item = ([key, [words, hint]]) => ({ words, hint, checked: key === mode, run: () => setOrder(key) });
  const items = Object.entries(orders).map(item);
  const [words] = orders[mode] ?? [mode];
  return button(words, { after: "down", label: `Order: ${words}`, press: (e) => menu(e.currentTarget, items) });
}

function markedBar(n) {
  const clear = () => {
    marked.clear();
    draw();
  };
  return el("div.line", el("b", `${count(n, "job")} selected`),
    button("Move to front", { icon: "front", acts: true, press: () => toFront([...marked]) }),
    button("Cancel jobs", { icon: "close", acts: true, press: () => cancel([...marked], isClearing ? view.classroom.dailies.followers : 0) }),
    button("Clear selection", { look: "plain", press: clear }));
}
