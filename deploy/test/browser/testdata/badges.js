// Evaluated in ComfyUI's page. Opens a workflow, and returns the price badges that the canvas draws on the paid nodes
// that lead to an output: first as saved, and then with some values entered.
async (/** @type {any} */ workflow, /** @type {{node: string, widget: string, value: string}[]} */ values) => {
  app.canvas.pause_rendering = true; // drawing without a GPU is slow
  await app.loadGraphData(workflow, true, false, "compared", { skipAssetScans: true });
  const context = document.createElement("canvas").getContext("2d");
  const nodeAt = (path) => path.split(":").reduce((at, id) => (at.subgraph ?? at).getNodeById(id), app.rootGraph);
  const drawn = (node) => {
    const texts = [];
    context.fillText = (text) => texts.push(text);
    node.drawBadges(context);
    return texts.find((text) => text.includes("credits")) ?? "";
  };
  const badges = async () => {
    const { output } = await app.graphToPrompt();
    const used = new Set(Object.keys(output).filter((id) => nodeAt(id).constructor.nodeData?.output_node));
    const literal = (value) => (Array.isArray(value) ? output[value[0]].inputs.value : value);
    for (const id of used) {
      const { class_type, inputs } = output[id];
      // ComfyUI doesn't run the branch that a switch leaves out.
      const skipped = class_type === "ComfySwitchNode" && { true: "on_false", false: "on_true" }[literal(inputs.switch)];
      for (const [name, value] of Object.entries(inputs)) if (Array.isArray(value) && name !== skipped) used.add(value[0]);
    }
    const paid = [...used].map(nodeAt).filter((node) => node.constructor.nodeData?.api_node);
    paid.forEach(drawn); // This starts the evaluation, which only awaits promises.
    await new Promise((resolve) => setTimeout(resolve));
    return paid.map(drawn);
  };
  const saved = await badges();
  if (!values.length) return JSON.stringify([saved]);
  for (const { node: id, widget: name, value } of values) {
    const node = app.rootGraph.getNodeById(id),
      widget = node?.widgets.find((w) => w.name === name);
    if (!widget) return JSON.stringify([saved]);
    widget.value = typeof widget.value === "string" ? value : JSON.parse(value);
    widget.callback?.(widget.value, app.canvas, node);
  }
  return JSON.stringify([saved, await badges()]);
};
