// What the instructor says, inside the stock ComfyUI page, which loads this as it loads the
// scripts of custom nodes. Without it nothing is lost: the page workshop/ has all of it.
//
// A part turns how things stand for the participant (see GET workshop/class) into cards. To
// add one, write a module beside this one and name it in parts. It is called as
// part(now, ask): ask(path, body) posts to the gateway. A card has
//   key      names it: it stays the same card while its part gives it
//   text     a sentence; from, who said it, if a person did
//   at       its time, if it can be closed: it was read then, in every browser of theirs
//   field    what to type, if anything; given is what stands there already
//   buttons  [{ words, press }], press(typed) may be async: what it throws is shown
//   quiet    true: it is a button and no more, below the cards
//   status   true: it stays below the other cards, and doesn't expand the list when it appears
import { api } from "../../scripts/api.js";
import { setZone } from "../../workshop/ui/assets/js/zone.js";
import { draw } from "./cards.js";
import { hand } from "./hand.js";
import { handouts } from "./handouts.js";
import { look } from "./look.js";
import { followMissingRoutes, missingRoutes } from "./missingroutes.js";
import { followModels, models } from "./models.js";
import { nameJobs, nameLastWork } from "./names.js";
import { openAsked } from "./open.js";
import { followPacks, packs } from "./packs.js";
import { followPosters } from "./posters.js";
import { ended, queue, said } from "./said.js";
import { followTitles } from "./titles.js";
import { followVersions, versions } from "./versions.js";
import { follow, waiting } from "./waiting.js";
import { pages } from "./ways.js";

const parts = [ended, said, queue, look, handouts, models, versions, packs, missingRoutes, waiting, pages, hand];

let now = null;

function show() {
  if (!now) return; // the gateway has not said yet how things stand
  setZone(now.time_zone);
  const cards = parts.flatMap((part) => part(now, ask));
  draw(cards.filter((card) => !now.read.includes(card.at)), close, show);
}

async function ask(path, body) {
  const headers = { "Content-Type": "application/json" };
  const r = await api.fetchApi(path, { method: "POST", headers, body: JSON.stringify(body) });
  const said = await r.json().catch(() => ({}));
  if (!r.ok) throw new Error(said.error?.message ?? `The request failed (HTTP ${r.status}).`);
  if (said.read) now = said; // it answered with how things stand
  return said;
}

function close(card) {
  now.read = [...now.read, card.at].slice(-100);
  ask("/settings/Workshop.Read", now.read).catch(() => {}); // else it is shown again after a reload
}

follow(show);
followModels(show);
followPacks(show);
followMissingRoutes(show);
followVersions(show);
followTitles();
followPosters();
nameJobs();
nameLastWork();
openAsked();

// The gateway tells only pages that said on their socket that they understand it: others
// would report a message that they do not know. Every new socket is told so.
let told = null;
api.addEventListener("workshop", (e) => {
  now = e.detail;
  show();
});
api.addEventListener("status", () => {
  const socket = api.socket;
  if (!socket || socket === told || socket.readyState !== WebSocket.OPEN) return;
  told = socket;
  socket.send(JSON.stringify({ type: "workshop" }));
});
