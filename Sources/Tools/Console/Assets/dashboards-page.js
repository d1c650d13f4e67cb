// /dashboards: the dashboards of all jobs.

import { h } from "./dom.js";
import { Table } from "./table.js";
import { card, emptyState, link } from "./widgets.js";

export default function render(page) {
  const table = new Table({
    label: "Dashboards",
    page,
    key: ({ job, name }) => JSON.stringify([job, name]),
    filter: ({ job, name }) => `${name}\n${job}`,
    empty: emptyState(
      "No dashboards",
      "A job creates a dashboard with a sink such as ",
      h("code", '.to(.dashboard("Sales", .table))'),
      ".",
    ),
    columns: [
      {
        title: "Dashboard",
        wrap: true,
        cell: ({ job, name }) => link("/dashboard", { job, name }),
        sort: (row) => row.name,
      },
      { title: "Job", wrap: true, cell: (row) => row.job, sort: (row) => row.job },
    ],
  });
  page.body.append(card(null, table.element));
  page.watch("dashboard/list", {}, (dashboards) => table.update(dashboards));
}
