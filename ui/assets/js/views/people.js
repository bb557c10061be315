// People: who is in the workshop, how they get in, what they use.
import { showSums } from "../costs.js";
import { el } from "../dom.js";
import { picture } from "../pictures.js";
import { button } from "../parts/button.js";
import { more } from "../parts/card.js";
import { pill } from "../parts/pill.js";
import { progress } from "../parts/progress.js";
import { table } from "../parts/table.js";
import { participants, statusOf } from "../status.js";
import { now, view } from "../store.js";
import { assistant } from "../tab.js";
import { manageAssistants } from "../verbs/assistants.js";
import { allCards, cardFor, link, token } from "../verbs/cards.js";
import { say } from "../verbs/class.js";
import { forPerson } from "../verbs/do.js";
import { addPeople } from "../verbs/add-people.js";
import { block, limits, remove, removeSeveral, rename, signOut } from "../verbs/people.js";
import { bytes, count, span } from "../words.js";
import { openPerson } from "./person.js";

export const title = "People";

let typed = "";

const dash = () => el("span.quiet", "–");

const rows = table("People", [
  { head: "Name", cell: name },
  { head: "Activity", class: "wide", cell: (p) => (p.visited || p.disabled ? el("span.quiet", p.doing) : dash()) },
  { head: "Status", class: "tight", cell: here },
  { head: "GPU time", class: "tight wide", cell: (p) => (p.used.gpu ? span(p.used.gpu) : dash()) },
  { head: "Cost", class: "tight wide", cell: (p) => showSums(p.used.cost, view.display) || dash() },
  { head: "Storage", class: "tight wide", cell: files },
  { head: "Actions", class: "tight", hide: true, cell: actions },
], { key: "name" });

function name(p) {
  const open = el("button.name", { type: "button", "data-open": p.name, onclick: () => openPerson(p.name) }, p.title);
  return el("div.line.who", picture(p.name), el("div", open, p.title !== p.name && el("span.sub", p.name)));
}

function here(p) {
  if (p.instructor) return el("span.quiet", "Instructor");
  if (p.disabled) return pill("Blocked", "bad");
  if (p.online) return pill("Online", "go");
  return el("span.quiet", p.visited ? "Offline" : "Never signed in");
}

function files(p) {
  if (!p.disk_bound) return p.disk ? bytes(p.disk) : dash();
  const percent = (100 * p.disk) / p.disk_bound;
  return el("div.when", progress(percent, `Storage used by ${p.title}`, percent > 80 && "hold"), el("span.small", `${bytes(p.disk)} of ${bytes(p.disk_bound)}`));
}

function actions(p) {
  return more(p.title, [
    { icon: "say", words: "Message", run: () => say([p.name]) },
    { icon: "qr", words: "Sign-in card", hint: "Create a new card, with the option to reset the password.", run: forPerson(cardFor, p.name) },
    { icon: "link", words: "Sign-in link", hint: "Create a one-time link without changing the password.", run: forPerson(link, p.name) },
    { icon: "link", words: "API token", run: forPerson(token, p.name) },
    { icon: "gauge", words: "Limits", run: forPerson(limits, p.name) },
    { icon: "people", words: "Rename", run: forPerson(rename, p.name) },
    "-",
    { icon: "next", words: "Sign out everywhere", run: forPerson(signOut, p.name) },
    (!p.instructor || p.disabled) && { icon: "block", words: p.disabled ? "Unblock" : "Block", danger: !p.disabled, run: forPerson(block, p.name) },
    !p.instructor && { icon: "close", words: "Remove", danger: true, run: forPerson(remove, p.name) },
  ]);
}

const total = el("p.quiet");
const none = el("p.nothing");
const search = el("input#filter", { type: "search", placeholder: "Filter by name", "aria-label": "Filter by name" });
search.addEventListener("input", () => {
  typed = search.value.toLowerCase();
  draw();
});

export function mount(main) {
  const others = !assistant && more("everyone", [
    { icon: "print", words: "New sign-in cards", run: allCards },
    { icon: "people", words: "Assistants", run: manageAssistants },
    { icon: "close", words: "Remove people", danger: true, run: removeSeveral },
  ]);
  const add = button("Add people", { icon: "plus", look: "main", acts: true, press: addPeople });
  main.replaceChildren(el("div.page", el("div.tools", search, total, el("span.grow"), add, others), el("div.card", rows, none)));
  draw();
}

export function draw() {
  const at = now();
  const all = participants(view);
  total.textContent = `${count(all.length, "participant")}, ${all.filter((p) => p.online).length} online`.replace(/^no/, "No");
  const list = view.people.filter((p) => `${p.title} ${p.name}`.toLowerCase().includes(typed));
  rows.fill(list.map((p) => ({ ...p, doing: statusOf(view, p, at).line })));
  rows.hidden = !list.length;
  none.hidden = list.length > 0;
  none.textContent = typed ? "No one matches your search." : "No participants yet. Choose Add people and paste a list of names.";
}
