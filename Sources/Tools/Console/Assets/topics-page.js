// The page `/topics`.

import { fill, h } from "./dom.js";
import { bytes, duration, number } from "./format.js";
import { numberColumn, Table } from "./table.js";
import { createTopic } from "./topic-writes.js";
import { followUsage } from "./usage.js";
import { badge, button, card, checkbox, emptyState, link, tile } from "./widgets.js";

function status(topic) {
  const { offline_partitions: offline, under_replicated_partitions: underReplicated } = topic;
  if (offline > 0) return badge(`${number(offline)} offline`, "bad");
  if (underReplicated > 0) return badge(`${number(underReplicated)} under-replicated`, "warning");
  return badge("healthy", "good");
}

/** Sorts the worst status first. */
function statusRank(topic) {
  if (topic.offline_partitions > 0) return 0;
  return topic.under_replicated_partitions > 0 ? 1 : 2;
}

function retention({ cleanup_policy: policy, retention_ms: time, retention_bytes: size }) {
  if (!policy) return null;
  const limits = [time >= 0 && duration(time), size >= 0 && `${bytes(size)} per partition`];
  const deletion = policy.includes("delete") && limits.filter(Boolean).join(" or ");
  const parts = [policy.includes("compact") && "compacted", deletion].filter(Boolean);
  return parts.join(", ") || "forever";
}

const COLUMNS = [
  {
    title: "Topic",
    wrap: true,
    cell: ({ name, job }) => [link("/topic", { name }), job && h("span.muted", `Job ${job}`)],
    sort: ({ name }) => name,
  },
  { title: "Status", cell: status, sort: statusRank },
  numberColumn("Partitions", "partitions"),
  numberColumn("Replicas", "replication_factor"),
  numberColumn("Records (at most)", "records"),
  numberColumn("Size", "size_bytes", bytes),
  { title: "Retention", cell: retention },
];

export default function render(page) {
  const tiles = h("div.tiles");
  const state = { topics: [], jobs: {}, usage: null };
  const showsInternal = () => page.param("internal") !== null;
  const toggle = checkbox("Show internal topics", showsInternal(), (isOn) => {
    page.setParams({ internal: isOn ? "1" : null });
    show({});
  });
  const table = new Table({
    label: "Topics",
    columns: COLUMNS,
    key: (topic) => topic.name,
    filter: (topic) => topic.name,
    empty: emptyState("No topics", "Create one with ", h("code", "millrace topic create"), "."),
    controls: toggle,
    page,
  });
  page.body.append(tiles, card(null, table.element));
  if (page.allowWrites) {
    fill(page.actions, button("Create topic", () => createTopic(page), "primary"));
  }

  function show(changes) {
    const { topics, jobs, usage } = Object.assign(state, changes);
    const figures = new Map(usage?.topics.map((topic) => [topic.name, topic]));
    const owners = new Map(Object.entries(jobs));
    const all = topics.map((t) => ({ ...t, ...figures.get(t.name), job: owners.get(t.name) }));
    const own = all.filter(({ name, job }) => !job && !/^(__|_schemas$)/.test(name));
    const sum = (property, rows = all) => rows.reduce((total, row) => total + row[property], 0);
    const split = (label, part, total) =>
      tile(label, number(part), { note: `${number(total)} with internal topics` });
    const underReplicated = sum("under_replicated_partitions");
    const offline = sum("offline_partitions");
    fill(
      tiles,
      split("Topics", own.length, all.length),
      split("Partitions", sum("partitions", own), sum("partitions")),
      tile("Under-replicated", number(underReplicated), { tone: underReplicated > 0 && "warning" }),
      tile("Offline", number(offline), { tone: offline > 0 && "bad" }),
    );
    table.update(showsInternal() ? all : own);
  }
  let usageFeed = null;
  page.watch("topic/catalog", {}, (catalog) => {
    show(catalog);
    usageFeed ??= followUsage(page, (usage) => show({ usage }));
  });
}
