// Models of the open workflow: what their licence does not allow this workshop, and what Download does at a
// missing one. On a participant's laptop it would be of no use: jobs run on the workshop's machines.
import { api } from "../../scripts/api.js";
import { app } from "../../scripts/app.js";

const wanted = new Map(); // by link: { name, folder, link, words }
const read = new Set(); // licences, by their model
let licences = {}, loaded = [];

export function nodes() {
  const graph = app.rootGraph ?? app.graph;
  return [graph, ...(graph?.subgraphs?.values() ?? [])].flatMap((g) => g?.nodes ?? []);
}

const plain = (link) => link.split("?")[0];

/** meant are the workflow's models that a link leads to, or to whose page: pages open that of a gated one. */
function meant(link) {
  const named = nodes().flatMap((n) => n.properties?.models ?? []).filter((m) => typeof m.url === "string");
  return named.filter((m) => plain(m.url) === plain(link) || m.url.startsWith(`${link}/resolve/`));
}

/** followModels calls changed when the cards are others. */
export function followModels(changed) {
  // Frontends 1.37 to 1.62 make a link that is in no page and click it, so no event is heard of it.
  const click = HTMLAnchorElement.prototype.click;
  HTMLAnchorElement.prototype.click = function () {
    const found = this.isConnected || this.origin === location.origin ? [] : meant(this.href);
    if (!found.length) return click.call(this);
    for (const m of found) wanted.set(m.url, { name: m.name, folder: m.directory, link: m.url });
    changed();
    if (document.querySelector(".p-dialog-mask")) { // older frontends list missing models in a dialog, which covers our cards
      const detail = "Close this dialog, then request the model from the inbox in the lower left corner.";
      app.extensionManager.toast.add({ severity: "info", summary: "Models must be downloaded to the workshop's GPU machines", detail, life: 8000 });
    }
  };
  let asked = 0;
  setInterval(async () => {
    if (document.hidden || !app.extensionManager?.workflow?.activeWorkflow) return;
    const values = nodes().flatMap((n) => (n.mode ? [] : n.widgets ?? [])).map((w) => w.value);
    const now = values.filter((v) => typeof v === "string" && /\.(safetensors|gguf|ckpt|pth?)$/i.test(v));
    if (now.length && Date.now() - asked > 60_000) {
      asked = Date.now();
      licences = await api.fetchApi("/workshop/models/licences").then((r) => r.json()).catch(() => licences);
    }
    const marked = [...new Set(now)].filter((name) => licences[name]);
    if (String(marked) === String(loaded)) return;
    loaded = marked;
    changed();
  }, 2000);
}

export function models(_, ask) {
  const licence = (name) => ({ key: `licence ${name}`, text: licences[name], buttons: [{ words: "OK", press: () => read.add(name) }] });
  const missing = (m) => {
    const way = (words, path) => ({ words, press: async () => (m.words = (await ask(path, m)).words) });
    const ways = m.words ? [] : [way("Ask instructor", "/workshop/models/ask"), way("Add to my models", "/workshop/models")];
    return {
      key: `model ${m.link}`, urgent: true, text: m.words ?? `${m.name} needs to be downloaded to the workshop's GPU machines, not to your computer.`,
      buttons: [...ways, { words: m.words ? "OK" : "Not now", press: () => wanted.delete(m.link) }],
    };
  };
  return [...loaded.filter((name) => !read.has(name)).map(licence), ...[...wanted.values()].map(missing)];
}
