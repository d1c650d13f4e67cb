// /dashboards: the dashboards of all jobs.

import { h } from "./dom.js";
import { jobBadge } from "./job-health.js";
import { Table } from "./table.js";
import { card, emptyState, link } from "./widgets.js";

export default function render(page) {
  let jobs = new Map();
  const table = new Table({
    label: "Dashboards",
    page,
    key: ({ job, name }) => JSON.stringify([job, name]),
    filter: ({ job, name }) => `${name}\n${job}`,
    empty: emptyState(
      "No dashboards",
      "A job creates a dashboard with a sink such as ",
      h("code", "'connector' = 'dashboard'"),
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
      { title: "Job state", cell: ({ job }) => (jobs.has(job) ? jobBadge(jobs.get(job)) : null) },
    ],
  });
  page.body.append(card(null, table.element));
  page.watch("dashboard/list", {}, (dashboards) => table.update(dashboards));
  const showJobs = (list) => {
    jobs = new Map(list.map((job) => [job.name, job]));
    table.update();
  };
  page.poll("job/list", { all: true }, showJobs, { banner: false, onError: () => showJobs([]) });
}
