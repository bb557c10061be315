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
 * so nodes without a partner of the same id are paired by their contents, then by title and class.
 * @param {GraphNode[]} a
 * @param {GraphNode[]} b
 * @returns {Map<GraphNode, GraphNode>}
 */
function pairNodes(a, b) {
  const literals = (n) => n.inputs.filter((input) => input.from === undefined).map((input) => [input.name, input.value]).sort();
  const keys = [(n) => [n.id], (n) => [n.title, literals(n)], (n) => [n.title], () => []];
  const pairs = new Map(), taken = new Set();
  for (const keyOf of keys) {
    const key = (n) => JSON.stringify([n.class, ...keyOf(n)]);
    const free = Map.groupBy(b.filter((n) => !taken.has(n)).reverse(), key);
    for (const n of a.filter((one) => !pairs.has(one))) {
      const partner = free.get(key(n))?.pop();
      if (!partner) continue;
      pairs.set(n, partner);
      taken.add(partner);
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
  return {
    byId: new Map(nodes.map((n) => [n.id, n])),
    label: (n) => (byTitle.get(n.title).length > 1 ? `${n.title} #${n.id}` : n.title),
  };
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
  const pairs = pairNodes(a, b), graphA = indexNodes(a), graphB = indexNodes(b);
  const equal = (x, y) => {
    if (!x || !y || (x.from === undefined) !== (y.from === undefined)) return false;
    if (x.from === undefined) return x.value === y.value && (!x.version || !y.version || x.version === y.version);
    const source = graphA.byId.get(x.from);
    return x.slot === y.slot && (source ? pairs.get(source)?.id : x.from) === y.from;
  };
  const rows = [], unusedRows = [];
  const add = (unused, label, x, y) => (unused ? unusedRows.push([`${label} (not used)`, x, y]) : rows.push([label, x, y]));

  for (const nodeA of a.filter((n) => pairs.has(n))) {
    const nodeB = pairs.get(nodeA);
    const [inputsA, inputsB] = [nodeA, nodeB].map((n) => new Map(n.inputs.map((input) => [input.name, input])));
    for (const name of new Set([...inputsA.keys(), ...inputsB.keys()])) {
      const x = inputsA.get(name), y = inputsB.get(name);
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
