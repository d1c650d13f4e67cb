// The page `/group`: lag and its trend, partitions, members and the offset reset.

import { ChartView } from "./charts.js";
import { fill, h } from "./dom.js";
import { compact, duration, MISSING, number, shorten } from "./format.js";
import { lagTime } from "./lags.js";
import { commandWords } from "./shell.js";
import { numberColumn, Table } from "./table.js";
import { durationAxis, timeAxis } from "./time-axis.js";
import { button, card, emptyState, field, link, notice, stateBadge, tile } from "./widgets.js";
import { lines, openWriteDialog } from "./write-dialog.js";

const SAMPLE_INTERVAL_MS = 2000;
const MAX_SAMPLES = 900;
const SHORTEST_CHART_SPAN_MS = 30_000;
const TREND_WINDOW_MS = 60_000;

const text = (value) => (value ? shorten(value, 200) : null);
const topicLink = ({ topic }) => link("/topic", { name: topic });

const PARTITION_COLUMNS = [
  { title: "Topic", wrap: true, cell: topicLink, sort: (row) => row.topic },
  numberColumn("Partition", "partition", String),
  numberColumn("Lag", "lag"),
  numberColumn("Time behind", "lag_seconds", lagTime),
  numberColumn("Committed offset", "committed_offset"),
  numberColumn("End offset", "end_offset"),
  { title: "Member", wrap: true, cell: (row) => text(row.client) },
];

function partitionList(partitions) {
  const topics = new Map();
  for (const { topic, partition } of partitions) {
    topics.set(topic, [...(topics.get(topic) ?? []), partition]);
  }
  if (topics.size === 0) return null;
  return [...topics].map(([topic, numbers]) =>
    h("div", topicLink({ topic }), ` ${numbers.join(", ")}`),
  );
}

const MEMBER_COLUMNS = [
  { title: "Client ID", wrap: true, cell: (member) => text(member.client_id) },
  { title: "Host", cell: (member) => text(member.host) },
  { title: "Assigned partitions", wrap: true, cell: (member) => partitionList(member.assignment) },
  { title: "Member ID", wrap: true, cell: (member) => h("code", text(member.id)) },
  { title: "Instance ID", cell: (member) => text(member.instance_id) },
];

function subscription({ subscribed_topics: topics, subscribed_regex: regex }) {
  const entries = topics.map((topic) => h("div", topicLink({ topic })));
  if (regex) entries.push(h("div", "Regex ", h("code", text(regex))));
  return entries.length > 0 ? entries : null;
}

/** The members of a group of type `consumer` (KIP-848). */
const CONSUMER_MEMBER_COLUMNS = [
  ...MEMBER_COLUMNS.slice(0, 3),
  {
    title: "Target partitions",
    wrap: true,
    cell: (member) => partitionList(member.target_assignment),
  },
  { title: "Subscription", wrap: true, cell: subscription },
  numberColumn("Epoch", "epoch", String),
  { title: "Protocol", cell: (member) => member.group_protocol },
  ...MEMBER_COLUMNS.slice(3),
];

/** A share group has a start offset, and several members can read one partition. */
const SHARE_PARTITION_COLUMNS = [
  ...PARTITION_COLUMNS.slice(0, 4),
  numberColumn("Start offset", "committed_offset"),
  numberColumn("End offset", "end_offset"),
];

const SHARE_MEMBER_COLUMNS = [
  ...MEMBER_COLUMNS.slice(0, 4),
  { title: "Subscription", wrap: true, cell: subscription },
];

function partitionTable(columns, page) {
  return new Table({
    label: "Partitions",
    columns,
    key: (row) => `${row.topic}-${row.partition}`,
    empty: "No committed offsets or assigned partitions",
    page,
  });
}

function memberTable(columns) {
  return new Table({
    label: "Members",
    columns,
    key: (member) => member.id,
    empty: emptyState("No active members", "The group keeps its committed offsets."),
  });
}

function typeTile({ type, group_epoch: group, assignment_epoch: assignment }) {
  const note = group !== null && `Group epoch ${group}, assignment epoch ${assignment}`;
  return tile("Type", type ?? MISSING, { note });
}

/** Compares the newest sample with the oldest one of the last minute. */
function trendTile(samples) {
  const last = samples.at(-1);
  const first = samples.find(({ time, lag }) => lag !== null && time > last.time - TREND_WINDOW_MS);
  if (last.lag === null) return tile("Trend", MISSING);
  if (first === last) return tile("Trend", MISSING, { note: "Measuring…" });
  const rate = ((last.lag - first.lag) * 1000) / (last.time - first.time);
  if (last.lag === 0) return tile("Trend", "Caught up", { tone: "good" });
  if (rate === 0) return tile("Trend", "Steady", { note: "No change in lag" });
  if (rate > 0) {
    return tile("Trend", "Growing", { tone: "warning", note: `+${compact(rate)} records/s` });
  }
  const note = `Catches up in about ${lagTime(Math.ceil(last.lag / -rate))}`;
  return tile("Trend", "Shrinking", { tone: "good", note });
}

function resetPreview(changes, hasMembers) {
  const table = new Table({
    label: "Offset changes",
    pageSize: 8,
    columns: [
      { title: "Topic", cell: (row) => row.topic },
      numberColumn("Partition", "partition", String),
      numberColumn("Current offset", "from_offset"),
      numberColumn("New offset", "to_offset"),
    ],
  });
  table.update(changes);
  const remedy = "Stop its consumers first, or the reset will fail.";
  const warning = hasMembers && notice("bad", "The group has active members", remedy);
  return [warning, card(null, table.element)];
}

function resetOffsets(page, name, hasMembers, done) {
  const position = h("input", { name: "to", value: "earliest", required: true });
  const topics = h("textarea", { name: "topic", rows: 2, placeholder: "All committed topics" });
  openWriteDialog(page, {
    title: "Reset offsets",
    confirm: "Reset offsets",
    route: "group/reset-offsets",
    warning: "The group will skip records or read them again.",
    fields: [
      field(
        "Position",
        position,
        "earliest, latest, an offset, +N (after the committed offset), -N (before the end) " +
          "or @2026-01-31T12:00:00Z",
      ),
      field("Topics", topics, "One TOPIC or TOPIC:0,1 per line"),
    ],
    body: (values) => ({ name, to: values.to.trim(), topic: lines(values.topic) }),
    command: ({ to, topic }) => commandWords("group reset-offsets", [name], { topic, to }),
    preview: (changes) => resetPreview(changes, hasMembers()),
    done,
  });
}

function lagChart(page, title, formatY, yAxis) {
  const settings = { label: title, formatY, ...timeAxis(SHORTEST_CHART_SPAN_MS) };
  settings.options.scales.y = yAxis;
  const chart = new ChartView(page, settings);
  const scope = h("span.muted", "Since this page was opened (UTC)");
  return { chart, element: card([title, scope], h("div.card-body", chart.element)) };
}

export default function render(page) {
  const name = page.param("name");
  page.title(name, ["Groups", "/groups"]);
  const tiles = h("div.tiles");
  const records = lagChart(page, "Lag in records", compact, { suggestedMax: 5 });
  const time = lagChart(page, "Time behind", duration, { suggestedMax: 4000, ...durationAxis() });
  const ownedPartitions = partitionTable(PARTITION_COLUMNS, page);
  const sharePartitions = partitionTable(SHARE_PARTITION_COLUMNS, page);
  const partitionSlot = h("div", ownedPartitions.element);
  const classicMembers = memberTable(MEMBER_COLUMNS);
  const memberTables = {
    consumer: memberTable(CONSUMER_MEMBER_COLUMNS),
    share: memberTable(SHARE_MEMBER_COLUMNS),
  };
  // A migration changes the group's type while the page is open.
  const memberSlot = h("div", classicMembers.element);
  page.body.append(
    tiles,
    h("div.columns", records.element, time.element),
    card("Partitions", partitionSlot),
    card("Members", memberSlot),
  );

  const samples = [];
  let hasMembers = false;
  function show([group]) {
    samples.push({ time: Date.now(), lag: group.lag, age: group.lag_seconds });
    if (samples.length > MAX_SAMPLES) samples.shift();
    hasMembers = group.members.length > 0;
    fill(page.badges, stateBadge(group.state));
    fill(
      tiles,
      tile("Lag", number(group.lag), { note: "Records" }),
      tile("Time behind", lagTime(group.lag_seconds), { note: "Oldest unconsumed record" }),
      trendTile(samples),
      tile("Members", number(group.members.length), {
        note: group.assignor && `Assignor: ${text(group.assignor)}`,
      }),
      typeTile(group),
    );
    const clients = new Map(group.members.map(({ id, client_id: client }) => [id, client || id]));
    const partitions = group.type === "share" ? sharePartitions : ownedPartitions;
    if (!partitions.element.isConnected) fill(partitionSlot, partitions.element);
    partitions.update(group.partitions.map((row) => ({ ...row, client: clients.get(row.member) })));
    const members = memberTables[group.type] ?? classicMembers;
    if (!members.element.isConnected) fill(memberSlot, members.element);
    members.update(group.members);
    page.ready();
    const points = (y) => samples.map((sample) => ({ x: sample.time, y: y(sample) }));
    records.chart.update([{ label: "Lag", points: points(({ lag }) => lag) }]);
    time.chart.update([{ label: "Time behind", points: points(({ age }) => age && age * 1000) }]);
  }

  // A stream sends only changes, but the trend needs a sample at regular intervals.
  const feed = page.poll("group/describe", { name }, show, { interval: SAMPLE_INTERVAL_MS });
  if (page.allowWrites) {
    const reset = () => resetOffsets(page, name, () => hasMembers, feed.refresh);
    fill(page.actions, button("Reset offsets", reset));
  }
}
