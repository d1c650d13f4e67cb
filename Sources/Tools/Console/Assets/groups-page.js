// The page `/groups`. Lags are loaded afterwards, and only for the rows that are shown.

import { fill, h } from "./dom.js";
import { number } from "./format.js";
import { LagLoader, lagTime } from "./lags.js";
import { Table } from "./table.js";
import { card, emptyState, link, stateBadge, tile } from "./widgets.js";

export default function render(page) {
  const tiles = h("div.tiles");
  const lags = new LagLoader(page, () => table.update());
  const table = new Table({
    label: "Groups",
    columns: [
      {
        title: "Group",
        wrap: true,
        cell: ({ group }) => link("/group", { name: group }),
        sort: ({ group }) => group,
      },
      { title: "State", cell: ({ state }) => stateBadge(state), sort: ({ state }) => state },
      lags.column("Lag", "lag"),
      lags.column("Time behind", "seconds", lagTime),
      lags.column("Members", "members"),
      { title: "Type", cell: ({ type }) => type || null, sort: ({ type }) => type },
    ],
    key: ({ group }) => group,
    filter: ({ group, state, type }) => `${group} ${state} ${type}`,
    empty: emptyState("No consumer groups", "A group appears when a consumer joins it."),
    onRender: (rows) => lags.follow(rows.map(({ group }) => group)),
    page,
  });
  page.body.append(tiles, card(null, table.element));

  page.watch("group/list", {}, (groups) => {
    const count = (pattern) => number(groups.filter(({ state }) => pattern.test(state)).length);
    fill(
      tiles,
      tile("Groups", number(groups.length)),
      tile("Stable", count(/^Stable$/)),
      tile("Rebalancing", count(/Rebalance|Assigning|Reconciling/)),
      tile("Empty", count(/^Empty$/)),
    );
    table.update(groups);
  });
}
