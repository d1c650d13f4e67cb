// The operator graph of a job, as SVG. The layout changes only when the graph's shape changes.

import { fill, h, svg } from "./dom.js";
import { compact, number, shorten } from "./format.js";
import { layOut } from "./graph-layout.js";
import { operatorTable } from "./job-tables.js";
import { operatorName } from "./operator-names.js";
import { button, card, emptyState } from "./widgets.js";

const NODE_WIDTH = 188;
const NODE_HEIGHT = 58;
const MARGIN = 4;
const SMALLEST_SCALE = 0.8;

function counts({ role, records_in: received, records_out: sent }) {
  if (role === "source") return `${compact(sent)} read`;
  if (role === "sink") return `${compact(received)} written`;
  return `${compact(received)} → ${compact(sent)}`;
}

function drawNode(node, { x, y }, holdsWatermark) {
  // All panels of a job share one topic, so the name of its state identifies a panel.
  const panel = node.name === "dashboard" && node.state?.replace(/^dashboard\./, "");
  const details = panel || node.topic || node.state || node.details;
  const tooltip = [
    node.name,
    node.details,
    node.state && `State: ${node.state}`,
    `${number(node.records_in)} records in, ${number(node.records_out)} out`,
    holdsWatermark && "This operator has the lowest watermark.",
  ];
  // Text that may be wider than the node is condensed.
  const text = (kind, baseline, content, fitting = Infinity) => {
    const fit = { textLength: NODE_WIDTH - 24, lengthAdjust: "spacingAndGlyphs" };
    const position = { x: 12, y: baseline, ...(content.length > fitting && fit) };
    return svg(`text.${kind}`, position, content);
  };
  return svg(
    "g.operator",
    { transform: `translate(${x} ${y})`, "data-operator": node.id, "data-role": node.role },
    svg("title", shorten(tooltip.filter(Boolean).join("\n"), 1000)),
    svg("rect", { width: NODE_WIDTH, height: NODE_HEIGHT, rx: 8 }),
    text("name", details ? 18 : 25, shorten(operatorName(node), 26), 20),
    details && text("details", 33, shorten(details, 32), 27),
    text("counts", details ? 49 : 43, counts(node)),
    svg("text.stage", { x: NODE_WIDTH - 10, y: details ? 49 : 43 }, `stage ${node.stage}`),
  );
}

function legend() {
  const entry = (kind, text) => h("span.nowrap", h(`span.swatch.${kind}`), text);
  return h(
    "div.graph-legend.muted",
    entry("source", "Source"),
    entry("sink", "Sink"),
    entry("shuffle", "Shuffle between lanes"),
    h("span", "Counts are records in → out."),
  );
}

/** A card that shows the operators as a graph or as a table. */
export class JobGraph {
  #shape = "";
  #layout = null;
  #edges = svg("g.edges");
  #nodes = svg("g");
  #image;
  #table = operatorTable();
  #scroller;
  #figure;
  #isTable = false;
  #toggle = button("", () => this.#show(!this.#isTable), "small");
  #missing = emptyState(
    "No operator graph",
    "The graph appears when a lane reports it. Rebuild a job that was built with an older version.",
  );

  constructor() {
    const size = { markerWidth: 6, markerHeight: 8, markerUnits: "userSpaceOnUse" };
    const head = svg("path", { d: "M0 0L6 4L0 8Z" });
    const arrow = svg("marker", { id: "arrow", ...size, refX: 1, refY: 4, orient: "auto" }, head);
    const role = { role: "img", "aria-label": "Operator graph. The table has the same operators." };
    this.#image = svg("svg", role, svg("defs", arrow), this.#edges, this.#nodes);
    const region = { tabindex: 0, role: "region", "aria-label": "Operator graph" };
    this.#scroller = h("div.graph", region, this.#image);
    this.#figure = h("div", this.#scroller, legend());
    const parts = [this.#figure, this.#table.element, this.#missing];
    this.element = card(["Operators", this.#toggle], parts);
  }

  /** `graph` can be null. `slowest` names the operator with the lowest watermark. */
  update(graph, slowest) {
    if (!graph?.nodes.length) {
      this.#shape = "";
      return this.#show(this.#isTable);
    }
    const ids = graph.nodes.map((node) => node.id);
    const shape = JSON.stringify([ids, graph.edges]);
    if (shape !== this.#shape) this.#drawEdges(layOut(ids, graph.edges, NODE_WIDTH, NODE_HEIGHT));
    this.#shape = shape;
    const nodes = graph.nodes.map((node) => {
      const isSlowest = Boolean(slowest) && node.state === slowest;
      return drawNode(node, this.#layout.positions.get(node.id), isSlowest);
    });
    fill(this.#nodes, nodes);
    this.#table.update(graph.nodes);
    this.#show(this.#isTable);
  }

  #drawEdges(layout) {
    this.#layout = layout;
    const [width, height] = [layout.width + 2 * MARGIN, layout.height + 2 * MARGIN];
    this.#image.setAttribute("viewBox", `${-MARGIN} ${-MARGIN} ${width} ${height}`);
    this.#image.style.setProperty("max-width", `${width}px`);
    this.#image.style.setProperty("min-width", `${width * SMALLEST_SCALE}px`);
    const edges = layout.edges.map(({ path, shuffle }) =>
      svg("path", { d: path, class: shuffle && "shuffle", "marker-end": "url(#arrow)" }),
    );
    fill(this.#edges, edges);
    // On a narrow screen, the graph starts scrolled to its first source.
    requestAnimationFrame(() => {
      const [{ x }] = layout.positions.values();
      const center = ((x + NODE_WIDTH / 2) / width) * this.#scroller.scrollWidth;
      this.#scroller.scrollLeft = center - this.#scroller.clientWidth / 2;
    });
  }

  #show(isTable) {
    const hasGraph = this.#shape !== "";
    this.#isTable = isTable;
    this.#figure.hidden = !hasGraph || isTable;
    this.#table.element.hidden = !hasGraph || !isTable;
    this.#toggle.hidden = !hasGraph;
    this.#missing.hidden = hasGraph;
    fill(this.#toggle, isTable ? "Show graph" : "Show table");
  }
}
