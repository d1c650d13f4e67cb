// The page `/workers`: the connected workers and the jobs on each.

import { fill, h } from "./dom.js";
import { number } from "./format.js";
import { jobBadge, needsAttention } from "./job-health.js";
import { message, numeric } from "./job-tables.js";
import { Table } from "./table.js";
import { card, emptyState, link, notice, tile } from "./widgets.js";

const total = (shares, field) => shares.reduce((sum, share) => sum + share[field], 0);
const processes = (shares) => `${total(shares, "running")} of ${total(shares, "processes")}`;
const jobLine = ({ job }) => h("p.row", link("/job", { name: job.name }), jobBadge(job));

const COLUMNS = [
  { title: "Worker", cell: (worker) => worker.name, sort: (worker) => worker.name },
  { title: "Host", cell: (worker) => h("code", worker.host) },
  { title: "Jobs", wrap: true, cell: ({ shares }) => (shares[0] ? shares.map(jobLine) : null) },
  { title: "Processes", numeric: true, cell: ({ shares }) => processes(shares) },
  numeric("Restarts", ({ shares }) => total(shares, "restarts")),
  message("Last error", ({ shares }) => shares.find((share) => share.trouble)?.trouble),
];

export default function render(page) {
  const [tiles, notices] = [h("div.tiles"), h("div")];
  const table = new Table({
    label: "Workers",
    columns: COLUMNS,
    filter: ({ name, host, shares }) => [name, host, ...shares.map(({ job }) => job.name)].join(),
    empty: emptyState("No workers", "Start one with ", h("code", "millrace worker"), "."),
    page,
  });
  const state = { workers: null, jobs: null };

  function show(changes) {
    const { workers, jobs } = Object.assign(state, changes);
    if (!workers || !jobs) return;
    const shares = jobs
      .flatMap((job) => job.workers.map((share) => ({ ...share, job })))
      .filter((share) => share.processes + share.running > 0 || share.trouble);
    const sharesOf = (worker) => shares.filter(({ name }) => name === worker.name);
    table.update(workers.map((worker) => ({ ...worker, shares: sharesOf(worker) })));
    const troubled = jobs.filter(needsAttention);
    const unplaced = troubled.filter((job) => !shares.some((share) => share.job === job));
    const lines = unplaced.map((job) => jobLine({ job }));
    fill(notices, notice("warning", "Jobs without a worker", lines)).hidden = lines.length === 0;
    fill(
      tiles,
      tile("Workers connected", number(workers.length)),
      tile("Processes running", processes(shares)),
      tile("Jobs that need attention", number(troubled.length), { tone: troubled[0] && "warning" }),
    );
    page.ready();
  }

  page.body.append(notices, tiles, card(null, table.element));
  page.poll("worker/list", {}, (workers) => show({ workers }), { interval: 2000 });
  page.poll("job/list", {}, (jobs) => show({ jobs }), { interval: 2000 });
}
