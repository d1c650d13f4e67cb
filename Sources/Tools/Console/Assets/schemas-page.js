// The page `/schemas`: the subjects of the schema registry.

import { h } from "./dom.js";
import { numberColumn } from "./table.js";
import { tableCard } from "./table-card.js";
import { badge, card, emptyState, link } from "./widgets.js";

const key = (row) => row.subject;
const COLUMNS = [
  { title: "Subject", wrap: true, cell: (row) => link("/schema", { name: key(row) }), sort: key },
  { title: "Type", cell: (row) => badge(row.type), sort: (row) => row.type },
  numberColumn("Latest version", "version", String),
  numberColumn("Schema ID", "id", String),
];

export default function render(page) {
  page.ready();
  if (!page.registry) {
    const advice = ["Start the console with ", h("code", "--schema-registry URL"), "."];
    return page.body.append(card(null, emptyState("No schema registry", advice)));
  }
  const command = h("code", "millrace schema register");
  const empty = emptyState("No subjects", "Add one with ", command, ".");
  const options = { columns: COLUMNS, key, filter: key, empty, page, pageSize: 100 };
  page.body.append(tableCard(page, "schema/list", "Subjects", options).element);
}
