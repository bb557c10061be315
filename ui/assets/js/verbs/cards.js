// Sign-in cards: somebody scans the code, or types four words. Ten fit on a sheet.
import { el } from "../dom.js";
import { button } from "../parts/button.js";
import { copyable, dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { qrPicture } from "../qr.js";
import { participants } from "../status.js";
import { view } from "../store.js";
import { count, day, clock } from "../words.js";
import { ask, call, operation } from "./do.js";

const bare = (url) => url.replace(/^https?:\/\//, "");
const site = (url) => `${new URL(url).host}/`;

/** @type {(url: string) => HTMLElement | null} */
function spareLine(url) {
  const spare = view.head?.spare_address;
  return spare && !url.startsWith(spare) ? el("span.small", `Spare address: ${bare(spare)}`) : null;
}

const card = (c) =>
  el("li.card", qrPicture(c.url, `Sign-in QR code for ${c.title}`),
    el("div", view.head?.course?.title && el("span.small.cut", view.head.course.title), el("b", c.title), el("span.small", site(c.url)), el("span.small", "Username: ", el("code", c.user)), c.password && [el("span.small", "Password"), el("code", c.password)], spareLine(c.url)),
    el("p.small", `Guide: ${site(c.url)}workshop/help`));

const refused = (c) => el("li", el("b", c.title || c.user), `: ${c.error}`);

/** text is the cards for a message or a mail, one person a line. */
const text = (cards) => cards.map((c) => [c.title, site(c.url), c.user, c.password, bare(c.url)].filter(Boolean).join("\t")).join("\n");

/** showCards shows what is told this once, and prints it. */
export function showCards(all) {
  const cards = all.filter((c) => !c.error);
  const wrong = all.filter((c) => c.error);
  const copy = button("Copy as text", { icon: "copy", press: () => navigator.clipboard?.writeText(text(cards)).then(() => toast("Sign-in details copied to the clipboard."), () => {}) });
  const sheet = () => el("ul.cards", cards.map(card));
  const paper = el("div#paper.paper", { "aria-hidden": "true" }, sheet());
  const box = dialog({
    title: cards.length === 1 ? `Sign-in card for ${cards[0].title}` : count(cards.length, "sign-in card"), wide: cards.length > 1, shownOnce: true,
    yes: cards.length ? "Print" : null, no: "Close", also: cards.length ? [copy] : [],
    body: [
      wrong.length > 0 && el("div.trouble", { "data-tone": "bad" }, el("b", `Couldn't create ${count(wrong.length, "sign-in card")}`), el("ul", wrong.map(refused))),
      cards.length > 0 && el("p.quiet", "Print or copy the cards now. They won't be shown again, but you can create new ones at any time."), sheet(),
    ],
    do: () => {
      setTimeout(() => print(), 50);
      return false; // a printer may have no paper
    },
  });
  document.body.append(paper); // The browser's own Print uses it too.
  box.addEventListener("close", () => paper.remove());
}

/** cards makes new passwords for some, or for everybody, after a question: the old ones end. */
export const cards = operation("people.cards", (names) => {
  const users = names ?? participants(view).filter((p) => !p.disabled).map((p) => p.name);
  const whose = users.length === 1 ? call(users[0]) : count(users.length, "person", "people");
  dialog({
    title: users.length === 1 ? `Create a new sign-in card for ${whose}?` : `Create new sign-in cards for ${whose}?`, yes: users.length === 1 ? "Reset password" : "Reset passwords",
    body: el("p", users.length === 1
      ? `The QR code on the current card will stop working. If you reset the password, ${whose} will also be signed out and need the new one.`
      : "The QR codes on the current cards will stop working. If you reset the passwords, these people will also be signed out and need the new ones."),
    also: [button(users.length === 1 ? "Keep password" : "Keep passwords", { press: (e) => (e.target.closest("dialog").close(), make(users, true)) })],
    do: () => void make(users, false),
  });
});

export const allCards = operation("people.cards", () => cards());
export const cardFor = operation("people.cards", (name) => cards([name]));

async function make(users, keep) {
  const answer = await ask({ users, keep }, "api/cards");
  if (answer) showCards(answer.cards);
}

const passes = {
  link: ["Sign-in link", (name) => `This link works once and replaces any earlier links. Send it only to ${name}.`],
  token: ["API token", (name) => `${name}'s apps and scripts can use this token as a password, or send it in an “Authorization: Bearer TOKEN” header. See the participant guide for other options.`],
};

/** pass makes a link or a token; somebody's password stays. */
const pass = (kind) =>
  operation(`people.${kind}`, async (name) => {
    const made = await ask({ user: name }, `api/${kind}`);
    if (!made) return;
    const [title, words] = passes[kind];
    dialog({ title: `${title} for ${call(name)}`, shownOnce: true, body: [el("p", words(call(name)), ` It expires on ${day(made.until)} at ${clock(made.until)}.`), copyable(made.text, title, toast)] });
  });

export const link = pass("link");
export const token = pass("token");
