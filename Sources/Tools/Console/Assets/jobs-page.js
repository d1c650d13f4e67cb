// /jobs: the jobs that were submitted to workers.

import { h } from "./dom.js";
import { jobBadge, message, numeric } from "./job-tables.js";
import { Table } from "./table.js";
import { card, emptyState, link } from "./widgets.js";

function workerNames(job) {
  return job.workers.filter((worker) => worker.running > 0).map(({ name }) => name).join(", ");
}

export default function render(page) {
  const table = new Table({
    label: "Jobs",
    page,
    key: (job) => job.name,
    filter: (job) => `${job.name}\n${job.state}`,
    empty: emptyState("No jobs", "Submit a job with ", h("code", "millrace job submit FILE"), "."),
    columns: [
      {
        title: "Job",
        wrap: true,
        cell: ({ name }) => link("/job", { name }),
        sort: (job) => job.name,
      },
      { title: "State", cell: (job) => jobBadge(job.state), sort: (job) => job.state },
      {
        title: "Processes",
        numeric: true,
        cell: (job) => `${job.running} of ${job.processes}`,
        sort: (job) => job.running,
      },
      numeric("Restarts", (job) => job.restarts),
      message("Workers", workerNames),
      message("Error", (job) => job.trouble),
    ],
  });
  page.body.append(card(null, table.element));
  page.watch("job/list", {}, (jobs) => table.update(jobs));
}
