// Shared: the takes that others have shared with this participant, and their own.
import { addToCutButton } from "../cut/cut-add.js";
import { throughDropouts } from "../parts/connection.js";
import { $, act, button, dialog, el, keep, link, shot, toast } from "../parts/dom.js";
import { openInComfyUI } from "../parts/tabs.js";
import { frame } from "../parts/frame.js";
import { followAllShares, get, listen, post, withFilm } from "../parts/gate.js";
import { inputOf } from "../form/input-picker.js";
import { play } from "../player/player.js";
import { editReference } from "../form/references.js";
import { commentsOf, shareButton, shareDialog, sharedWith, whoSeesTakes } from "../parts/sharing.js";
import { still } from "../player/still.js";
import { isRenderedCut } from "../parts/take-names.js";
import { clock, count, day } from "../parts/words.js";

/** @typedef {import("../parts/sharing.js").Share} Share */

/** @type {{shares: Share[], mine: Share[], people: import("../parts/sharing.js").Classmate[]}} */
let listed = { shares: [], mine: [], people: [] };
let player = null,
  requests = 0,
  retry = 0,
  catchingUp = false;
/** @type {string | null} The version of the lists on this page, and the one that the gateway last announced. */
let version = null,
  announced = null;
const retryAfter = 5000; // milliseconds

const everything = () => [...listed.shares, ...listed.mine];

/** @param {Share} share */
async function copyWorkflow(share) {
  try {
    const copy = await post(`shared/${share.id}/copy`, {}),
      name = copy.path.replace(/^workflows\//, "").replace(/\.json$/, "");
    const notes = [
      copy.private_models.length > 0 &&
        `It uses ${share.owner_name}'s own models, which weren't copied: ${copy.private_models.join(", ")}.`,
      copy.missing.length > 0 && `These input files weren't copied: ${copy.missing.join(", ")}.`,
      copy.uncleaned?.length > 0 &&
        `Hidden details, such as a location, can't be removed from ${copy.uncleaned.join(", ")}. Ask ${share.owner_name} to include ${copy.uncleaned.length > 1 ? "them" : "it"}.`,
      copy.keys_removed && "API keys were removed. Enter your own to run it.",
    ].filter(Boolean);
    const open = () => openInComfyUI(shot(name));
    if (!notes.length) open();
    else
      dialog({
        title: "Workflow copied",
        body: [el("p", `Saved as ${name}.`), notes.map((note) => el("p", note))],
        yes: "Open in ComfyUI",
        no: "Close",
        do: open,
      });
  } catch (error) {
    toast(error.message, null, "bad");
  }
}

/** @param {Share} share */
async function copyToUploads(share) {
  const copy = await post(`shared/${share.id}/add`, {}),
    isAudio = copy.kind === "sound";
  if ($("dialog.dialog[open]")) return; // a double click
  const saveReference = () => editReference(inputOf(copy, copy.kind === "film" ? 0 : undefined));
  const box = dialog({
    title: "Added to your uploads",
    yes: null,
    body: [
      el(
        "p",
        `You can use ${copy.file.filename} as ${isAudio ? "a soundtrack" : "a clip, reference or start image"} in any of your films.`,
      ),
      el("p.quiet", `The copy counts towards your storage, and your exports credit ${share.owner_name}.`),
      !isAudio &&
        el(
          "div.line.wrap",
          { onclick: () => box.close() },
          addToCutButton([copy]),
          button("Save as reference", { icon: "people", press: saveReference }),
        ),
    ],
  });
}

/** @type {(share: Share) => import("../player/side-panel.js").Actions} */
function actions(share) {
  const sequence = share.frames > 1 && `This is the first of ${count(share.frames, "frame")} in an image sequence.`;
  if (share.mine) {
    const edit = async () => {
      const { take, title, frames } = share;
      const [{ people }, details] = await Promise.all([get("shared?mine=1").catch(() => listed), get(`takes/${take}`).catch(() => ({}))]);
      listed.people = people; // someone may have joined
      shareDialog({ take, title, frames, isCut: isRenderedCut(details), share, people, changed: read });
    };
    return { main: shareButton(share, edit), notes: [sharedWith(share, listed.people), sequence] };
  }
  const isMedia = ["film", "picture", "sound"].includes(share.kind);
  return {
    main: isMedia && button("Copy to my uploads", { icon: "copy", acts: true, press: () => act(copyToUploads(share)) }),
    shown: [
      button("Open a copy of the workflow", { icon: "flow", acts: true, disabled: !share.workflow, press: () => copyWorkflow(share) }),
    ],
    notes: [`Shared ${share.workflow ? "with" : "without"} its workflow.`, sequence],
  };
}

/**
 * @param {string} id
 * @param {number} [at] The position to open at, in milliseconds.
 */
function show(id, at) {
  const share = everything().find((one) => one.id === id);
  if (!share) {
    toast("This take is no longer shared.", null, "bad");
    return;
  }
  history.replaceState(null, "", `#${id}`);
  player = play(share, null, {
    at,
    actions,
    comments: commentsOf,
    all: () => (share.mine ? listed.mine : listed.shares),
    closed: (last) => {
      player = null;
      history.replaceState(null, "", location.pathname + location.search);
      $(`.shares [data-key="${last.id}"]`)?.focus();
    },
  });
}

/** @type {(share: Share) => HTMLElement} */
function card(share) {
  const about = [
    `${day(share.at)}, ${clock(share.at)}`,
    share.comments > 0 && count(share.comments, "comment"),
    !share.mine && share.workflow && "Workflow included",
  ];
  return el(
    "button.share",
    { type: "button", onclick: () => show(share.id) },
    still(share),
    el("span.line", el("b", share.title), share.unread > 0 && el("span.pill", { "data-tone": "call" }, `${share.unread} new`)),
    el("span.small", share.mine ? sharedWith(share, listed.people) : share.owner_name),
    el("span.small.quiet", about.filter(Boolean).join(" · ")),
  );
}

/** Loads what changed in the lists. A share that stays is the same object, because the player may be showing it. */
async function read() {
  const request = ++requests,
    expected = announced,
    said = await get(version ? `shared?since=${version}` : "shared");
  if (request !== requests) return;
  const old = new Map(everything().map((share) => [share.id, share])),
    next = new Map(said.partial ? old : []);
  for (const id of said.removed ?? []) next.delete(id);
  for (const share of [...said.shares, ...said.mine]) {
    next.set(share.id, Object.assign(old.get(share.id) ?? {}, { unread: 0, latest: null, allow_uncleaned: false }, share));
  }
  const all = [...next.values()].sort((a, b) => b.at - a.at || Number(b.id) - Number(a.id));
  listed = { shares: all.filter((share) => !share.mine), mine: all.filter((share) => share.mine), people: said.people ?? listed.people };
  version = said.version ?? expected; // an older gateway's list has no version
  for (const name of ["shares", "mine"]) {
    keep($(`#${name} .shares`), listed[name], "id", card);
    $(`#${name} .empty`).hidden = listed[name].length > 0;
  }
  $("#status").textContent = "Watch and comment on work from your class.";
  if (player && [player.a, player.b].some((share) => share && !everything().includes(share))) {
    player.close();
    toast("This take is no longer shared.");
  } else {
    player?.refresh();
    player?.update();
  }
}

/** Reads until the page has the announced version. A request can fail, or reach a gateway that is behind. */
async function catchUp() {
  clearTimeout(retry);
  if (catchingUp || version === announced) return;
  const wanted = announced;
  catchingUp = true;
  await read().catch(() => {});
  catchingUp = false;
  if (announced === wanted) retry = setTimeout(catchUp, retryAfter);
  else catchUp();
}

/** @type {(id: string, heading: string, ...empty: (string | HTMLElement)[]) => HTMLElement} */
const section = (id, heading, ...empty) =>
  el("section.stack", { id, "aria-label": heading }, el("h2", heading), el("div.shares"), el("p.empty.quiet", { hidden: true }, empty));

frame("Shared");
$("#main").replaceChildren(
  el(
    "header.head",
    el("div", el("h1.far", "Shared"), el("p#status.quiet", { role: "status" }, "Loading…"), el("p.quiet", whoSeesTakes)),
    link("Share a take", withFilm("film"), { icon: "people", "data-acts": true }),
  ),
  section("shares", "Shared with you", "Nothing has been shared with you yet."),
  section("mine", "Shared by you", "To share a take, open it on the Film page and choose More actions > Share."),
);

/** Opens the share that the address names, such as from a comment in the inbox. */
function showLinked() {
  const [id, at] = location.hash.slice(1).split("@");
  if (!id || id === "main") return;
  const open = () => show(id, Number(at) >= 0 ? Number(at) : undefined);
  if (!player) return open();
  player.box.addEventListener("close", open, { once: true });
  player.close();
}

addEventListener("hashchange", showLinked);
try {
  await throughDropouts(read);
  showLinked();
} catch (error) {
  $("#status").textContent = error.message;
}
listen(
  (type, data) => {
    if (type === "workshop_shares") announced = data.version;
    else if (type === "workshop" && data.my_shares_version === undefined)
      announced = data.shares_version ?? ""; // an older gateway
    else return;
    catchUp();
  },
  undefined,
  false,
);
followAllShares();
