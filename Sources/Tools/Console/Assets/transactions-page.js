// The page `/transactions`. The URL parameter `name` opens one transaction's details.

import { fill, h } from "./dom.js";
import { duration, number, shorten, timestamp } from "./format.js";
import { numberColumn, Table } from "./table.js";
import { button, card, emptyState, facts, link, openDialog, stateBadge, tile } from "./widgets.js";

const SHOWN_PARTITIONS = 100;

function details(transaction) {
  const { start_time_ms: start, partitions } = transaction;
  const links = partitions
    .slice(0, SHOWN_PARTITIONS)
    .map(({ topic, partition }) => link("/topic", { name: topic }, `${topic}-${partition}`));
  const more = partitions.length - links.length;
  return facts([
    ["State", stateBadge(transaction.state)],
    ["Producer ID", transaction.producer_id],
    ["Producer epoch", transaction.producer_epoch],
    ["Timeout", duration(transaction.timeout_ms)],
    ["Started", start === null ? null : `${timestamp(start)} UTC`],
    ["Partitions", links.length > 0 ? h("div.row", links, more > 0 && `and ${more} more`) : null],
  ]);
}

function openTransaction(page, name) {
  const content = h("div", emptyState("Loading…"));
  const close = button("Close", () => dialog.close(), "small");
  const heading = h("div.row.spread", h("h2", shorten(name, 300)), close);
  const dialog = openDialog(page, "Transaction", h("div.stack", heading, content));
  const show = ([transaction]) => fill(content, details(transaction));
  const onError = (error) => fill(content, emptyState("Not available", error.message));
  const feed = page.poll("transaction/describe", { name }, show, { interval: 2000, onError });
  page.setParams({ name });
  dialog.addEventListener("close", () => {
    feed.stop();
    page.setParams({ name: null });
  });
}

export default function render(page) {
  const opener = ({ transactional_id: name }) => {
    const anchor = link("/transactions", { name });
    anchor.addEventListener("click", (event) => {
      if (event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      openTransaction(page, name);
    });
    return anchor;
  };
  const tiles = h("div.tiles");
  const table = new Table({
    label: "Transactions",
    columns: [
      { title: "Transactional ID", wrap: true, cell: opener, sort: (row) => row.transactional_id },
      { title: "State", cell: (row) => stateBadge(row.state), sort: (row) => row.state },
      numberColumn("Producer ID", "producer_id", String),
      numberColumn("Coordinator", "coordinator", String),
    ],
    key: (row) => row.transactional_id,
    filter: (row) => `${row.transactional_id} ${row.state}`,
    empty: emptyState("No transactions", "Producers with a transactional ID appear here."),
    page,
  });
  page.body.append(tiles, card(null, table.element));

  page.watch("transaction/list", {}, (rows) => {
    const count = (pattern) => number(rows.filter(({ state }) => pattern.test(state)).length);
    fill(
      tiles,
      tile("Transactional IDs", number(rows.length)),
      tile("Open", count(/^(Ongoing|Prepare)/)),
      tile("Last committed", count(/^CompleteCommit$/)),
      tile("Last aborted", count(/^CompleteAbort$/)),
    );
    table.update(rows);
  });
  if (page.param("name") !== null) openTransaction(page, page.param("name"));
}
