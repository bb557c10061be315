// Continuing the class on the standby, and handing it back to the main server.
import { showSums } from "../costs.js";
import { el } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { dialog } from "../parts/dialog.js";
import { qrPicture } from "../qr.js";
import { view } from "../store.js";
import { count, list, upper } from "../words.js";
import { ask, markFor, operation } from "./do.js";
import { turnOffRenting } from "./renting.js";

/** @type {(...children: any[]) => HTMLElement} */
const warning = (...children) => el("div.trouble", { "data-tone": "hold" }, ...children);

/** @type {(address: string) => HTMLElement} */
const link = (address) =>
  /^https?:\/\//.test(address) ? el("a", { href: address, target: "_blank", rel: "noreferrer" }, address) : el("span", address);

/** @type {(address: string) => HTMLElement} */
const addressCard = (address) => el("div.address-card", qrPicture(address, `QR code for ${address}`), link(address));

/**
 * Opens a dialog that reloads its content every second. It is only redrawn when that has changed.
 * @param {string} title
 * @param {(close: () => void) => Promise<any[]>} load
 */
async function liveDialog(title, load) {
  const body = el("div.stack", { "aria-live": "polite" }, "Loading…");
  const box = dialog({ yes: "", title, body });
  while (box.open) {
    const next = el("div.stack", { "aria-live": "polite" }, await load(() => box.close()));
    if (!next.isEqualNode(body)) body.replaceChildren(...next.childNodes);
    await new Promise((done) => setTimeout(done, 1000));
  }
}

/** Checks the main server, says what may be lost, and makes this machine the leader. */
export const takeOver = Object.assign(async () => {
  const { lost = [], node } = view.head;
  const checking = dialog({ yes: "", title: "Take over", body: el("p", "Checking whether the main server is still running…") });
  const [why, plan] = await get("api/takeover");
  if (!checking.open) return;
  checking.close();
  if (!plan.allowed) return void dialog({ yes: "", title: `${node} can't take over`, body: el("p", why || plan.text) });
  dialog({
    title: `Take over on ${node}?`,
    yes: plan.unconfirmed ? "Take over anyway" : "Take over",
    no: "Not now",
    danger: true,
    body: [
      el(
        "p",
        `There is no response from ${list(lost) || "the main server"}. Until a server takes over, no new jobs can start, and rented GPUs are still billed.`,
      ),
      plan.unconfirmed &&
        warning(
          el("b", "The main server may still be running"),
          el(
            "p",
            "Open the workshop on a phone with Wi-Fi turned off. If it works there, fix this machine's connection instead: two servers would each accept work and rent GPUs.",
          ),
          el("p.small", `Details: ${plan.unconfirmed}.`),
        ),
      plan.newer_backup && warning(el("b", `${node} may be out of date`), el("p", plan.newer_backup)),
      el("p", el("b", "What may be lost: "), plan.risks.join(" ")),
    ],
    do: async (box) => {
      const answer = await ask({}, "api/takeover");
      if (answer) box.addEventListener("close", showTakeover);
      return Boolean(answer);
    },
  });
}, markFor("recovery.start"));

/** Makes a superseded server the workshop's current one. */
export const continueHere = operation("recovery.continue", (/** @type {API.Subject} */ { node, name }) =>
  dialog({
    title: `Continue on ${node}?`,
    yes: "Continue here",
    no: "Not now",
    danger: true,
    body: [
      el("p", `Work that was done on the other server, ${name}, will be missing until you recover it.`),
      el(
        "p",
        "Changes to accounts, sharing, the budget and the timetable must be made again. Check Verda's console for GPUs that it rented.",
      ),
      warning(`If the class is still using ${name}, reconnect the two servers instead.`),
    ],
    do: async () => Boolean(await ask({}, "api/takeover/continue")),
  }),
);

/** @type {(status: API.HandbackStatus) => any[]} */
function accessSteps({ taken_over, standby }) {
  const { spare_address, address } = view.head;
  if (taken_over && spare_address) {
    const problem = view.standbys.find((s) => s.name === standby)?.spare_problem;
    return [
      problem && warning(el("b", "The spare address may not be working"), upper(problem)),
      addressCard(spare_address),
      el(
        "p",
        `Participants sign in here with their usual passwords. Keep ${standby} plugged in and online, with its lid open. Once the main server is back or replaced, choose Hand back.`,
      ),
    ];
  }
  if (!taken_over && address) return [addressCard(address)];
  const steps = [
    "Restart the main server. If it is lost, run the installer on a new one with your recovery kit.",
    "If the server is new, point your domain's DNS record at it.",
    taken_over && "Choose Hand back on this page.",
  ];
  return [
    warning(el("b", "There is no spare address"), "Participants can't connect until the main server is back."),
    el(
      "ol.steps",
      steps.filter(Boolean).map((step) => el("li", step)),
    ),
  ];
}

/** @type {(plan: API.Plan, close: () => void) => any[]} */
function runningCost({ costs, renting }, close) {
  const hourly = showSums(costs.hour, costs.display);
  const stop = () => {
    close();
    turnOffRenting();
  };
  return [
    el("p", el("b", "Running cost: "), hourly ? `${hourly} per hour.` : "no machine with a known price is running."),
    (costs.billed ?? [])
      .filter((item) => !item.automatic && item.kind === "machine")
      .map((item) => el("p", `${item.name}: ${item.advice}`)),
    renting.on &&
      !renting.connected &&
      warning("This server can't rent or delete GPU machines. Connect Verda on the Connections page, or delete them in Verda's console."),
    renting.on && renting.connected && el("div.line", button("Turn off renting", { press: stop })),
  ];
}

/** Shows where participants connect after a takeover, and what is being billed. */
export const showTakeover = () =>
  liveDialog("Continue the class", async (close) => {
    const [[why, status], [noPlan, plan]] = await Promise.all([get("api/takeover/status"), get("api/plan")]);
    return [
      ...(why ? [warning(why)] : accessSteps(status)),
      ...(noPlan ? [warning(`The running cost is unavailable. ${upper(noPlan)}`)] : runningCost(plan, close)),
    ];
  });

/** @param {API.HandbackStatus} first */
function followHandBack(first) {
  /** @type {(words: string, request: API.Post["api/takeover/hand-back"]["request"]) => HTMLElement} */
  const change = (words, request) => button(words, { press: () => ask(request, "api/takeover/hand-back") });
  return liveDialog("Hand back", async () => {
    const [why, status] = await get("api/takeover/status");
    if (why || !status.standby) {
      return [
        el(
          "p",
          `This page can't reach ${first.standby}. The spare address closes when the class switches, so check the usual dashboard: `,
          link(`${first.address}/admin/`),
        ),
      ];
    }
    if (status.pending) {
      return [
        el("p", el("b", status.waiting || "Checking the main server…")),
        el("p", `Keep ${status.standby} online, with its lid open. The hand-back continues if you close this dialog.`),
        status.address_failed &&
          el(
            "p",
            "Only skip this check if ",
            link(status.address),
            " opens in your browser. Otherwise participants will have no working address.",
          ),
        status.taken_over &&
          el(
            "div.line",
            change("Cancel hand-back", { cancel: true }),
            status.address_failed && change("Skip the address check", { skip_address: true }),
          ),
      ];
    }
    if (status.taken_over) return [el("p", `The hand-back was cancelled. ${status.standby} is still running the class.`)];
    return [
      el(
        "p",
        el("b", "The class is back on the main server."),
        ` It has every change and file from ${status.standby}, which is on standby again.`,
      ),
      addressCard(status.address),
    ];
  });
}

/** Starts handing the class back, or shows the progress of that. */
export const handBack = operation("recovery.hand-back", async () => {
  const [why, status] = await get("api/takeover/status");
  if (status.pending) return followHandBack(status);
  if (why || !status.server)
    return void dialog({ yes: "", title: "Hand back", body: el("p", why || "The main server is offline. Restart or replace it first.") });
  dialog({
    title: `Hand the class back to ${status.server}?`,
    yes: "Hand back",
    body: [
      el(
        "p",
        `The class continues on ${status.standby} until ${status.server} has every change and file. Participants are then directed to `,
        link(status.address),
        ", where they may need to sign in again. Jobs keep running.",
      ),
      el("p", "Ask everyone to save their open workflows first. Unsaved edits don't move between addresses."),
      status.missing > 0 && warning(`${upper(count(status.missing, "file"))} never reached ${status.standby}, and can't be handed back.`),
    ],
    do: async (box) => {
      const started = await ask({}, "api/takeover/hand-back");
      if (started) box.addEventListener("close", () => followHandBack(started));
      return Boolean(started);
    },
  });
});
