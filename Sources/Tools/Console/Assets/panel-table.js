// A table of a panel's rows. Every row is in the document, and an update touches only the rows
// that changed. In a long table, the browser skips the layout of groups that are out of view.

import { arrange, fill, h, visible } from "./dom.js";
import { number, plural, shorten } from "./format.js";
import {
  byKey, compareValues, fieldOf, isNumber, isObject, keyText, needsKey, newestFirst, valueText,
} from "./panel-rows.js";

const GROUP_SIZE = 50;
const LONG_TABLE = 500;
const MOST_FIELDS = 16;
/** In characters. Longer text wraps between words. */
const WIDEST_COLUMN = 32;

/** Returns a column for each field of object values, and one for values that are not objects. */
function valueColumns(rows) {
  const names = new Set();
  let hasPlainValue = rows.size === 0;
  for (const { value } of rows.values()) {
    if (isObject(value)) Object.keys(value).forEach((name) => names.add(name));
    else hasPlainValue = true;
    if (names.size > MOST_FIELDS) break;
  }
  if (names.size === 0 || names.size > MOST_FIELDS) {
    return [{ id: "value", title: "Value", read: (value) => value }];
  }
  const plain = { id: "value", title: "Value", read: (v) => (isObject(v) ? undefined : v) };
  const fields = [...names].map((name) => ({
    id: `field.${name}`,
    title: shorten(name, 60),
    name,
    read: (value) => fieldOf(value, name),
  }));
  return hasPlainValue ? [plain, ...fields] : fields;
}

/**
 * Options: `label` (the accessible name), `keyTitle`, `formatKey(key)`, and `onSort(sort)`, which
 * makes the headers buttons. A sort is a column ID, with a leading "-" for descending order.
 */
export class PanelTable {
  #rows;
  #options;
  #columns = [];
  #views = new WeakMap();
  #ordered = [];
  #groups = [];
  #showsKey = false;
  #keyWidth = 3;
  #filter = "";
  #sort = "";
  #header = h("tr");
  #table = h("table", h("thead", this.#header));
  #empty = h("div.empty");

  constructor(rows, options) {
    this.#rows = rows.all;
    this.#options = { keyTitle: "Key", formatKey: keyText, ...options };
    const region = { tabindex: 0, role: "region", "aria-label": options.label };
    this.element = h("div.panel-table", region, this.#table, this.#empty);
    this.count = h("span.muted.nowrap");
  }

  /** Sets the filter text and the sort for the next `draw`. */
  select(filter, sort) {
    this.#filter = filter.trim().toLowerCase();
    this.#sort = sort;
  }

  /** Applies changes from `PanelRows`. Without an argument, applies only the filter and sort. */
  draw({ changed, keysChanged } = { changed: [], keysChanged: true }) {
    let stale = changed;
    const hasFields = this.#columns.length !== 1 || this.#columns[0].id !== "value";
    const mayHaveFields = hasFields || [...changed].some((row) => isObject(row.value));
    if (mayHaveFields && this.#updateColumns()) stale = this.#rows.values();
    let matchesChanged = false;
    for (const row of stale) matchesChanged = this.#drawRow(row) || matchesChanged;
    const dependsOnValues = !["", "key", "-key"].includes(this.#sort);
    if (keysChanged || matchesChanged || dependsOnValues || stale !== changed) this.#arrange();
    this.#drawHeader();
    this.#sizeColumns();
  }

  /** Each column is as wide as its longest text so far, so that words and numbers stay whole. */
  #sizeColumns() {
    const lengths = this.#columns.map(({ title, width = 0 }) => Math.max(title.length, width));
    if (this.#showsKey) lengths.unshift(this.#keyWidth);
    const widths = lengths.map((length) => Math.min(length, WIDEST_COLUMN) + 4);
    this.#table.classList.toggle("keyless", !this.#showsKey);
    this.#table.style.setProperty("--columns", widths.map((w) => `minmax(0, ${w}fr)`).join(" "));
    this.#table.style.setProperty("min-width", `${widths.reduce((sum, w) => sum + w, 0)}ch`);
  }

  #updateColumns() {
    const columns = valueColumns(this.#rows);
    const known = new Set(this.#columns.map((column) => column.id));
    if (columns.length === known.size && columns.every(({ id }) => known.has(id))) return false;
    this.#columns = columns;
    this.#views = new WeakMap();
    return true;
  }

  /** Returns whether the row now differs in matching the filter. */
  #drawRow(row) {
    let view = this.#views.get(row);
    if (!view) {
      const key = this.#options.formatKey(row.key);
      const cells = this.#columns.map(() => h("td", ""));
      view = { key, cells, element: h("tr", { "data-key": row.key }, h("td", key), cells) };
      this.#views.set(row, view);
      this.#keyWidth = Math.max(this.#keyWidth, key.length);
    }
    this.#showsKey ||= needsKey(row);
    const matched = this.#matches(view);
    const texts = this.#columns.map((column, index) => {
      const value = column.read(row.value);
      const cell = view.cells[index];
      const text = value === undefined ? "" : visible(valueText(value, column.name));
      column.width = Math.max(column.width ?? 0, text.length);
      if (isNumber(value) && (cell.title || !Number.isInteger(value))) cell.title = value;
      if (cell.firstChild.data !== text) cell.firstChild.data = text;
      column.isNumeric ||= isNumber(value);
      cell.classList.toggle("number", isNumber(value));
      return isNumber(value) ? `${text}\n${value}` : text;
    });
    view.text = [this.#showsKey ? view.key : "", ...texts].join("\n").toLowerCase();
    return matched !== this.#matches(view);
  }

  #matches(view) {
    return this.#filter === "" || Boolean(view.text?.includes(this.#filter));
  }

  #comparator() {
    if (this.#sort === "" && this.#options.onSort) return newestFirst;
    const direction = this.#sort.startsWith("-") ? -1 : 1;
    const column = this.#columns.find(({ id }) => id === this.#sort.replace(/^-/, ""));
    if (!column) return (left, right) => direction * byKey(left, right);
    return (left, right) =>
      direction * compareValues(column.read(left.value), column.read(right.value)) ||
      byKey(left, right);
  }

  #arrange() {
    // The sort is nearly linear when it starts from the previous order.
    const kept = this.#ordered.filter((row) => this.#rows.get(row.key) === row);
    const hasNewRows = kept.length < this.#rows.size;
    const rows = hasNewRows ? new Set([...kept, ...this.#rows.values()]) : kept;
    this.#ordered = [...rows].sort(this.#comparator());
    const views = this.#ordered.map((row) => this.#views.get(row));
    const shown = views.filter((view) => this.#matches(view)).map((view) => view.element);
    this.#groups.length = Math.ceil(shown.length / GROUP_SIZE);
    for (let index = 0; index < this.#groups.length; index++) {
      const group = (this.#groups[index] ??= h("tbody"));
      arrange(group, shown.slice(index * GROUP_SIZE, (index + 1) * GROUP_SIZE));
    }
    arrange(this.#table, [this.#table.tHead, ...this.#groups]);
    this.#table.classList.toggle("long", shown.length > LONG_TABLE);
    this.#table.hidden = views.length === 0;
    this.#empty.hidden = shown.length > 0;
    const reason = views.length > 0 ? "Nothing matches the filter" : "No rows yet";
    fill(this.#empty, shown.length === 0 && reason);
    fill(this.count, this.#filter && `${number(shown.length)} of `, plural(views.length, "row"));
  }

  #drawHeader() {
    const { keyTitle, onSort } = this.#options;
    const headers = [{ id: "key", title: keyTitle }, ...this.#columns].map((column) => {
      const { id, title, isNumeric } = column;
      const [first, second] = isNumeric ? [`-${id}`, id] : [id, `-${id}`];
      const sort = () => this.#sort || (this.#ordered[0]?.recency === undefined ? "key" : "");
      const onclick = () => onSort(sort() === first ? second : first);
      const order = sort() === id ? "ascending" : sort() === `-${id}` && "descending";
      return h(
        "th",
        { scope: "col", class: isNumeric && "number", "aria-sort": Boolean(onSort) && order },
        onSort ? h("button", { type: "button", "data-column": id, onclick }, title) : title,
      );
    });
    fill(this.#header, headers);
  }
}
