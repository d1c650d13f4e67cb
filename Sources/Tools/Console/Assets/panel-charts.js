// The time series and scatter panels. Each has a chart, and a table with the same rows as text.

import { ChartView } from "./charts.js";
import { fill, h, visible } from "./dom.js";
import { number, shorten } from "./format.js";
import { byKey, fieldOf, isNumber, isObject, valueText } from "./panel-rows.js";
import { PanelTable } from "./panel-table.js";
import { shortTimestamp, timeAxis } from "./time-axis.js";
import { button } from "./widgets.js";

const MOST_DATASETS = 18;
const COLORS = 6;
const DASHES = [[], [6, 3], [2, 2]];
const SHAPES = ["circle", "triangle", "rect"];
const SHORTEST_INTERVAL_MS = 200;
// After a draw, a chart waits this many times as long as the draw took.
const REST_FACTOR = 10;

const axisFormat = new Intl.NumberFormat("en-US", {
  notation: "compact",
  maximumSignificantDigits: 6,
});
const formatAxis = (value) => axisFormat.format(value);
const legendText = (name) => visible(shorten(name, 40));

function append(groups, name, point) {
  if (!groups.has(name)) groups.set(name, []);
  groups.get(name).push(point);
}

function lineDatasets(rows, title) {
  const lines = new Map();
  for (const { key, value } of [...rows.values()].sort(byKey)) {
    for (const [name, y] of isObject(value) ? Object.entries(value) : [[title, value]]) {
      if (isNumber(y) && Number.isFinite(Number(key))) append(lines, name, { x: key, y });
    }
  }
  const datasets = [...lines.keys()].sort().slice(0, MOST_DATASETS).map((name, index) => ({
    label: legendText(name),
    points: lines.get(name),
    borderDash: DASHES[Math.floor(index / COLORS)],
  }));
  return { datasets, omitted: lines.size - datasets.length };
}

/** Chart.js takes the range of the x axis from the first and the last point of each dataset. */
function byX(a, b) {
  return Number(a.x) - Number(b.x);
}

function scatterDatasets(rows, title) {
  const groups = new Map();
  for (const { value } of rows.values()) {
    const [x, y, group] = ["x", "y", "group"].map((name) => fieldOf(value, name));
    const point = { x, y, isCenter: fieldOf(value, "center") === true };
    if (isNumber(x) && isNumber(y)) append(groups, valueText(group ?? title), point);
  }
  const names = [...groups.keys()].sort().slice(0, MOST_DATASETS);
  const datasets = names.map((name, index) => ({
    label: legendText(name),
    points: groups.get(name).filter((point) => !point.isCenter).sort(byX),
    pointStyle: SHAPES[Math.floor(index / COLORS)],
    pointRadius: 3,
    borderWidth: 0,
    order: 1,
  }));
  const centers = names.flatMap((name) => groups.get(name).filter((point) => point.isCenter));
  if (centers.length > 0) {
    const style = { pointStyle: "crossRot", pointRadius: 8, borderWidth: 3, order: 0 };
    const borderColor = () => getComputedStyle(document.body).color;
    datasets.push({ label: "Centers", points: centers.sort(byX), ...style, borderColor });
  }
  return { datasets, omitted: groups.size - names.length };
}

function chartPanel({ page, rows, title }, settings, tableOptions, makeDatasets) {
  const label = `Chart of ${title}`;
  const chart = new ChartView(page, { label, formatY: formatAxis, describeY: number, ...settings });
  const table = new PanelTable(rows, { label: `Rows of ${title}`, ...tableOptions });
  const note = h("p.chart-note.muted");
  const figure = h("div.card-body", chart.element, note);
  const toggle = button("", () => show(!figure.hidden), "small");
  let timer = null;
  let nextDraw = 0;

  /** Shows the table or the chart. Screen readers always have the table. */
  function show(isTable) {
    figure.hidden = isTable;
    table.element.classList.toggle("visually-hidden", !isTable);
    table.element.tabIndex = isTable ? 0 : -1;
    fill(toggle, isTable ? "Show chart" : "Show table");
  }

  function drawChart() {
    timer = null;
    const start = performance.now();
    const { datasets, omitted } = makeDatasets(rows.all, title);
    chart.element.classList.toggle("no-data", datasets.length === 0);
    chart.update(datasets);
    fill(note, omitted > 0 && `The chart omits ${number(omitted)} series. The table has all rows.`);
    const end = performance.now();
    nextDraw = end + Math.max(SHORTEST_INTERVAL_MS, REST_FACTOR * (end - start));
  }

  show(false);
  return {
    controls: h("div.row", table.count, toggle),
    content: [figure, table.element],
    draw(changes) {
      table.draw(changes);
      timer ??= setTimeout(drawChart, Math.max(0, nextDraw - performance.now()));
    },
    destroy() {
      clearTimeout(timer);
      chart.destroy();
    },
  };
}

export function seriesPanel(context) {
  const formatKey = (key) => (/^-?\d+$/.test(key) ? shortTimestamp(key) : valueText(key));
  return chartPanel(context, timeAxis(), { keyTitle: "Time (UTC)", formatKey }, lineDatasets);
}

export function scatterPanel(context) {
  const options = { plugins: { legend: { labels: { usePointStyle: true, boxWidth: 7 } } } };
  const settings = { type: "scatter", formatX: formatAxis, describeX: number, options };
  return chartPanel(context, settings, {}, scatterDatasets);
}
