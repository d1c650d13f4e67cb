// The page `/topic`: records, partitions, consumers and settings.

import { fill, h, url } from "./dom.js";
import { bytes, number } from "./format.js";
import { lagTime } from "./lags.js";
import { RecordBrowser } from "./record-browser.js";
import { settingsCard } from "./settings-card.js";
import { numberColumn, Table } from "./table.js";
import { tableCard } from "./table-card.js";
import { changeSettings, deleteTopic, produceRecord } from "./topic-writes.js";
import { badge, button, card, emptyState, link, notice, tabs, tile } from "./widgets.js";

// The brokers do not mark the workers' topics as internal.
const isInternal = (topic) => topic.internal || topic.name.startsWith("__");
const isOffline = (partition) => partition.leader < 0;
const isUnderReplicated = (partition) => partition.isr.length < partition.replicas.length;

function status(partitions) {
  if (partitions.some(isOffline)) return badge("offline", "bad");
  if (partitions.some(isUnderReplicated)) return badge("under-replicated", "warning");
  return badge("healthy", "good");
}

const PARTITION_COLUMNS = [
  { title: "Partition", cell: (row) => row.partition, sort: (row) => row.partition },
  { title: "Status", cell: (row) => status([row]) },
  { title: "Leader", cell: (row) => (isOffline(row) ? null : row.leader), sort: (r) => r.leader },
  { title: "Replicas", cell: (row) => row.replicas.join(", ") },
  { title: "In sync", cell: (row) => row.isr.join(", ") || null },
  numberColumn("Start offset", "start_offset"),
  numberColumn("End offset", "end_offset"),
  numberColumn("Size", "size_bytes", bytes),
];

/** Only the partitions of a topic with tiered storage have these. */
const TIERED_COLUMNS = [
  numberColumn("Local start offset", "local_start_offset"),
  numberColumn("Remote size", "remote_bytes", bytes),
  numberColumn("Upload backlog", "upload_backlog_bytes", bytes),
];

function summaryTiles({ partitions, size_bytes: size }) {
  const isKnown = partitions.every((row) => row.start_offset !== null && row.end_offset !== null);
  const offsets = partitions.reduce((sum, row) => sum + (row.end_offset - row.start_offset), 0);
  return [
    tile("Records (at most)", number(isKnown ? offsets : null)),
    tile("Size per replica", bytes(size)),
    tile("Partitions", number(partitions.length)),
    tile("Replicas", number(partitions[0]?.replicas.length)),
  ];
}

function consumersTab(page, name) {
  const columns = [
    { title: "Group", wrap: true, cell: ({ group }) => link("/group", { name: group }) },
    { title: "State", cell: ({ state }) => badge(state) },
    numberColumn("Members", "members"),
    numberColumn("Lag in this topic", "lag"),
    numberColumn("Time behind", "seconds", lagTime),
  ];
  const summary = ({ group, state, members, partitions }) => {
    const own = partitions.filter(({ topic, lag }) => topic === name && lag !== null);
    const lag = own[0] && own.reduce((sum, row) => sum + row.lag, 0);
    const ages = own.map((row) => row.lag_seconds);
    const seconds = own[0] && (ages.includes(null) ? null : Math.max(...ages));
    return { group, state, members: members.length, lag, seconds };
  };
  const empty = emptyState("No consumers", "No group has an offset or a member on this topic.");
  const options = { label: "Consumers", columns, empty, parameters: { name }, isLazy: true };
  const show = (groups, table) => table.update(groups.map(summary));
  const list = tableCard(page, "topic/consumers", null, options, show);
  return { id: "consumers", label: "Consumers", panel: list.element, ...list };
}

function settingsTab(page, name) {
  const edit = (text) => changeSettings(page, name, text, settings.refresh);
  const settings = settingsCard(page, "topic", name, page.allowWrites && edit);
  return { id: "settings", label: "Settings", panel: settings.element, ...settings };
}

export default function render(page) {
  const name = page.param("name");
  page.title(name, ["Topics", "/topics"]);
  const tiles = h("div.tiles");
  const blocked = h("div");
  const browser = new RecordBrowser(page, name);
  const [local, tiered] = [PARTITION_COLUMNS, [...PARTITION_COLUMNS, ...TIERED_COLUMNS]].map(
    (columns) => new Table({ label: "Partitions", columns, key: (row) => row.partition, page }),
  );
  const partitionCard = card(null);
  const sections = [
    {
      id: "records",
      label: "Records",
      panel: browser.element,
      onShow: () => browser.load(),
      onHide: () => browser.stop(),
    },
    { id: "partitions", label: "Partitions", panel: partitionCard },
    consumersTab(page, name),
    settingsTab(page, name),
  ];

  // The description is polled because the live tail needs the page's only stream.
  const onTopic = ([topic]) => {
    fill(page.badges, status(topic.partitions), isInternal(topic) && badge("internal"));
    showActions(page.allowWrites && !isInternal(topic));
    fill(tiles, summaryTiles(topic));
    const partitions = topic.partitions.some((row) => "local_start_offset" in row) ? tiered : local;
    if (!partitions.element.parentNode) partitionCard.replaceChildren(partitions.element);
    partitions.update(topic.partitions);
    browser.setPartitionCount(topic.partitions.length);
    if (!tiles.isConnected) page.body.append(tiles, blocked, tabs(page, sections));
    page.ready();
  };
  const feed = page.poll("topic/describe", { name }, onTopic, { interval: 3000 });
  const onBlocked = (texts) => {
    fill(blocked, texts.map((text) => notice("warning", "Open transaction", h("p", text))));
    blocked.hidden = texts.length === 0;
  };
  blocked.hidden = true;
  page.poll("topic/blocking-transactions", { name }, onBlocked, {
    interval: 5000,
    onError: () => onBlocked([]),
  });

  function showActions(isWritable) {
    const query = url("/sql", { q: `SELECT *\nFROM \`${name}\`\nLIMIT 100` });
    const onProduced = () => {
      feed.refresh();
      if (browser.element.isConnected) browser.load();
    };
    fill(
      page.actions,
      h("a.button", { href: query }, "Query with SQL"),
      isWritable && [
        button("Produce record", () => produceRecord(page, name, onProduced), "primary"),
        button("Delete topic", () => deleteTopic(page, name), "danger"),
      ],
    );
  }
}
