// What the page knows, and how it hears of changes: the node's view, kept by the feed.
import { follow } from "./feed.js";
import { nameMachines, setMachineNames } from "./names.js";
import { applyPatch } from "./patch.js";
import { setZone } from "./zone.js";

/** staleAfter is how long the node may say nothing before the page calls its facts old, in milliseconds. */
const staleAfter = 5000;

const emptyView = () => ({
  head: null, counts: {}, nodes: [], workers: [], paid_workers: [], queue: [], more: 0, recent: [], attention: [], people: [], audit: [],
  log: { servers: [] }, backups: [], frontend: {}, packs: [], templates: [], classroom: { handouts: [], said: [], dailies: { until: 0 } },
  connections: [], problems: [], verdict: {}, checklist: [], machines: [], standbys: [],
});

/** @type {API.View} view is the node's, without head until the first word. */
export const view = emptyView();

let heard = 0; // when the node last spoke, by this page's clock
let offset = 0; // the node's clock minus ours
let silent = false;

/** now is the node's time: all times of the view are. */
export const now = () => Date.now() + offset;

/** quietFor is how long the node has said nothing if that is too long, else 0. */
export const quietFor = () => (silent ? Date.now() - heard : 0);

const listeners = new Set();
/** listen calls f with the names of the sections that changed. */
export const listen = (f) => listeners.add(f);
const tell = (names) => listeners.forEach((f) => f(names));

const far = new Map(); // how far jobs are, by id

/** percentOf is how far a job is, -1 if nobody knows. */
export const percentOf = (id) => far.get(id) ?? -1;

/** named gives a job an id of its own in the whole workshop; two people's programs may choose one prompt id. */
const named = (j) => Object.assign(j, { id: `${j.user}/${j.prompt_id}` });

/** apart takes away what moves all the while: rows of which only that changes are not drawn anew. */
function apart(j) {
  named(j);
  if (j.percent >= 0) far.set(j.id, j.percent);
  else far.delete(j.id);
  delete j.percent;
  delete j.at;
}

const still = (w) => {
  delete w.percent;
  delete w.at;
};

const arrange = { queue: apart, recent: named, workers: still, paid_workers: still };

/** @type {Record<string, any>} The view as the server has it, which its patches apply to. */
let received = {};

/** @type {(names: string[]) => Set<string>} Copies sections into the view, and returns those that need to be redrawn. */
function take(names) {
  if (names.includes("queue")) far.clear();
  setMachineNames(received.machine_names);
  const changed = new Set();
  for (const name of names) {
    const section = nameMachines(structuredClone(received[name])) ?? emptyView()[name];
    if (name in arrange) section.forEach(arrange[name]);
    if (JSON.stringify(section) === JSON.stringify(view[name])) continue; // Only the progress has changed.
    view[name] = section;
    changed.add(name);
  }
  setZone(view.head?.time_zone);
  return changed;
}

function event(kind, data) {
  heard = Date.now();
  offset = data.now - heard;
  const before = received;
  if (kind === "snapshot") received = data.view;
  // An older server sends no patch. That throws, and the feed reconnects for a new snapshot.
  else if (kind === "update") received = applyPatch(received, data.patch);
  const changed = take(Object.keys({ ...before, ...received }).filter((name) => received[name] !== before[name]));
  if (silent || kind === "snapshot") changed.add("head");
  silent = false;
  tell(changed);
}

/** watch notices that the node is silent, whether or not it speaks. */
function watch() {
  const before = silent;
  silent = heard > 0 && Date.now() - heard > staleAfter;
  if (silent !== before) tell(new Set(["head"]));
}

/** start follows the node; refused(response) is called when this page may not look. */
export function start(refused) {
  setInterval(watch, 500);
  follow({ event, refused, lost: watch });
}
