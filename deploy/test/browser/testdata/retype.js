// Evaluated in ComfyUI's page. Opens a workflow, types a prompt and a seed into the fields that a
// user would pick, and returns what Run would queue. It goes by labels and never follows a link,
// so it shares no reasoning with the code that records a take's facts.
async (workflow, prompt, seed) => {
  await app.loadGraphData(workflow, true, false, "facts", { skipAssetScans: true });
  const fields = [];
  const collect = (graph, depth) => {
    for (const node of graph.nodes.filter((n) => n.mode === 0 && !/Note|Preview/.test(n.type))) {
      for (const widget of node.widgets ?? []) {
        const input = node.inputs?.find((i) => i.widget?.name === widget.name);
        const title = node.subgraph ? "" : node.title;
        if (input?.link == null)
          fields.push({ node, widget, depth, label: `${title} ${input?.label ?? widget.label ?? ""} ${widget.name}` });
      }
      if (node.subgraph) collect(node.subgraph, depth + 1);
    }
  };
  collect(app.rootGraph, 0);

  // The outermost prompt box that is not the negative one; of several, the one with the longest text.
  const negativeWords = /^(色调艳丽|过曝|blurry|low quality|bad quality|pc game|watermark|text, watermark)/i;
  const box = fields
    .filter((f) => f.widget.type === "customtext")
    .filter((f) => !/negative|system|regex|per_line|expression|sigmas|json/i.test(f.label) && !negativeWords.test(f.widget.value))
    .sort((a, b) => a.depth - b.depth || b.widget.value.length - a.widget.value.length)[0];

  // The outermost seed; of several, the one that is set to randomize, then the first to run.
  const randomized = (f) => Number(f.node.widgets.some((w) => w.value === "randomize"));
  const number = fields
    .filter((f) => typeof f.widget.value === "number" && /(^|[ _])seed\b/i.test(f.label) && !/sampling_mode/.test(f.widget.name))
    .sort((a, b) => a.depth - b.depth || randomized(b) - randomized(a) || a.node.order - b.node.order)[0];

  for (const [field, value] of [
    [box, prompt],
    [number, seed],
  ]) {
    if (!field) throw new Error(`no field for ${value}`);
    field.widget.value = value;
    field.widget.callback?.(value);
  }
  const queued = await app.graphToPrompt();
  return JSON.stringify({ prompt: queued.output, workflow: queued.workflow, fields: [box.label, number.label] });
};
