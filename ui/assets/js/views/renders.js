// The cuts and proxies that the servers are rendering, on the Queue page.
import { el, keep } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { row, section } from "../parts/card.js";
import { toast } from "../parts/toast.js";
import { personOf } from "../status.js";
import { view } from "../store.js";
import { ask } from "../verbs/do.js";
import { span } from "../words.js";

/** @typedef {API.Render} Render */

const refreshEvery = 3000; // milliseconds

const list = el("ul.list");
export const rendersCard = section("Rendering on the server", list);
rendersCard.id = "renders";
let timer = 0;

/** Refreshes the card until it leaves the page. It is hidden while nothing is rendering. */
export async function followRenders() {
  clearTimeout(timer);
  rendersCard.hidden = !list.children.length;
  if (!rendersCard.isConnected) return;
  if (!document.hidden) {
    const [why, answer] = await get("api/renders");
    if (!why) draw(answer.renders);
  }
  clearTimeout(timer);
  timer = setTimeout(followRenders, refreshEvery);
}

/** @param {Render[]} renders */
function draw(renders) {
  // Progress is written into the rows, because replacing one would take the focus from its button.
  keep(
    list,
    renders.map(({ id, user, proxy }) => ({ id, name: `${personOf(view, user).title}'s ${proxy ? "upload proxy" : "cut"}` })),
    "id",
    ({ id, name }) => row(name, " ", button("Stop", { acts: true, label: `Stop rendering ${name}`, press: () => stop(id, name) })),
  );
  renders.forEach((render, i) => {
    list.children[i].querySelector(".sub").textContent =
      `${span(1000 * render.length)} long · ${render.percent}% · ${render.seconds_left ? `about ${span(1000 * render.seconds_left)} left` : "reading from the backup bucket"}`;
  });
  rendersCard.hidden = !renders.length;
}

/** @type {(id: string, name: string) => Promise<void>} */
async function stop(id, name) {
  if (await ask({ id }, "api/renders/stop")) toast(`Stopped rendering ${name}.`);
  await followRenders();
}
