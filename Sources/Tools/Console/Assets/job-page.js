// /job: errors first; then progress, the watermark, queries, operators, lanes, connectors and logs.

import { fill, h } from "./dom.js";
import { compact, duration, MISSING, number, plural, shorten } from "./format.js";
import { jobActions } from "./job-actions.js";
import { JobCharts } from "./job-charts.js";
import { JobGraph } from "./job-graph.js";
import { jobBadge } from "./job-health.js";
import { JobLogs } from "./job-logs.js";
import { JobQueries } from "./job-queries.js";
import { JobScript } from "./job-script.js";
import { connectorTable, laneTable, workerTable } from "./job-tables.js";
import { shellCommand } from "./shell.js";
import { shortTimestamp } from "./time-axis.js";
import { badge, card, facts, link, notice, tile } from "./widgets.js";

const MOST_MESSAGES = 10;
const MOST_TOPICS = 50;
const DASHBOARD_POLL_MS = 10_000;
const WATERMARK_STATES = new Map([
  ["set", ["set", "info"]],
  ["waiting", ["none yet", "warning"]],
  ["unused", ["not used", "neutral"]],
  ["ended", ["end of input", "info"]],
]);

function problems({ errors, trouble, concerns: warnings }) {
  const list = (lines) => [
    lines.slice(0, MOST_MESSAGES).map((line) => h("p", line)),
    lines.length > MOST_MESSAGES && h("p", `And ${number(lines.length - MOST_MESSAGES)} more.`),
  ];
  const errorLines = errors.map(({ source, message, at }) => [
    h("strong", `${shorten(source, 100)}: `),
    shorten(message, 2000),
    at && h("span.muted", ` (${shortTimestamp(at)} UTC)`),
  ]);
  if (errorLines.length === 0 && trouble) errorLines.push(shorten(trouble, 2000));
  const cautions = warnings.map((warning) => shorten(warning, 2000));
  return [
    errorLines.length > 0 && notice("bad", plural(errorLines.length, "error"), list(errorLines)),
    warnings.length > 0 && notice("warning", plural(warnings.length, "warning"), list(cautions)),
  ].filter(Boolean);
}

function lagNote({ progress, caught_up: isCaughtUp }) {
  if (progress.lag === null) return "Unknown";
  if (progress.lag > 0) return `${duration(progress.behind_ms)} behind`;
  return isCaughtUp ? "Caught up" : "At the last report";
}

function summary(job) {
  const progress = job.progress ?? {};
  const rate = (value) => (value === null || value === undefined ? MISSING : `${compact(value)}/s`);
  const note = (format) => job.progress && format();
  const { bad_records: bad, late_records: late, lost_records: lost } = progress;
  const isShort = job.running < job.processes && job.state !== "finished";
  return [
    tile("Input", rate(progress.input_rate), {
      note: note(() => plural(progress.records_in, "record")),
    }),
    tile("Output", rate(progress.output_rate), {
      note: note(() => plural(progress.records_out, "record")),
    }),
    tile("Lag", number(progress.lag), {
      note: note(() => lagNote(job)),
    }),
    tile("Batch time", duration(job.progress && progress.process_ms + progress.commit_ms), {
      note: note(() => `${duration(progress.commit_ms)} to commit`),
    }),
    tile("Bad records", number(bad), {
      tone: bad > 0 || late > 0 || lost > 0 ? "warning" : null,
      note: note(() => `${number(late)} late, ${number(lost)} lost`),
    }),
    tile("Processes", `${job.running} of ${job.processes}`, {
      tone: isShort ? "warning" : null,
      note: plural(job.restarts, "restart"),
    }),
  ];
}

function watermarkDetails({ time, delay_ms: delay, operator, lane, input, explanation }, isProgram) {
  const holder = [input && shorten(input, 200), lane !== null && `lane ${lane}`].filter(Boolean);
  return [
    h("p", shorten(explanation, 2000)),
    facts([
      time !== null && ["Event time", `${shortTimestamp(time)} UTC`],
      delay !== null && ["Delay", duration(delay)],
      operator && [isProgram ? "Query" : "Operator", shorten(operator, 200)],
      !isProgram && holder.length > 0 && ["Held back by", holder.join(" in ")],
    ]),
  ];
}

const dashboardLink = ({ job, name }) => link("/dashboard", { job, name });

function overview(job, dashboards) {
  const links = (items) => items.length > 0 && h("span.links", items);
  const topics = (role) => {
    const nodes = (job.graph?.nodes ?? []).filter((node) => node.role === role && node.topic);
    const ends = job.queries.flatMap((query) => (role === "source" ? query.inputs : query.output));
    const ofQueries = ends.flatMap((end) => (end && !end.servers ? end.topics : []));
    const names = new Set([...nodes.map((node) => node.topic), ...ofQueries]);
    const shown = [...names].slice(0, MOST_TOPICS).map((name) => link("/topic", { name }));
    const rest = names.size - shown.length;
    return links(rest > 0 ? [...shown, h("span.muted", `and ${number(rest)} more`)] : shown);
  };
  const executable = !job.script && job.executable;
  const pairs = [
    ["Cancelled", job.cancelled_at && `${shortTimestamp(job.cancelled_at).slice(0, 19)} UTC`],
    ["Dashboards", links(dashboards.map(dashboardLink))],
    ["Reads", topics("source")],
    ["Writes", topics("sink")],
    ["State", job.progress && plural(job.progress.state_keys, "key")],
    ["Driver runs on", job.driver && shorten(job.driver, 200)],
    ["Runs only on", job.on],
    ["Arguments", job.arguments.length > 0 && h("code", shorten(shellCommand(job.arguments), 900))],
    ["Executable", executable && h("code", { title: executable }, executable.slice(0, 12))],
  ];
  return facts(pairs.filter(([, value]) => value));
}

export default function render(page) {
  const name = page.param("name");
  const [notices, tiles] = [h("div.stack"), h("div.tiles")];
  const about = h("div.card-body");
  const [watermark, watermarkState] = [h("div.card-body.stack"), h("span")];
  const charts = new JobCharts(page, name);
  const graph = new JobGraph();
  const logs = new JobLogs(page, name);
  const [lanes, connectors, workers] = [laneTable(), connectorTable(), workerTable()];
  const connectorCard = card("Connectors", connectors.element);
  const laneCard = card(
    ["Lanes", h("span.muted", "A lane is one parallel task of the job.")],
    lanes.element,
  );
  const queries = new JobQueries();
  const script = new JobScript();
  const actions = page.allowWrites && jobActions(page, () => job);
  let job = null;
  let dashboards = [];

  page.title(name, ["Jobs", "/jobs"]);
  page.body.append(
    notices,
    tiles,
    h("div.columns", card("Overview", about), card(["Watermark", watermarkState], watermark)),
    queries.element,
    script.element,
    charts.element,
    graph.element,
    laneCard,
    connectorCard,
    card("Workers", workers.element),
    logs.element,
  );

  page.watch("job/describe", { name, all: true }, (latest) => {
    job = latest;
    fill(page.badges, jobBadge(job));
    fill(page.actions, job.state !== "cancelled" && actions);
    script.update(job);
    fill(notices, problems(job)).hidden = !notices.firstChild;
    fill(tiles, summary(job));
    fill(about, overview(job, dashboards));
    fill(watermarkState, badge(...(WATERMARK_STATES.get(job.watermark.state) ?? ["unknown"])));
    fill(watermark, watermarkDetails(job.watermark, job.queries.length > 0));
    charts.update(job);
    graph.update(job.graph, job.watermark.operator);
    const isLagUnknown = job.progress?.lag === null;
    const reports = job.lanes.map((lane) => ({ ...lane, isLagUnknown }));
    lanes.update(reports);
    queries.update(reports, job.queries);
    graph.element.hidden = laneCard.hidden = job.queries.length > 0;
    connectors.update(job.connectors);
    connectorCard.hidden = job.connectors.length === 0;
    workers.update(job.workers);
  });

  const showDashboards = (all) => {
    dashboards = all.filter((dashboard) => dashboard.job === name);
    if (job) fill(about, overview(job, dashboards));
  };
  const polling = { interval: DASHBOARD_POLL_MS, banner: false, onError: () => showDashboards([]) };
  page.poll("dashboard/list", {}, showDashboards, polling);
}
