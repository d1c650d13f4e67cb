// The page `/topics`.

import { fill, h } from "./dom.js";
import { number } from "./format.js";
import { numberColumn, Table } from "./table.js";
import { createTopic } from "./topic-writes.js";
import { badge, button, card, emptyState, link, tile } from "./widgets.js";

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

const COLUMNS = [
  {
    title: "Topic",
    wrap: true,
    cell: ({ name }) => link("/topic", { name }),
    sort: ({ name }) => name,
  },
  { title: "Status", cell: status, sort: statusRank },
  numberColumn("Partitions", "partitions"),
  numberColumn("Replicas", "replication_factor"),
];

export default function render(page) {
  const tiles = h("div.tiles");
  const table = new Table({
    label: "Topics",
    columns: COLUMNS,
    key: (topic) => topic.name,
    filter: (topic) => topic.name,
    empty: emptyState("No topics", "Create one with ", h("code", "millrace topic create"), "."),
    page,
  });
  page.body.append(tiles, card(null, table.element));
  if (page.allowWrites) {
    fill(page.actions, button("Create topic", () => createTopic(page), "primary"));
  }

  page.watch("topic/list", {}, (topics) => {
    const sum = (property) => topics.reduce((total, topic) => total + topic[property], 0);
    const underReplicated = sum("under_replicated_partitions");
    const offline = sum("offline_partitions");
    fill(
      tiles,
      tile("Topics", number(topics.length)),
      tile("Partitions", number(sum("partitions"))),
      tile("Under-replicated", number(underReplicated), { tone: underReplicated > 0 && "warning" }),
      tile("Offline", number(offline), { tone: offline > 0 && "bad" }),
    );
    table.update(topics);
  });
}
