// What the instructor says, inside the stock ComfyUI page, which loads this as it loads the
// scripts of custom nodes. Without it nothing is lost: the page workshop/ has all of it.
//
// The inbox and its messages are the desk's: inbox.js, messages.js and inbox.css come from ui/desk.
// A part adds the cards that only ComfyUI has. It is called as part(now, ask), where now is the answer
// to GET workshop/class and ask(path, body) posts to the gateway. A card is an Item of inbox.js, or
// has quiet: true and is then only a button below the inbox.
import { api } from "../../scripts/api.js";
import { app } from "../../scripts/app.js";
import { calendarDay, clockWithZone, setZone, textWithZone } from "../../workshop/ui/assets/js/zone.js";
import { autoQueue, limitAutoQueue } from "./autoqueue.js";
import { prepareTemplates } from "./capture.js";
import { panel } from "./cards.js";
import { followDestination } from "./destination.js";
import { holdEarlyEvents } from "./earlyevents.js";
import { hand } from "./hand.js";
import { listHandouts, openHandout } from "./handouts.js";
import { ClassMessages } from "./messages.js";
import { followInputs, inputs } from "./inputs.js";
import { followMissingRoutes, missingRoutes } from "./missingroutes.js";
import { followModels, models } from "./models.js";
import { nameJobs } from "./names.js";
import { followOpenRequests } from "./open.js";
import { followPacks, packs } from "./packs.js";
import { followCharges, paidCards, sendKeyWhenRequired } from "./paid.js";
import { ignoreRepeatedClicks } from "./pointer.js";
import { repeats } from "./repeats.js";
import { followPosters, keepNewestPreview, waitForSlowPreviews } from "./posters.js";
import { followEdits, keptVersions } from "./saves.js";
import { claimBrowser, endTab, followSignIn } from "./shared-browser.js";
import { followTitles } from "./titles.js";
import { protectSavedWorkflows } from "./unsaved.js";
import { followUploads, uploads } from "./uploads.js";
import { followVersions, versions } from "./versions.js";
import { follow, openJobs, waiting } from "./waiting.js";
import { ServerMonitor } from "./watchdog.js";
import { pages, signOut } from "./ways.js";

/** ended explains download-only access. */
const ended = ({ course }) => (course?.read_only ? [{
  key: "ended", blocking: true, label: "Course ended",
  text: `This course has ended, so you can't run or save workflows. Download your work from the Film page by ${calendarDay(course.last_day)}.`,
}] : []);

const paid = (state) => paidCards(state, openJobs());

const parts = [ended, keptVersions, models, inputs, uploads, versions, packs, missingRoutes, repeats, autoQueue, paid, waiting, pages, hand, signOut];

const startAddress = location.href; // The frontend removes its query.
let now = null;

const draw = panel(clockWithZone, show);
const messages = new ClassMessages({
  request: ask, changed: show, clock: clockWithZone, withZone: textWithZone,
  openHandout: (h) => ({ press: () => openHandout(h) }),
  openPage: (page) => ({ href: `workshop/${page}`, target: "_blank" }),
});

const monitor = new ServerMonitor({ probeURL: api.apiURL("/workshop/class"), reconnect, changed: show });

/** Replaces the socket. Frontend 1.62 waits longer after each failed attempt, and results that arrive meanwhile are missed. */
function reconnect() {
  // A frontend without reconnectSocket retries at once, and would end up with two sockets.
  if (!api.reconnectSocket || api.socket?.readyState !== WebSocket.CLOSED) return api.socket?.close();
  api.socket = null;
  api.createSocket(true); // Unlike reconnectSocket, this also removes the frontend's "Reconnecting" message.
}

/** @returns {File} The open workflow, with its unsaved changes. */
const openWorkflow = () => new File([JSON.stringify((app.rootGraph ?? app.graph).serialize())], "Unsaved workflow.json", { type: "application/json" });

/** @returns {string[]} */
const unsavedWorkflows = () => (app.extensionManager?.workflow?.modifiedWorkflows ?? []).map((tab) => `ComfyUI: ${tab.filename}`);

function show() {
  if (!now) return; // the gateway has not said yet how things stand
  if (claimBrowser(now)) { // The frontend may already have read the previous person's workflows.
    history.replaceState(null, "", startAddress);
    return endTab();
  }
  setZone(now.time_zone);
  messages.update(now);
  listHandouts(now.handouts);
  const cards = parts.flatMap((part) => part(now, ask)).map((card) => (card.at ? messages.readable(card) : card));
  draw([...monitor.items("Download workflow", openWorkflow), ...messages.items(), ...cards]);
}

/** ask posts body to the gateway, or without one reads from it. */
async function ask(path, body) {
  const headers = { "Content-Type": "application/json" };
  const r = await api.fetchApi(path, body === undefined ? {} : { method: "POST", headers, body: JSON.stringify(body) });
  const said = await r.json().catch(() => ({}));
  if (!r.ok) throw new Error(said.error?.message ?? `The request failed (HTTP ${r.status}).`);
  if (said.read) now = said; // it answered with how things stand
  return said;
}

followSignIn({ unsaved: unsavedWorkflows, replaced: endTab });
ignoreRepeatedClicks("#workshop");
follow(show);
followModels(show);
followPacks(show);
followMissingRoutes(show);
followVersions(show);
followInputs(show);
followUploads(show);
limitAutoQueue(show);
holdEarlyEvents();
followTitles();
followPosters();
waitForSlowPreviews();
keepNewestPreview();
followDestination();
nameJobs();
sendKeyWhenRequired();
followCharges(show);
followEdits(show);
protectSavedWorkflows();
followOpenRequests();
prepareTemplates(ask);

// The gateway tells only pages that said on their socket that they understand it: others
// would report a message that they do not know. Every new socket is told so.
let told = null;
api.addEventListener("workshop", (e) => {
  now = e.detail;
  show();
});
api.addEventListener("workshop_heartbeat", (e) => monitor.learn(e.detail));
api.addEventListener("status", () => {
  const socket = api.socket;
  if (!socket || socket === told || socket.readyState !== WebSocket.OPEN) return;
  told = socket;
  monitor.heard();
  socket.addEventListener("message", () => monitor.heard());
  socket.send(JSON.stringify({ type: "workshop", data: { shares: "mine", heartbeat: true, changes: true } }));
});
