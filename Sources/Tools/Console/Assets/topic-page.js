// The page `/topic`: records, partitions and settings.

import { fill, h } from "./dom.js";
import { bytes, duration, number } from "./format.js";
import { RecordBrowser } from "./record-browser.js";
import { numberColumn, Table } from "./table.js";
import { changeSettings, deleteTopic, produceRecord } from "./topic-writes.js";
import { badge, button, card, emptyState, notice, tabs, tile } from "./widgets.js";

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

function settingValue({ name, value, sensitive }) {
  if (sensitive) return h("span.muted", "hidden");
  const format = /\.ms$/.test(name) ? duration : /\.bytes$/.test(name) && bytes;
  const readable = format && Number(value) >= 1024 && h("span.muted", ` (${format(value)})`);
  return [h("code", value), readable];
}

function settingsTab(page, name) {
  let feed = null;
  const edit = (text) => changeSettings(page, name, text, () => feed.refresh());
  const editButton = (setting) => {
    const text = `${setting.name}=${setting.value ?? ""}`;
    const control = button("Edit", () => edit(control.value), "small");
    control.value = text;
    control.setAttribute("aria-label", `Edit ${setting.name}`);
    return control;
  };
  const columns = [
    { title: "Setting", cell: (setting) => h("code", setting.name) },
    { title: "Value", wrap: true, cell: settingValue },
    { title: "Source", cell: (setting) => badge(setting.source) },
  ];
  if (page.allowWrites) {
    const cell = (setting) => (setting.read_only ? null : editButton(setting));
    columns.push({ title: "Action", numeric: true, cell });
  }
  const table = new Table({
    label: "Settings",
    columns,
    key: (setting) => setting.name,
    empty: emptyState("No overrides", "This topic uses the default of every setting."),
  });
  const content = h("div", table.element);
  const change = page.allowWrites && button("Change settings", () => edit(""), "small");
  const panel = card(["Settings that override a default", change], content);
  const show = (node) => {
    fill(content, node);
    panel.setAttribute("aria-busy", "false");
  };
  const onShow = () => {
    panel.setAttribute("aria-busy", "true");
    const onSettings = (settings) => {
      table.update(settings);
      show(table.element);
    };
    const onError = (error) => show(emptyState("Not available", error.message));
    feed = page.poll("config/describe", { kind: "topic", name }, onSettings, { onError });
  };
  return { id: "settings", label: "Settings", panel, onShow, onHide: () => feed.stop() };
}

export default function render(page) {
  const name = page.param("name");
  page.title(name, ["Topics", "/topics"]);
  const tiles = h("div.tiles");
  const blocked = h("div");
  const browser = new RecordBrowser(page, name);
  const partitions = new Table({
    label: "Partitions",
    columns: PARTITION_COLUMNS,
    key: (row) => row.partition,
    page,
  });
  const sections = [
    {
      id: "records",
      label: "Records",
      panel: browser.element,
      onShow: () => browser.load(),
      onHide: () => browser.stop(),
    },
    { id: "partitions", label: "Partitions", panel: card(null, partitions.element) },
    settingsTab(page, name),
  ];

  // The description is polled because the live tail needs the page's only stream.
  const onTopic = ([topic]) => {
    fill(page.badges, status(topic.partitions), isInternal(topic) && badge("internal"));
    if (page.allowWrites && !isInternal(topic)) showActions();
    fill(tiles, summaryTiles(topic));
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

  function showActions() {
    const onProduced = () => {
      feed.refresh();
      if (browser.element.isConnected) browser.load();
    };
    fill(
      page.actions,
      button("Produce record", () => produceRecord(page, name, onProduced), "primary"),
      button("Delete topic", () => deleteTopic(page, name), "danger"),
    );
  }
}
