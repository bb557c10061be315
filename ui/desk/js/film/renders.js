// The film's renders: the button in Film's head, and the heading of their row.
import { onWorkChange } from "../parts/changes.js";
import { act, button, el, icon, link, menu, toast, withFilesName } from "../parts/dom.js";
import { get, post } from "../parts/gate.js";
import { address } from "../parts/file.js";
import { isActive } from "../parts/sharing.js";
import { called } from "../parts/take-names.js";
import { about, clock, day } from "../parts/words.js";
import { onChange, state } from "./state.js";
import { shareOf, shareTakeButton, show } from "./take-actions.js";

const pollInterval = 1000; // milliseconds

const latestRender = () => state.shots.find((shot) => shot.isRenders)?.chosen;

/** @returns {Promise<void>} Plays the latest render, and says if the cut has changed since. */
async function play() {
  const render = latestRender();
  show(render);
  const cut = await get(`cut?render=${render.id}`).catch(() => undefined);
  if (cut?.render_outdated) toast("Your cut has changed since this render. Select Render cut on the Cut page to update it.");
}

/** @returns {HTMLElement} It plays the latest render. While another is under way or has failed, it shows that and opens a menu. */
export function renderButton() {
  let status = /** @type {any} */ ({ state: "" }),
    timer = 0,
    reads = 0;
  const isRunning = () => ["waiting", "rendering"].includes(status.state),
    cancel = () => act(post("cut/render/cancel", { id: status.id }).then(poll));
  const press = () => {
    if (!isRunning() && status.state !== "failed") return play();
    const hint = withFilesName(status.error ?? status.reason ?? `Time left: ${about(status.seconds_left ?? 0)}.`);
    return menu(node, [
      latestRender() && { icon: "play", words: "Play film", run: play },
      { icon: "close", words: isRunning() ? "Stop rendering" : "Dismiss", hint, run: cancel },
      hint.includes("My files") && { icon: "bin", words: "Open My files", run: () => open("files") },
    ]);
  };
  const words = el("span"),
    node = button(words, { icon: "film", press });
  const draw = () => {
    const percent = isRunning() ? Math.floor((99 * status.rendered) / status.frames) || 0 : 0,
      news = isRunning() ? `Rendering ${percent}%` : status.state === "failed" && "Render failed";
    node.title = news || "Play film";
    if (words.textContent !== node.title) words.textContent = node.title;
    node.style.visibility = news || latestRender() ? "" : "hidden"; // It keeps its space, so that nothing moves.
    if (node.dataset.render !== status.state) node.firstChild.replaceWith(icon(isRunning() ? "clock" : news ? "alert" : "film"));
    node.dataset.render = status.state;
    node.style.setProperty("--done", `${percent}%`);
  };
  const poll = async () => {
    const number = ++reads,
      latest = await get("cut/render").catch(() => status);
    if (number !== reads) return;
    status = latest;
    clearTimeout(timer);
    if (isRunning()) timer = setTimeout(poll, pollInterval);
    draw();
  };
  onChange(draw);
  onWorkChange(["films"], poll);
  poll();
  return node;
}

/** @returns {any[]} For parts. */
export function rendersHeading() {
  const latest = latestRender(),
    title = state.film.title || "Untitled film";
  const actions = () => el("div.line", link("Download", address(latest), { download: latest.file.filename }), shareTakeButton(latest));
  return [
    ["icon", true, () => el("span.number", icon("film"))],
    ["title", title, () => el("h2.cut", { title }, title)],
    [
      "time",
      latest && `Latest: ${called(latest)} · ${day(latest.at)}, ${clock(latest.at)}`,
      (/** @type {string} */ text) => el("p.shot-prompt", text),
    ],
    ["actions", latest && !latest.lost && [latest.id, isActive(shareOf(latest))], actions],
  ];
}
