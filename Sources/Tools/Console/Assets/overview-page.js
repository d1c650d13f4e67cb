// The page `/`: health problems, nodes, the controller quorum, jobs and the largest lags.

import { NODE_COLUMNS } from "./brokers-page.js";
import { fill, h } from "./dom.js";
import { duration, MISSING, number, plural } from "./format.js";
import { jobBadge, jobProblem, needsAttention, severity } from "./job-health.js";
import { LagLoader, lagTime } from "./lags.js";
import { tableCard } from "./table-card.js";
import { followUsage, usageTiles } from "./usage.js";
import { badge, emptyState, link, notice, tile } from "./widgets.js";

const SEVERE_PROBLEMS = [
  "partitions_offline",
  "no_controller",
  "partitions_below_minimum",
  "advertised_address_unreachable",
  "topic_not_created",
  "node_unhealthy",
  "storage_offline",
  "disk_full",
  "certificate_expired",
];
const SHOWN_PARTITIONS = 5;
const SHOWN_ROWS = 5;

const isSevere = (problem) => SEVERE_PROBLEMS.includes(problem.kind);

function problemNotice(problem) {
  const { partitions = [] } = problem;
  const links = partitions.slice(0, SHOWN_PARTITIONS).map((partition, index) => {
    const name = partition.replace(/-\d+$/, "");
    return [index > 0 && ", ", link("/topic", { name, tab: "partitions" }, partition)];
  });
  const more = partitions.length - links.length;
  return notice(
    isSevere(problem) ? "bad" : "warning",
    problem.what.replace(/^./, (first) => first.toUpperCase()),
    h("p", "Remedy: ", problem.remedy),
    links.length > 0 && h("p", "Partitions: ", links, more > 0 && ` and ${number(more)} more`),
  );
}

function nodesCard(page, summary) {
  const options = { columns: NODE_COLUMNS, key: (node) => node.id };
  return tableCard(page, "cluster/describe", "Nodes", options, (cluster, table) => {
    table.update(cluster.nodes);
    summary({ cluster });
  }).element;
}

function quorumCard(page) {
  const role = (node) => badge(node.role, node.role === "leader" ? "info" : "neutral");
  const columns = [
    { title: "Node", cell: (node) => node.id },
    { title: "Role", cell: role },
    { title: "End offset", numeric: true, cell: (node) => number(node.end_offset) },
    { title: "Lag", numeric: true, cell: (node) => number(node.lag) },
    { title: "Last fetch", numeric: true, cell: (node) => duration(node.last_fetch_age_ms) },
  ];
  const epoch = h("span.muted");
  const title = ["Controller quorum", epoch];
  return tableCard(page, "quorum/describe", title, { columns }, (quorum, table) => {
    fill(epoch, `Epoch ${number(quorum.leader_epoch)}`);
    table.update(quorum.nodes);
  }).element;
}

function jobsCard(page, summary) {
  const columns = [
    { title: "Job", wrap: true, cell: ({ name }) => link("/job", { name }) },
    { title: "State", cell: jobBadge },
    { title: "Processes", numeric: true, cell: (job) => `${job.running} of ${job.processes}` },
    { title: "Restarts", numeric: true, cell: (job) => number(job.restarts) },
  ];
  const empty = emptyState("No jobs", "Start one with ", h("code", "millrace job submit"), ".");
  const onError = () => summary({ jobs: null });
  const options = { columns, empty, key: (job) => job.name, pageSize: SHOWN_ROWS, onError };
  const title = ["Jobs", h("a", { href: "/jobs" }, "All jobs")];
  return tableCard(page, "job/list", title, options, (jobs, table) => {
    table.update([...jobs].sort((a, b) => severity(b) - severity(a)));
    summary({ jobs });
  }).element;
}

/** Jobs keep their positions in checkpoints, so their lags come from their own reports. */
function lagsCard(page, summary) {
  let groups = null;
  let jobs = [];
  const lags = new LagLoader(page, showLargest);
  const jobLink = ({ name }) => h("span", link("/job", { name }), " ", badge("job"));
  const reader = ({ job, group }) => (job ? jobLink(job) : link("/group", { name: group }));
  const column = (ofGroup, ofJob) => {
    const cell = (row) => (row.job ? ofJob(row.job) : ofGroup.cell(row));
    return { ...ofGroup, cell, sort: null };
  };
  const jobTime = ({ lag, behind_ms: time }) =>
    lag === null || time === null ? MISSING : lagTime(time / 1000);
  const columns = [
    { title: "Group or job", wrap: true, cell: reader },
    column(lags.column("Lag", "lag"), (job) => number(job.lag)),
    column(lags.column("Time behind", "seconds", lagTime), jobTime),
  ];
  const empty = emptyState("No readers", "No job runs, and no group has committed offsets.");
  const key = ({ job, group }) => (job ? `job ${job.name}` : `group ${group}`);
  const options = { columns, empty, key };
  const progress = h("span.muted");
  const title = ["Largest lags", h("div.row", progress, h("a", { href: "/groups" }, "All groups"))];
  const { element, table } = tableCard(page, "group/list", title, options, (list) => {
    groups = list;
    lags.follow(groups.map(({ group }) => group));
    summary({ groups });
    showLargest();
  });

  function showLargest() {
    if (!groups) return;

    const lag = ({ job, group }) => Number((job ?? lags.get(group))?.lag ?? -1);
    const loaded = groups.filter(({ group }) => lags.get(group)).length;
    fill(progress, loaded < groups.length && `${number(loaded)} of ${number(groups.length)} read`);

    // A SQL or Swift job also has a group of its name, which has a lag while the job is down.
    const withOffsets = groups.filter(({ group }) => lags.get(group)?.lag !== null);
    const hasGroup = (job) => withOffsets.some(({ group }) => group === job.name);
    const shown = jobs.filter((job) => job.lag !== null || !hasGroup(job));
    // Each query of a PySpark job has the group NAME.QUERY.
    const isShown = (group) => shown.some(({ name }) => `${group}.`.startsWith(`${name}.`));
    const others = withOffsets.filter(({ group }) => !isShown(group));

    const rows = [...shown.map((job) => ({ job })), ...others];
    table.update(rows.sort((a, b) => lag(b) - lag(a)).slice(0, SHOWN_ROWS));
  }

  function showJobs(list) {
    jobs = list.filter((job) => job.health !== "inactive");
    showLargest();
  }
  return { element, showJobs };
}

function summaryTiles({ health, cluster, jobs, groups, usage }) {
  const brokers = cluster?.nodes.filter((node) => node.broker !== null);
  const serving = brokers?.filter((node) => node.broker === "serving").length;
  const running = jobs?.filter((job) => job.state === "running").length;
  const controller = cluster?.controller_id ?? null;
  return [
    tile("Brokers serving", brokers ? `${serving} of ${brokers.length}` : MISSING, {
      tone: serving < brokers?.length && "warning",
      note: cluster && `Controller: ${controller === null ? "none" : `node ${controller}`}`,
    }),
    usageTiles(usage),
    tile("Partitions", number(health?.partition_count), { note: "With internal topics" }),
    tile("Consumer groups", number(groups?.length)),
    tile("Jobs running", jobs ? `${running} of ${jobs.length}` : MISSING, {
      tone: jobs?.some(needsAttention) && "warning",
    }),
  ];
}

function jobsNotice(jobs) {
  const worst = [...jobs].sort((a, b) => severity(b) - severity(a)).slice(0, SHOWN_ROWS);
  return notice(
    worst[0].health,
    `${plural(jobs.length, "job")} ${jobs.length === 1 ? "needs" : "need"} attention`,
    worst.map((job) => h("p", link("/job", { name: job.name }), ": ", jobProblem(job, 200))),
  );
}

/** The banner is green only if the jobs are known to be well too. */
function healthNotices({ health, jobs }) {
  if (!health) return notice("neutral", "The cluster's health is unknown");
  const troubled = jobs?.filter(needsAttention) ?? [];
  // Jobs have notices of their own.
  const isNew = ({ kind }) => !kind.startsWith("job_") || troubled.length === 0;
  const healthy = jobs
    ? notice("good", "The cluster is healthy")
    : notice("neutral", "The brokers are healthy; the state of the jobs is unknown");
  return [
    health.problems.length + troubled.length === 0 && healthy,
    health.problems.filter(isNew).map(problemNotice),
    troubled.length > 0 && jobsNotice(troubled),
    health.warnings.filter(isNew).map(problemNotice),
  ];
}

export default function render(page) {
  const problems = h("div.stack", { "aria-live": "polite" });
  const tiles = h("div.tiles");
  const documents = {};
  const summary = (changes) => {
    fill(tiles, summaryTiles(Object.assign(documents, changes)));
    fill(problems, healthNotices(documents));
    if ("jobs" in changes) lags.showJobs(changes.jobs ?? []);
  };
  const lags = lagsCard(page, summary);
  followUsage(page, (usage) => summary({ usage }));

  page.watch(
    "cluster/health",
    {},
    {
      snapshot(health) {
        const count = health.problems.length;
        const tone = health.problems.some(isSevere) ? "bad" : "warning";
        fill(page.badges, count > 0 && badge(plural(count, "problem"), tone));
        summary({ health });
      },
      stale() {
        fill(page.badges);
        summary({ health: null, cluster: null, jobs: null, groups: null });
      },
    },
  );
  page.body.append(
    problems,
    tiles,
    h("div.columns", nodesCard(page, summary), quorumCard(page)),
    h("div.columns", jobsCard(page, summary), lags.element),
  );
}
