// Lists every input that differs between the graphs of two takes.

/**
 * @typedef {object} GraphInput
 * @property {string} name
 * @property {string} value
 * @property {string} [version] tells apart two files of one name
 * @property {string} [from] the id of the linked node
 * @property {number} [slot]
 *
 * @typedef {object} GraphNode
 * @property {string} id
 * @property {string} class
 * @property {string} title
 * @property {boolean} [unused] the node does not feed the take
 * @property {GraphInput[]} inputs
 */

/**
 * Pairs the nodes of A with those of B. Ids change when nodes are pasted or moved into a subgraph,
 * so nodes without a partner of the same id are paired by what they feed, and failing that by their
 * contents, their title or their class.
 * @param {GraphNode[]} a
 * @param {GraphNode[]} b
 * @returns {Map<GraphNode, GraphNode>}
 */
function pairNodes(a, b) {
  const [inA, inB] = [a, b].map((nodes) => indexNodes(nodes).byId);
  const pairs = new Map(),
    taken = new Set(),
    unvisited = [];
  const pair = (x, y) => {
    if (!x || x.class !== y?.class || pairs.has(x) || taken.has(y)) return;
    pairs.set(x, y);
    taken.add(y);
    unvisited.push(x);
  };
  const pairSources = () => {
    while (unvisited.length) {
      const n = unvisited.shift();
      const sources = new Map(pairs.get(n).inputs.map((input) => [input.name, input.from]));
      for (const input of n.inputs) pair(inA.get(input.from), inB.get(sources.get(input.name)));
    }
  };
  for (const n of a) pair(n, inB.get(n.id));
  pairSources();

  const literals = (n) =>
    n.inputs
      .filter((input) => input.from === undefined)
      .map((input) => [input.name, input.value])
      .sort();
  const consumed = new Set(a.flatMap((n) => n.inputs.map((input) => input.from)));
  for (const nodes of [a.filter((n) => !consumed.has(n.id)), a]) {
    // outputs first, because their sources follow from them
    for (const keyOf of [(n) => [n.title, literals(n)], (n) => [n.title], () => []]) {
      const key = (n) => JSON.stringify([n.class, ...keyOf(n)]);
      const candidates = Map.groupBy(b.toReversed(), key);
      for (const n of nodes) {
        const list = candidates.get(key(n)) ?? [];
        while (list.length && !pairs.has(n)) pair(n, list.pop());
        pairSources();
      }
    }
  }
  return pairs;
}

/**
 * Indexes a graph, and labels its nodes by title, with the id where several have the same title.
 * @param {GraphNode[]} nodes
 * @returns {{byId: Map<string, GraphNode>, label: (n: GraphNode) => string}}
 */
function indexNodes(nodes) {
  const byTitle = Map.groupBy(nodes, (n) => n.title);
  return { byId: new Map(nodes.map((n) => [n.id, n])), label: (n) => (byTitle.get(n.title).length > 1 ? `${n.title} #${n.id}` : n.title) };
}

/**
 * @param {GraphInput | undefined} input
 * @param {ReturnType<typeof indexNodes>} graph
 * @param {GraphInput} [other] the same input in the other take
 * @returns {string}
 */
function describe(input, graph, other) {
  if (!input) return "";
  if (input.from === undefined) {
    return input.version && input.value === other?.value ? `${input.value} (version ${input.version})` : input.value;
  }
  const source = graph.byId.get(input.from);
  return `From ${source ? graph.label(source) : `node ${input.from}`}${input.slot ? `, output ${input.slot + 1}` : ""}`;
}

/**
 * Lists changed and rewired inputs, then added and removed nodes, then the changes to nodes that
 * feed neither take.
 * @param {GraphNode[]} a
 * @param {GraphNode[]} b
 * @param {(name: string) => string} inputLabel
 * @returns {[string, string, string][]} rows of [label, A, B]; "" stands for none
 */
export function graphDifferences(a, b, inputLabel) {
  const pairs = pairNodes(a, b),
    graphA = indexNodes(a),
    graphB = indexNodes(b);
  const equal = (x, y) => {
    // After a node has shown a result, the frontend sends its preview widget as an empty input.
    if (!x || !y) return !(x ?? y).value && (x ?? y).from === undefined;
    if ((x.from === undefined) !== (y.from === undefined)) return false;
    if (x.from === undefined) return x.value === y.value && (!x.version || !y.version || x.version === y.version);
    const source = graphA.byId.get(x.from);
    return x.slot === y.slot && (source ? pairs.get(source)?.id : x.from) === y.from;
  };
  const rows = [],
    unusedRows = [];
  const add = (unused, label, x, y) => (unused ? unusedRows.push([`${label} (not used)`, x, y]) : rows.push([label, x, y]));

  for (const nodeA of a.filter((n) => pairs.has(n))) {
    const nodeB = pairs.get(nodeA);
    const [inputsA, inputsB] = [nodeA, nodeB].map((n) => new Map(n.inputs.map((input) => [input.name, input])));
    for (const name of new Set([...inputsA.keys(), ...inputsB.keys()])) {
      const x = inputsA.get(name),
        y = inputsB.get(name);
      if (equal(x, y)) continue;
      const label = name === "value" ? graphA.label(nodeA) : `${graphA.label(nodeA)}: ${inputLabel(name)}`;
      add(nodeA.unused && nodeB.unused, label, describe(x, graphA, y), describe(y, graphB, x));
    }
  }

  const summary = (n, graph) => n.inputs.map((input) => `${inputLabel(input.name)}: ${describe(input, graph)}`).join("; ") || n.class;
  const paired = new Set(pairs.values());
  for (const n of a.filter((one) => !pairs.has(one))) add(n.unused, `${graphA.label(n)} (only in A)`, summary(n, graphA), "");
  for (const n of b.filter((one) => !paired.has(one))) add(n.unused, `${graphB.label(n)} (only in B)`, "", summary(n, graphB));
  return [...rows, ...unusedRows];
}
