// The class at a glance: who needs you, the GPUs, everybody's tile. Tiles stand in the order of the list
// of people and never move: after an hour you know where somebody sits.
import { showHourly } from "../costs.js";
import { el, keep, parts } from "../dom.js";
import { icon } from "../icons.js";
import { opener } from "../pages.js";
import { button } from "../parts/button.js";
import { jobProgress } from "../parts/progress.js";
import { tile } from "../parts/tile.js";
import { until } from "../parts/until.js";
import { placeholderOf } from "../pictures.js";
import { followPlan } from "../plan.js";
import { activityOf, classHasBegun, fullName, gpuState, needs, participants, priceOf, short, statusOf } from "../status.js";
import { now, quietFor, view } from "../store.js";
import { assistant } from "../tab.js";
import { joined } from "../words.js";
import { attentionButton, attentionTones, openAttention } from "./attention.js";
import { drawBar } from "./bar.js";
import { openPerson, shownPerson } from "./person.js";

export const title = "Class";

const sum = el("span.needs-sum");
const chips = el("ul.needs-short");
const gpus = el("ul.gpus", { "aria-label": "GPUs" });
const wall = el("ul.wall", { "aria-label": "People" });
const setup = button("Setup checklist", { class: "button setup", look: "plain", press: opener("checklist"), hidden: true });
const strips = el("div.strips", el("div.needs", sum, chips, setup), gpus);

export function mount(main) {
  main.replaceChildren(participants(view).length ? el("div.class-view", strips, wall) : welcome());
  draw();
  if (!assistant && wall.isConnected) followPlan(wall, () => drawBar("class"), 5000);
}

export function draw() {
  const people = participants(view);
  if (people.length > 0 !== wall.isConnected) return mount(document.getElementById("main"));
  if (!people.length) return null;
  setup.hidden = Boolean(assistant || view.head.course?.ended) || classHasBegun(view);
  const at = now();
  parts(sum, [["attention", !quietFor() && attentionTones(), attentionButton]]);
  const pressing = needs(view, at).filter((n) => n.tone !== "none");
  keep(chips, pressing.filter((n) => n.user || n === pressing.find(({ who }) => who === n.who)), "key", chip);
  keep(gpus, view.workers.filter((w) => w.state !== "not here" && activityOf(view, w)).map((w) => gpuOf(w)), "id", gpu);
  wall.dataset.sparse = people.length <= 10;
  wall.dataset.crowded = people.length > 20;
  const tiles = people.map((p) => ({
    name: p.name, p: { name: p.name, title: fullName(view, p.name) === p.title ? p.title : `${p.name}: ${p.title}` }, s: statusOf(view, p, at), open: shownPerson() === p.name, placeholder: placeholderOf(p.name),
  }));
  return keep(wall, tiles, "name", (t) => tile(t, () => openPerson(t.name)));
}

/** gpuOf is what the strip shows of a GPU, without what moves all the while. */
const gpuOf = (w) => ({ id: w.id, name: w.name || w.id, device: w.device, models: w.models ?? [], price: !assistant && priceOf(view, w), s: gpuState(view, w) });

function show(need) {
  if (!need.user) openAttention();
  else if (shownPerson() !== need.user) openPerson(need.user);
}

/** chip is one need in the folded line; one click goes there. */
const chip = (n) =>
  el("li",
    el("button.need", { type: "button", "data-tone": n.tone, onclick: () => show(n) },
      icon(n.icon), el("span", n.who, n.short && el("span.rest", ` ${n.short}`))));

/** gpu is one cell of the strip: whom it works for, how long still, what is loaded, what it costs. */
function gpu({ id, name, device, models, price, s }) {
  const loaded = models.length > 0 && `${models.map(short).join(", ")} loaded`;
  const facts = joined([device, loaded, price && showHourly(price, view.display)]);
  return el("li.gpu", { "data-tone": s.tone },
    el("span.dot"), el("b", { title: id }, name), el("span.cut", s.words),
    s.until && until(s.until),
    el("span.gpu-facts.cut", facts),
    s.job && jobProgress(s.job, `${name}: ${s.words}`));
}

/** welcome is shown until the course has participants. */
const welcome = () => el("div.welcome.card", el("div.nothing.stack", el("p", `No participants yet.${assistant ? " Ask the instructor to add them." : ""}`),
  !assistant && el("div.line", button("Setup checklist", { press: opener("checklist") }))));
