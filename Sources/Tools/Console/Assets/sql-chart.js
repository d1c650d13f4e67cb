// Draws a result: lines over a time or a number, and bars for any other column.

import { ChartView } from "./charts.js";
import { fill, h, visible } from "./dom.js";
import { compact, number, shorten } from "./format.js";
import { isNumber, valueText } from "./panel-rows.js";
import { timeAxis } from "./time-axis.js";
import { emptyState, field } from "./widgets.js";

const MOST_BARS = 40;
const MOST_SERIES = 6;

export const isNumeric = ({ type }) => /^((TINY|SMALL|BIG)?INT|FLOAT|DOUBLE|DECIMAL)\b/.test(type);
const isTime = ({ type }) => /^(TIMESTAMP|DATE)/.test(type);
const label = (value) => visible(shorten(valueText(value, "id"), 24)) || "(empty)";
const parseTime = (text) => Date.parse(text.replace(/ (.*?)Z?$/, "T$1Z"));

export class ResultChart {
  #page;
  #columns;
  #controls;
  #view = null;
  #labels = [];
  #rows = [];
  #slot = h("div");
  #note = h("p.chart-note.muted");

  constructor(page, columns) {
    [this.#page, this.#columns] = [page, columns];
    const numbers = columns.filter(isNumeric);
    const texts = columns.filter((column) => !isNumeric(column) && !isTime(column));
    const x = columns.find(isTime) ?? texts[0] ?? columns[0];
    const onchange = () => {
      this.destroy();
      this.update(this.#rows);
    };
    const select = (choices, chosen) => {
      const option = (c) => h("option", { value: c.index, selected: c === chosen }, label(c.name));
      return h("select", { onchange }, choices.map(option));
    };
    this.#controls = [
      select(columns, x),
      select(numbers, numbers.find((column) => column !== x)),
      select([{ name: "None", index: -1 }, ...columns], isTime(x) && texts[0]),
    ];
    const fields = ["X axis", "Value", "Series"].map((name, i) => field(name, this.#controls[i]));
    const figure = h("div.card-body", this.#slot, this.#note);
    this.element = numbers[0]
      ? h("div", h("div.toolbar.fields", fields), figure)
      : emptyState("Nothing to draw", "A chart requires a numeric column.");
  }

  destroy() {
    this.#view?.destroy();
    this.#view = null;
  }

  update(rows) {
    this.#rows = rows;
    const [x, y, split] = this.#controls.map((control) => this.#columns[control.value]);
    if (!y) return;
    const isBar = !isTime(x) && !isNumeric(x);
    const known = rows.filter((row) => isNumber(row[y.index]) && (isBar || row[x.index] !== null));
    const shown = isBar ? known.slice(0, MOST_BARS) : known;
    this.#labels = isBar ? shown.map((row) => label(row[x.index])) : [];
    const groups = new Map();
    shown.forEach((row, index) => {
      const name = split ? valueText(row[split.index], "id") : y.name;
      if (!groups.has(name)) groups.set(name, []);
      const position = isBar ? index : (isTime(x) ? parseTime : Number)(row[x.index]);
      groups.get(name).push({ x: position, y: row[y.index] });
    });
    const series = [...groups].slice(0, MOST_SERIES).map(([name, points]) => ({
      label: label(name),
      points: points.sort((a, b) => a.x - b.x),
    }));
    const drawn = series.reduce((sum, { points }) => sum + points.length, 0);
    const note = `The chart shows ${number(drawn)} of ${number(rows.length)} rows.`;
    fill(this.#note, drawn < rows.length && note);
    if (!this.#view) {
      const line = isTime(x) ? timeAxis() : { formatX: compact, describeX: number };
      const settings = { label: "Chart of the result", ...(isBar ? this.#bars() : line) };
      this.#view = new ChartView(this.#page, settings);
      this.#slot.replaceChildren(this.#view.element);
    }
    this.#view.update(series);
  }

  #bars() {
    const x = {
      stacked: true,
      grid: { display: false },
      bounds: "data",
      ticks: { stepSize: 1, maxTicksLimit: MOST_BARS, maxRotation: 60, autoSkipPadding: 2 },
    };
    const options = { scales: { x, y: { beginAtZero: true } }, interaction: { axis: "x" } };
    return { type: "bar", formatX: (index) => this.#labels[index] ?? "", options };
  }
}
