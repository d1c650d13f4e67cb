// The rows of one query, as a table or a chart. The server limits their number and size.

import { quoted, saveCSV } from "./csv.js";
import { h } from "./dom.js";
import { shorten } from "./format.js";
import { stringifyJSON } from "./json.js";
import { isNumber } from "./panel-rows.js";
import { isNumeric, ResultChart } from "./sql-chart.js";
import { Table } from "./table.js";

const LONGEST_CELL = 500;

const plainText = (value) => (typeof value === "string" ? value : stringifyJSON(value));

function tableColumn(column) {
  const { name, index } = column;
  const numeric = isNumeric(column);
  const cell = ({ [index]: value }) => {
    if (value === null) return h("span.absent", "NULL");
    return numeric ? String(value) : h("div.result-text", shorten(plainText(value), LONGEST_CELL));
  };
  const sort = (row) => (numeric ? (row[index] ?? -Number.MAX_VALUE) : plainText(row[index] ?? ""));
  return { title: shorten(name, 60), numeric, cell, sort };
}

export class Result {
  rows = [];
  #names;
  /** The next snapshot of an updating result; null for an append-only one. */
  #incoming;
  #table;
  #chart;

  constructor(page, { names, types, updating }) {
    const columns = names.map((name, index) => ({ name, index, type: types[index] }));
    this.#names = names;
    this.#incoming = updating ? [] : null;
    this.isAppendOnly = !updating;
    this.#table = new Table({ label: "Result", columns: columns.map(tableColumn) });
    this.#chart = new ResultChart(page, columns);
    this.element = h("div", this.#table.element, this.#chart.element);
  }

  add(rows) {
    for (const row of rows) (this.#incoming ?? this.rows).push(row);
  }

  replace() {
    [this.rows, this.#incoming] = [this.#incoming, []];
  }

  draw({ isChart, isNewestFirst }) {
    [this.#table.element.hidden, this.#chart.element.hidden] = [isChart, !isChart];
    if (isChart) this.#chart.update(this.rows);
    else this.#table.update(isNewestFirst ? [...this.rows].reverse() : this.rows);
  }

  export() {
    const field = (value) =>
      value === null ? "" : isNumber(value) ? String(value) : quoted(plainText(value));
    saveCSV("result", [this.#names, ...this.rows].map((row) => row.map(field).join(",")));
  }

  destroy() {
    this.#chart.destroy();
  }
}
