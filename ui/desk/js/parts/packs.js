// Packs of custom nodes, on the page of uploads: those that one has asked for, and those that everybody has.
import { button, dialog, el, keep, toast } from "./dom.js";
import { get, post } from "./gate.js";

const list = el("ul.rows");

const draw = (said) => keep(list, said.packs, "name", (p) =>
  el("li", el("b", p.name), el("p.quiet", p.words[0].toUpperCase() + p.words.slice(1))));

function askForOne() {
  const name = el("input", { required: true, autofocus: true });
  dialog({
    title: "Request a node pack", yes: "Send request", body: el("label", "Node pack name, link or node name", name),
    do: async () => {
      const said = name.reportValidity() && await post("packs", { name: name.value }).catch((e) => void toast(e.message, null, "bad"));
      if (said) draw(said);
      return Boolean(said);
    },
  });
}

export const myPacks = el("section.stack",
  el("div.line", el("h2.grow", "Custom nodes"), button("Request node pack", { icon: "plus", acts: true, press: askForOne })),
  el("p.quiet", "Your instructor reviews each node pack before it's installed for everyone."), list);

export async function readPacks() {
  if (!document.hidden) await get("packs").then(draw, () => {});
  setTimeout(readPacks, 10_000);
}
