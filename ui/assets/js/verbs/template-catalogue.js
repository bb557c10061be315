// Browsing ComfyUI's official templates, and adding one.
import { el } from "../dom.js";
import { get, post } from "../feed.js";
import { button } from "../parts/button.js";
import { chooser } from "../parts/dialog.js";
import { pill } from "../parts/pill.js";
import { view } from "../store.js";
import { bytes, count } from "../words.js";
import { operation } from "./do.js";
import { openDialog } from "./form.js";
import { addFromComfyUI, chooseFiles, review } from "./templates.js";

/** @typedef {API.OfficialtemplatesEntry} Entry */

const PAGE = 24; // templates shown in a section until Show all is pressed

/** @type {(entry: Entry) => boolean} */
const isAdded = (entry) => view.templates.some((/** @type {{ name: string }} */ t) => t.name === entry.name);

/**
 * load shows a request's progress in place, and then its answer, or its failure with a Retry button.
 * @param {HTMLElement} place
 * @param {string} waiting
 * @param {() => Promise<any[]>} request Resolves to the reason for a failure, or "", and the answer.
 * @param {(answer: any) => void} show
 */
async function load(place, waiting, request, show) {
  place.replaceChildren(el("p.quiet", { role: "status" }, waiting));
  const [why, answer] = await request();
  if (!why) return show(answer);
  const retry = button("Retry", { press: () => load(place, waiting, request, show) });
  return place.replaceChildren(el("div.trouble", { "data-tone": "bad" }, el("p", { "aria-live": "polite" }, why), el("div.line", retry)));
}

/** @type {(entry: Entry, added?: () => void) => void} Loads an official template, and offers to add it. */
function choose({ name, title, description }, added) {
  const place = el("div"),
    box = openDialog({ title, body: [el("p", description), place] });
  load(
    place,
    "Checking its models and licences…",
    () => post({ name }, "api/templates/official/preview"),
    (choice) => review({ name, title, file: choice.file }, { official: name, choice, description, added, loading: box }),
  );
}

/** @type {(entry: Entry, press: () => void) => HTMLElement} */
const card = (entry, press) =>
  el(
    "li",
    el(
      "button",
      { type: "button", "data-official": entry.name, onclick: press },
      el("b", entry.title),
      el("span.sub", entry.description),
      el(
        "span.line.wrap",
        entry.paid ? pill("Paid service", "hold") : pill("Uses your GPUs"),
        isAdded(entry)
          ? pill("Added", "go")
          : !entry.suggested && entry.size > 0 && el("span.quiet.small", `${bytes(entry.size)} of models`),
        entry.not_in_eu && pill("Not licensed in the EU", "bad"),
      ),
    ),
  );

/** @type {(text: string) => string} So that "ltx 2" finds LTX-2, and "image-to-video" finds Image to Video. */
const searchable = (text) => text.toLowerCase().replace(/[-_:\s]+/g, " ");

/** @type {(entries: Entry[], query: string, open: (entry: Entry) => void) => HTMLElement[]} */
function sections(entries, query, open) {
  const words = searchable(query).split(" ");
  const found = entries.filter((e) => {
    const text = searchable([e.name, e.title, e.description, ...e.tags, ...e.families].join(" "));
    return words.every((word) => text.includes(word));
  });
  if (!found.length) return [el("p.quiet", "No templates match your search.")];
  const sectionOf = (/** @type {Entry} */ e) =>
    e.suggested && !isAdded(e) ? "Suggested" : ({ video: "Video", image: "Image", audio: "Audio" }[e.kind] ?? "Other");
  return ["Suggested", "Video", "Image", "Audio", "Other"].flatMap((name) => {
    const all = found.filter((e) => sectionOf(e) === name),
      cards = (/** @type {Entry[]} */ some) => some.map((e) => card(e, () => open(e)));
    const shown = el("ul", cards(all.slice(0, PAGE)));
    const more =
      all.length > PAGE &&
      el(
        "div.line",
        button(`Show all ${all.length}`, {
          press: () => {
            shown.append(...cards(all.slice(PAGE)));
            shown.children[PAGE].firstChild.focus();
            more.remove();
          },
        }),
      );
    const hint = name === "Suggested" && el("p.quiet", "These need only the models that your workshop already uses.");
    return all.length ? [el("section.stack", { "aria-label": name }, el("div", el("h2", name), hint), shown, more)] : [];
  });
}

/** browseCatalogue opens the official catalogue, which the server downloads on first use. */
const browseCatalogue = operation("catalogue.list", () => {
  const place = el("div.catalogue.stack");
  const box = openDialog({ title: "Official templates", wide: true, body: place });
  load(
    place,
    "Loading the catalogue… The first time can take a minute.",
    () => get("api/templates/official"),
    ({ templates, skipped, fallback }) => {
      const results = el("div.stack");
      const draw = () => results.replaceChildren(...sections(templates, search.value, (entry) => choose(entry, () => box.close())));
      const search = el("input", {
        type: "search",
        "aria-label": "Search templates",
        placeholder: `Search ${count(templates.length, "template")}`,
        oninput: draw,
      });
      place.replaceChildren(
        search,
        fallback
          ? el("p.quiet.small", "The catalogue for your ComfyUI version couldn't be downloaded. These templates may be older or newer.")
          : "",
        results,
        skipped ? el("p.quiet.small", `${count(skipped, "entry", "entries")} in the catalogue couldn't be read.`) : "",
      );
      draw();
      search.focus();
    },
  );
});

/** @typedef {(listing: API.OfficialtemplatesListing) => string} Selector Returns the name of a template. */

/** Previews one official template, and offers to add it. */
export const offerOfficial = operation(
  "catalogue.preview",
  (/** @type {Selector} */ select, /** @type {() => void} */ added = undefined) => {
    const place = el("div"),
      box = openDialog({ title: "Official template", body: place });
    load(
      place,
      "Loading the catalogue… The first time can take a minute.",
      () => get("api/templates/official"),
      (listing) => {
        const entry = listing.templates.find((/** @type {Entry} */ e) => e.name === select(listing));
        if (!entry)
          return place.replaceChildren(
            el("p", "This template is no longer in ComfyUI's catalogue. You can choose another on the Templates page."),
          );
        box.addEventListener("close", () => choose(entry, added));
        return box.close();
      },
    );
  },
);

/** Asks where a new template comes from. */
export const addTemplate = operation("templates.add", () =>
  chooser("Add a template", [
    { words: "Browse official templates", hint: "Ready-made video, image and audio workflows from ComfyUI.", run: browseCatalogue },
    { words: "Upload a workflow", hint: "A file exported from ComfyUI, or an image or video that it saved.", run: chooseFiles },
    { words: "From My ComfyUI", hint: "A workflow that you saved in this workshop.", run: addFromComfyUI },
    !view.templates.some((t) => t.makes === "image" && t.loads_image && !t.hidden) && {
      words: "Suggested: image from references",
      hint: "Lets participants keep a character the same across shots.",
      run: () => offerOfficial((listing) => listing.for_references),
    },
  ]),
);
