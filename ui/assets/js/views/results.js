// What somebody's jobs have made: small pictures, each opens large or goes to this computer.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { at, headers, sentence } from "../tab.js";
import { bytes, clock } from "../words.js";

let of = ""; // whose
let list = [];

/** loadResults asks for somebody's results; loaded is called when they are there. */
export async function loadResults(name, loaded) {
  if (of !== name) list = [];
  of = name;
  const [why, jobs] = await get(`api/results?of=${encodeURIComponent(name)}`);
  if (of !== name || why) return;
  list = jobs.flatMap((j) => j.files.map((f) => ({ ...f, title: j.title, ended: j.ended }))).slice(0, 12);
  loaded();
}

/** resultsOf are those that have been loaded, null if there are none. */
export const resultsOf = (name) => (of === name && list.length ? list : null);

const fetchFile = (f, width) => fetch(at(`api/result?id=${encodeURIComponent(f.id)}${width ? `&w=${width}` : ""}`), { headers: headers() });

/** small is a picture of a file, drawn when it has arrived. */
function small(f, width, alt) {
  const canvas = el("canvas", { role: "img", "aria-label": alt });
  fetchFile(f, width)
    .then((r) => (r.ok ? r.blob() : Promise.reject()))
    .then(createImageBitmap)
    .then((bitmap) => {
      canvas.width = bitmap.width;
      canvas.height = bitmap.height;
      canvas.getContext("2d").drawImage(bitmap, 0, 0);
      canvas.dataset.drawn = "result";
      bitmap.close();
    })
    .catch(() => {}); // its name stands beside it
  return canvas;
}

export const takes = (files) =>
  el("section", el("h3", "Results"), el("ul.takes", files.map((f) =>
    el("li", el("button.take", { type: "button", title: f.name, onclick: () => open(f) }, small(f, 320, f.name), el("span.small.cut", f.title || f.name))))));

async function save(f) {
  const r = await fetchFile(f);
  if (!r.ok) return toast(sentence(r, await r.json().catch(() => ({}))), { bad: true });
  const url = URL.createObjectURL(await r.blob());
  el("a", { href: url, download: f.name }).click();
  return setTimeout(() => URL.revokeObjectURL(url), 60_000);
}

function open(f) {
  dialog({
    title: f.title || f.name, wide: true,
    body: [el("div.large", small(f, 1280, f.name)), el("p.quiet", `${f.name}, ${bytes(f.bytes)}, ${clock(f.ended)}`)],
    also: [button("Save on this computer", { icon: "down", press: () => save(f) })],
  });
}
