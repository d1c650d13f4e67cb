// Lays out a directed acyclic graph in layers from top to bottom (the Sugiyama method).

const NODE_GAP = 24;
const LAYER_GAP = 32;
const BEND_WIDTH = 4;
const SWEEPS = 12;

const mean = (values) => values.reduce((sum, value) => sum + value, 0) / values.length;

/** Puts each node one layer below its lowest input, and each source just above its first user. */
function assignLayers(ids, edges) {
  const layers = new Map(ids.map((id) => [id, 0]));
  for (const id of ids) {
    for (const { from } of edges.filter((edge) => edge.to === id)) {
      layers.set(id, Math.max(layers.get(id), layers.get(from) + 1));
    }
  }
  for (const id of ids.filter((candidate) => layers.get(candidate) === 0)) {
    const users = edges.filter((edge) => edge.from === id).map((edge) => layers.get(edge.to));
    if (users.length > 0) layers.set(id, Math.min(...users) - 1);
  }
  return layers;
}

/**
 * Moves the items of a layer as close as possible to their `target`, in order and without overlap.
 * Neighbors that collide are merged into a block, which is centered on their mean target.
 */
function place(layer) {
  const blocks = [];
  let offset = 0;
  for (const item of layer) {
    item.offset = offset + item.width / 2;
    offset += item.width + NODE_GAP;
    let block = { items: [item], start: item.target - item.offset };
    while (blocks.length > 0 && blocks.at(-1).start > block.start) {
      const items = [...blocks.pop().items, ...block.items];
      block = { items, start: mean(items.map((member) => member.target - member.offset)) };
    }
    blocks.push(block);
  }
  for (const { items, start } of blocks) {
    for (const item of items) item.x = start + item.offset;
  }
}

/** Orders and places each layer by the mean position of its neighbors on one side. */
function sweep(layers, side) {
  for (const layer of side === "above" ? layers : [...layers].reverse()) {
    for (const item of layer) {
      item.target = item[side].length > 0 ? mean(item[side].map(({ x }) => x)) : item.x;
    }
    place(layer.sort((left, right) => left.target - right.target));
  }
}

/** Returns an SVG path through a chain of items. An edge passes a layer in a vertical line. */
function route(chain, height) {
  let path = `M${chain[0].x} ${chain[0].y + height}`;
  chain.slice(1).forEach((item, index) => {
    const middle = item.y - LAYER_GAP / 2;
    // The last pixels are straight, so that the arrowhead points down.
    path += `C${chain[index].x} ${middle} ${item.x} ${middle - 6} ${item.x} ${item.y - 6}`;
    path += `V${index === chain.length - 2 ? item.y - 5 : item.y + height}`;
  });
  return path;
}

/**
 * Takes node IDs in topological order, edges `{from, to}` and the size of a node. Returns the
 * total `width` and `height`, `positions` (ID to the top left `{x, y}`) and edges with a `path`.
 */
export function layOut(ids, allEdges, width, height) {
  const ranks = new Map(ids.map((id, rank) => [id, rank]));
  const edges = allEdges.filter(({ from, to }) => ranks.get(from) < ranks.get(to));
  const depths = assignLayers(ids, edges);
  const layers = [];
  const add = (depth, itemWidth) => {
    const y = depth * (height + LAYER_GAP);
    const item = { x: 0, y, width: itemWidth, above: [], below: [] };
    (layers[depth] ??= []).push(item);
    return item;
  };
  const nodes = new Map(ids.map((id) => [id, add(depths.get(id), width)]));
  const chains = edges.map(({ from, to }) => {
    const chain = [nodes.get(from)];
    for (let depth = depths.get(from) + 1; depth <= depths.get(to); depth++) {
      const item = depth === depths.get(to) ? nodes.get(to) : add(depth, BEND_WIDTH);
      item.above.push(chain.at(-1));
      chain.at(-1).below.push(item);
      chain.push(item);
    }
    return chain;
  });
  const filled = layers.filter(Boolean);
  for (let pass = 0; pass <= SWEEPS; pass++) sweep(filled, pass % 2 === 0 ? "above" : "below");

  const items = filled.flat();
  const left = Math.min(...items.map((item) => item.x - item.width / 2));
  for (const item of items) item.x = Math.round(item.x - left);
  return {
    width: Math.max(0, ...items.map((item) => item.x + item.width / 2)),
    height: Math.max(0, ...items.map((item) => item.y + height)),
    positions: new Map([...nodes].map(([id, { x, y }]) => [id, { x: x - width / 2, y }])),
    edges: edges.map((edge, index) => ({ ...edge, path: route(chains[index], height) })),
  };
}
