// Evaluated in ComfyUI's page. Opens a workflow, enters values in its widgets, and returns the prompts that
// Run sends when it picks the first and the last option of each {a|b}. Nothing is queued.
async (/** @type {any} */ workflow, /** @type {{node: string, widget: string, value: string}[]} */ values) => {
  const definitions = structuredClone(workflow.definitions?.subgraphs ?? []);
  app.canvas.pause_rendering = true; // drawing without a GPU is slow
  await app.loadGraphData(workflow, true, false, "compared", { skipAssetScans: true });
  const root = app.rootGraph;

  // The page renumbers inner nodes whose ids are taken, but keeps their order.
  const savedIDs = new Map();
  for (const { id, nodes } of definitions) {
    root.subgraphs.get(id)?.nodes.forEach((node, i) => savedIDs.set(node, String(nodes[i].id)));
  }
  const savedPath = (path) => {
    let graph = root;
    return path
      .split(":")
      .map((id) => {
        const node = graph.getNodeById(id);
        graph = node.subgraph;
        return savedIDs.get(node) ?? id;
      })
      .join(":");
  };

  // An inner node's widget is shown on each subgraph node around it, under the name of the input that feeds it.
  const widgetsFor = (address, name) => {
    const own = root.nodes.find((node) => String(node.id) === address);
    if (own) return [[own, own.widgets.find((w) => w.name === name)]];
    const path = address.split(":");
    if (path.length > 2) {
      // nested subgraphs show none of their widgets at the top
      const node = path.reduce((at, id) => (at.subgraph ?? at).nodes.find((n) => (savedIDs.get(n) ?? String(n.id)) === id), root);
      return [[node, node.widgets.find((w) => w.name === name)]];
    }
    const [inner, outer] = path.reverse();
    const holds = (host) => host.subgraph?.nodes.some((node) => savedIDs.get(node) === inner);
    const type = outer ? root.getNodeById(outer).type : definitions.find((d) => d.nodes.some((node) => String(node.id) === inner)).id;
    return root.nodes
      .filter((host) => host.type === type && holds(host))
      .map((host) => {
        const node = host.subgraph.nodes.find((n) => savedIDs.get(n) === inner);
        const link = node.getInputLink(node.inputs.findIndex((input) => input.name === name));
        if (!link) return [node, node.widgets.find((w) => w.name === name)];
        return [host, host.widgets.find((w) => w.name === host.subgraph.inputs[link.origin_slot].name)];
      });
  };
  for (const { node: address, widget: name, value } of values) {
    for (const [node, widget] of widgetsFor(address, name)) {
      if (!widget) return JSON.stringify({ error: `node ${address} has no widget ${name}` });
      // A list can mix texts and numbers, as Create Video's bit depth does.
      const options = Array.isArray(widget.options?.values) ? widget.options.values : [];
      const typed = options.find((option) => String(option) === value) ?? (typeof widget.value === "string" ? value : JSON.parse(value));
      widget.value = typed;
      widget.callback?.(typed, app.canvas, node);
    }
  }

  const prompts = [];
  const keep = ({ output }) => {
    const entries = Object.entries(output).map(([id, node]) => {
      const inputs = Object.entries(node.inputs).map(([name, v]) => [name, Array.isArray(v) ? [savedPath(v[0]), v[1]] : v]);
      return [savedPath(id), { class_type: node.class_type, inputs: Object.fromEntries(inputs) }];
    });
    prompts.push(Object.fromEntries(entries));
  };
  const { random } = Math;
  const { queuePrompt } = app.api;
  try {
    Math.random = () => 0;
    keep(await app.graphToPrompt());
    Math.random = () => 0.999 + random() / 1000;
    app.api.queuePrompt = async (_, prompt) => {
      keep(prompt);
      return { node_errors: {} };
    };
    await app.queuePrompt(0, 1);
  } finally {
    Math.random = random;
    app.api.queuePrompt = queuePrompt;
  }
  return JSON.stringify({ prompts });
};
