// The page `/brokers`: nodes with their replicas, disks and settings, and running reassignments.

import { fill, h } from "./dom.js";
import { bytes, number } from "./format.js";
import { settingsCard } from "./settings-card.js";
import { numberColumn, Table } from "./table.js";
import { tableCard } from "./table-card.js";
import { diskMeter, followUsage, usageTiles } from "./usage.js";
import { badge, button, card, emptyState, link, openDialog, stateBadge, tile } from "./widgets.js";

const address = ({ host, port }) => (host === null ? null : h("code", `${host}:${port}`));
const controller = (role) => role && badge(role, role === "active" ? "info" : "neutral");
export const NODE_COLUMNS = [
  { title: "Node", cell: (node) => node.id },
  { title: "Broker", cell: (node) => stateBadge(node.broker) },
  { title: "Controller", cell: (node) => controller(node.controller) },
  { title: "Address", cell: address },
  { title: "Rack", cell: (node) => node.rack },
];

const MOVE_COLUMNS = [
  { title: "Topic", wrap: true, cell: ({ topic }) => link("/topic", { name: topic }) },
  numberColumn("Partition", "partition", String),
  { title: "From brokers", cell: (move) => move.from.join(", ") },
  { title: "To brokers", cell: (move) => move.to.join(", ") },
  numberColumn("Size of the copy", "bytes", bytes),
];

function openSettings(page, id) {
  const settings = settingsCard(page, "broker", id);
  const title = `Broker ${id}`;
  const close = button("Close", () => dialog.close(), "small");
  const heading = h("div.row.spread", h("h2", title), close);
  const dialog = openDialog(page, title, h("div.stack", heading, settings.element));
  dialog.classList.add("wide");
  dialog.addEventListener("close", settings.onHide);
  settings.onShow();
}

export default function render(page) {
  const tiles = h("div.tiles");
  const settings = ({ id, broker }) =>
    broker === "serving" ? button("Settings", () => openSettings(page, id), "small") : null;
  const behind = ({ out_of_sync: count }) =>
    count > 0 && h("p", badge(`${number(count)} out of sync`, "warning"));
  const columns = [
    ...NODE_COLUMNS,
    numberColumn("Leaders", "leaders"),
    { ...numberColumn("Replicas", "replicas"), cell: (row) => [number(row.replicas), behind(row)] },
    numberColumn("Log size", "size_bytes", bytes),
    { title: "Disk", cell: diskMeter },
    { title: "Details", cell: settings },
  ];
  const table = new Table({ label: "Nodes", columns, key: (node) => node.id, page });
  const start = h("code", "millrace cluster rebalance");
  const empty = emptyState("No running reassignments", "Moves from ", start, " appear here.");
  const options = { columns: MOVE_COLUMNS, empty };
  const showMoves = ({ moves }, list) => list.update(moves);
  const moves = tableCard(page, "partition/reassignments", "Reassignments", options, showMoves);
  const state = { nodes: [], usage: null };

  function show(changes) {
    const { nodes, usage } = Object.assign(state, changes);
    const usageOf = (node) => usage?.brokers.find(({ id }) => id === node.id);
    table.update(nodes.map((node) => ({ ...node, ...usageOf(node) })));
    const brokers = nodes.filter((node) => node.broker !== null).length;
    const serving = nodes.filter((node) => node.broker === "serving").length;
    const tone = serving < brokers && "warning";
    fill(tiles, tile("Brokers serving", `${serving} of ${brokers}`, { tone }), usageTiles(usage));
  }

  page.body.append(tiles, card("Nodes", table.element), moves.element);
  page.watch("cluster/describe", {}, ({ nodes }) => show({ nodes }));
  followUsage(page, (usage) => show({ usage }));
}
