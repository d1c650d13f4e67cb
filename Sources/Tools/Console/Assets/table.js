// A table with sorting, filtering and paging that updates its rows in place.

import { arrange, fill, h } from "./dom.js";
import { MISSING, number } from "./format.js";
import { button, emptyState } from "./widgets.js";

const collator = new Intl.Collator("en", { numeric: true });

function compare(left, right) {
  if (typeof left === "string" && typeof right === "string") return collator.compare(left, right);
  return Number(left ?? -1) - Number(right ?? -1);
}

/** A sortable column that shows one numeric property of each row. */
export function numberColumn(title, property, format = number) {
  const sort = (row) => row[property];
  return { title, numeric: true, cell: (row) => format(row[property]), sort };
}

/**
 * Options:
 * - `label`: the accessible name.
 * - `columns`: `{title, cell(row), sort(row), numeric, wrap}`; only the first two are required.
 * - `key(row)`: identifies a row across updates.
 * - `empty`: a node or a title to show when there are no rows.
 * - `filter(row)`: returns the text to search, and adds a filter box.
 * - `controls`: nodes to show beside the filter box.
 * - `page`: keeps the filter, order and page number in that page's URL.
 * - `prefix`: starts the names of those parameters, on a page with several tables.
 * - `pageSize`: default 100.
 * - `onRender(rows)`: receives the rows on the current page.
 */
export class Table {
  #options;
  #rows = [];
  #elements = new Map();
  #state;
  #headers;
  #body = h("tbody");
  #scroller;
  #placeholder = h("div", h("div.empty", "Loading…"));
  #footer = h("div.table-footer", { hidden: true });

  constructor(options) {
    const { label, columns, page, filter, controls, prefix = "" } = options;
    this.#options = { pageSize: 100, empty: "No rows", prefix, ...options };
    this.#state = {
      filter: page?.param(`${prefix}filter`) ?? "",
      sort: page?.param(`${prefix}sort`) ?? "",
      page: Math.max(1, Number.parseInt(page?.param(`${prefix}page`), 10) || 1),
    };
    this.#headers = columns.map((column) => this.#header(column));
    this.#scroller = h(
      "div.table-scroll",
      { tabindex: 0, role: "region", "aria-label": label, hidden: true },
      h("table", h("thead", h("tr", this.#headers)), this.#body),
    );
    const toolbar = filter && h("div.toolbar", this.#filterBox(), controls);
    this.element = h("div", toolbar, this.#scroller, this.#placeholder, this.#footer);
  }

  /** Shows `rows`, or renders the current rows again. */
  update(rows = this.#rows) {
    this.#rows = rows;
    const { pageSize, empty, onRender } = this.#options;
    const matching = this.#sorted(this.#filtered());
    const pageCount = Math.max(1, Math.ceil(matching.length / pageSize));
    const page = Math.min(this.#state.page, pageCount);
    const shown = matching.slice((page - 1) * pageSize, page * pageSize);
    this.#renderRows(shown);
    this.#renderFooter(page, pageCount, matching.length);
    this.#scroller.hidden = shown.length === 0;
    const reason = rows.length > 0 ? "Nothing matches the filter" : empty;
    const placeholder = typeof reason === "string" ? emptyState(reason) : reason;
    fill(this.#placeholder, shown.length === 0 && placeholder);
    onRender?.(shown);
  }

  #change(changes) {
    const state = Object.assign(this.#state, { page: 1 }, changes);
    const { page, prefix } = this.#options;
    const entries = Object.entries({ ...state, page: state.page > 1 ? state.page : null });
    page?.setParams(Object.fromEntries(entries.map(([name, value]) => [prefix + name, value])));
    this.update();
  }

  #filterBox() {
    const label = `Filter ${this.#options.label.replace(/^.[a-z]/, (s) => s.toLowerCase())}`;
    return h("input", {
      type: "search",
      placeholder: label,
      "aria-label": label,
      value: this.#state.filter,
      oninput: (event) => this.#change({ filter: event.target.value }),
    });
  }

  #header({ title, sort, numeric }) {
    const [first, second] = numeric ? [`-${title}`, title] : [title, `-${title}`];
    const onclick = () => this.#change({ sort: this.#state.sort === first ? second : first });
    const content = sort ? h("button", { type: "button", onclick }, title) : title;
    return h("th", { scope: "col", class: numeric && "number" }, content);
  }

  #filtered() {
    const text = this.#state.filter.trim().toLowerCase();
    const { filter } = this.#options;
    if (!filter || !text) return this.#rows;
    return this.#rows.filter((row) => filter(row).toLowerCase().includes(text));
  }

  #sorted(rows) {
    const descending = this.#state.sort.startsWith("-");
    const title = this.#state.sort.slice(descending ? 1 : 0);
    const { columns } = this.#options;
    const index = columns.findIndex((column) => column.sort && column.title === title);
    for (const header of this.#headers) header.removeAttribute("aria-sort");
    if (index < 0) return rows;
    this.#headers[index].setAttribute("aria-sort", descending ? "descending" : "ascending");
    const { sort } = columns[index];
    return [...rows].sort((a, b) => compare(sort(a), sort(b)) * (descending ? -1 : 1));
  }

  #renderRows(rows) {
    const { columns, key } = this.#options;
    const newCell = ({ numeric, wrap }) => h("td", { class: numeric ? "number" : wrap && "wrap" });
    const elements = new Map();
    rows.forEach((row, position) => {
      const id = key ? key(row) : position;
      const element = this.#elements.get(id) ?? h("tr", columns.map(newCell));
      columns.forEach((column, index) => fill(element.cells[index], column.cell(row) ?? MISSING));
      elements.set(id, element);
    });
    this.#elements = elements;
    arrange(this.#body, [...elements.values()]);
  }

  #renderFooter(page, pageCount, total) {
    const { pageSize } = this.#options;
    this.#footer.hidden = pageCount === 1;
    if (pageCount === 1) return;
    const step = (label, target) => {
      const exists = target >= 1 && target <= pageCount;
      const control = button(label, () => exists && this.#change({ page: target }), "small");
      control.setAttribute("aria-disabled", String(!exists));
      control.dataset.page = target;
      return control;
    };
    const range = [(page - 1) * pageSize + 1, Math.min(page * pageSize, total)].map(number);
    fill(
      this.#footer,
      h("span", `${range.join("–")} of ${number(total)}`),
      h("div.row", step("Previous", page - 1), step("Next", page + 1)),
    );
  }
}
