// The panels of a dashboard. Each kind returns `{controls, content, draw(changes), destroy()}`.

import { fill, h } from "./dom.js";
import { shorten } from "./format.js";
import { scatterPanel, seriesPanel } from "./panel-charts.js";
import { compareValues, isNumber, keyText, PanelRows, valueText } from "./panel-rows.js";
import { PanelTable } from "./panel-table.js";
import { card, emptyState } from "./widgets.js";

function numberPanel({ rows }) {
  const figure = h("p.figure");
  return { content: figure, draw: () => fill(figure, valueText(rows.all.get("")?.value)) };
}

function topPanel({ rows, title }) {
  const list = h("ol", { "aria-label": title });
  const empty = h("div");
  const size = (row) => (isNumber(row.value) ? Math.abs(row.value) : 0);
  const draw = () => {
    const ranked = [...rows.all.values()].sort(
      (left, right) => compareValues(right.value, left.value) || compareValues(left.key, right.key),
    );
    const largest = ranked.reduce((most, row) => Math.max(most, size(row)), 0) || 1;
    const items = ranked.map((row) => {
      const cells = [h("span.top-key", keyText(row.key)), " ", h("span", valueText(row.value))];
      const item = h("li", { "data-key": row.key }, cells, "\n");
      item.style.setProperty("--share", `${((100 * size(row)) / largest).toFixed(1)}%`);
      return item;
    });
    fill(list, items);
    fill(empty, items.length === 0 && emptyState("No rows yet"));
  };
  const region = { tabindex: 0, role: "region", "aria-label": `Rows of ${title}` };
  return { content: h("div.top-list", region, list, empty), draw };
}

function tablePanel({ page, rows, name, title, redraw }) {
  const [filterName, sortName] = [`filter.${name}`, `sort.${name}`];
  let sort = page.param(sortName) ?? "";
  const select = (newSort) => {
    sort = newSort;
    page.setParams({ [filterName]: box.value, [sortName]: sort });
    // Pending changes must be drawn first, because the table requires a view of every row.
    redraw();
    table.select(box.value, sort);
    table.draw();
  };
  const table = new PanelTable(rows, { label: `Rows of ${title}`, onSort: select });
  const box = h("input", {
    type: "search",
    placeholder: "Filter",
    "aria-label": `Filter ${title}`,
    value: page.param(filterName) ?? "",
    oninput: () => select(sort),
  });
  table.select(box.value, sort);
  return {
    controls: h("div.row", table.count, box),
    content: table.element,
    draw: (changes) => table.draw(changes),
  };
}

const KINDS = new Map([
  ["number", numberPanel],
  ["top", topPanel],
  ["table", tablePanel],
  ["series", seriesPanel],
  ["scatter", scatterPanel],
]);

/** One panel. Change its `rows`, then call `draw`. An unknown kind is shown as a table. */
export class Panel {
  rows = new PanelRows();
  #view;
  #warning = h("p.panel-warning", { hidden: true });

  constructor(page, { name, kind, title }) {
    const heading = shorten(title || name, 200);
    const context = { page, rows: this.rows, name, title: heading, redraw: () => this.draw() };
    this.#view = (KINDS.get(kind) ?? tablePanel)(context);
    this.kind = kind;
    this.title = title;
    this.element = card([heading, this.#view.controls], this.#warning, this.#view.content);
    this.element.classList.add("panel");
    Object.assign(this.element.dataset, { panel: name, kind });
  }

  /** Replaces the rows with those of a snapshot. */
  replace({ rows, truncated }) {
    this.rows.replace(rows);
    const text = "Some rows are missing, because the dashboard exceeds the console's size limit.";
    fill(this.#warning, truncated && text).hidden = !truncated;
  }

  draw() {
    const changes = this.rows.takeChanges();
    if (changes) this.#view.draw(changes);
  }

  destroy() {
    this.#view.destroy?.();
  }
}
