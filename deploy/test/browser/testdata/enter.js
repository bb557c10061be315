// Evaluated in ComfyUI's page. Opens a workflow, enters values in its widgets, and returns the prompt that Run
// sends. Nothing is queued.
async (/** @type {any} */ workflow, /** @type {{node: string, widget: string, value: string}[]} */ values) => {
  const settle = () => new Promise((done) => setTimeout(done, 700));
  app.canvas.pause_rendering = true; // drawing without a GPU is slow
  await app.loadGraphData(workflow, true, false, "compared", { skipAssetScans: true });
  await settle();
  const root = app.rootGraph;
  for (const { node: address, widget: name, value } of values) {
    let node, widget;
    const hosts = [];
    for (const id of address.split(":")) hosts.push((node = (node?.subgraph ?? root).getNodeById(id)));
    // A widget that is linked to its subgraph's input is edited on the subgraph node.
    for (let input = name; node; node = hosts.at(-1)) {
      hosts.pop();
      widget = node.widgets?.find((w) => w.name === input);
      const slot = node.inputs.findIndex((one) => one.name === input),
        link = slot >= 0 && node.inputs[slot].link != null && node.getInputLink(slot);
      if (!link || !hosts.length) break;
      input = hosts.at(-1).subgraph.inputs[link.origin_slot].name;
    }
    if (!widget) return JSON.stringify({ error: `node ${address} has no widget ${name}` });
    widget.value = typeof widget.value === "string" ? value : JSON.parse(value);
    widget.callback?.(widget.value, app.canvas, node);
  }
  if (values.length) await settle();
  const { fetch } = globalThis;
  let prompt;
  globalThis.fetch = async (address, options) => {
    if (!String(address).endsWith("/prompt") || options?.method !== "POST") return fetch(address, options);
    ({ prompt } = JSON.parse(options.body));
    return Response.json({ node_errors: {} });
  };
  try {
    await app.queuePrompt(0, 1);
  } finally {
    globalThis.fetch = fetch;
  }
  return JSON.stringify({ prompt });
};
