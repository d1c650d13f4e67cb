// Chart.js with the console's theme. The library is loaded when the first chart is created.

import { h } from "./dom.js";
import { clock, compact, number } from "./format.js";

const darkScheme = matchMedia("(prefers-color-scheme: dark)");
const SERIES_COLORS = 6;

function color(name) {
  return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
}

function merge(target, source) {
  for (const [key, value] of Object.entries(source)) {
    const isNested = value?.constructor === Object && target[key]?.constructor === Object;
    target[key] = isNested ? merge(target[key], value) : value;
  }
  return target;
}

/**
 * Options: `label` (the accessible name), `type` ("line", "bar" or "scatter"), `formatX` and
 * `formatY` (axis ticks), `describeX` and `describeY` (tooltips), and Chart.js `options`.
 */
export class ChartView {
  #settings;
  #canvas;
  #chart = null;
  #series = [];
  #library = null;
  #isDestroyed = false;
  #restyle = () => {
    this.#chart?.destroy();
    this.#chart = null;
    this.#draw();
  };

  constructor(page, settings) {
    this.#settings = { type: "line", formatX: clock, formatY: compact, options: {}, ...settings };
    this.#canvas = h("canvas", { role: "img", "aria-label": settings.label });
    this.element = h("div.chart", this.#canvas);
    darkScheme.addEventListener("change", this.#restyle);
    page.onLeave(() => this.destroy());
    import("./chart.min.js").then(() => {
      this.#library = globalThis.Chart;
      this.#draw();
    });
  }

  /** Draws `[{label, points: [{x, y}], ...Chart.js dataset options}]`. Points are sorted by x. */
  update(series) {
    this.#series = series;
    this.#draw();
  }

  destroy() {
    this.#isDestroyed = true;
    darkScheme.removeEventListener("change", this.#restyle);
    this.#chart?.destroy();
    this.#chart = null;
  }

  #draw() {
    if (!this.#library || this.#isDestroyed) return;
    this.#library.defaults.font.family = getComputedStyle(document.body).fontFamily;
    this.#chart ??= new this.#library(this.#canvas, {
      type: this.#settings.type,
      data: { datasets: [] },
      options: merge(this.#defaultOptions(), this.#settings.options),
    });
    const { datasets } = this.#chart.data;
    this.#series.forEach((series, index) => {
      datasets[index] = Object.assign(datasets[index] ?? {}, this.#dataset(series, index));
    });
    datasets.length = this.#series.length;
    this.#chart.options.plugins.legend.display = datasets.length > 1;
    // The mode "none" would keep the previous point style.
    this.#chart.update();
  }

  #dataset({ points, ...overrides }, index) {
    const stroke = color(`series-${index % SERIES_COLORS}`);
    const isLine = this.#settings.type === "line";
    return {
      data: points.map(({ x, y }) => ({ x: Number(x), y: y === null ? NaN : Number(y) })),
      borderColor: stroke,
      backgroundColor: stroke + (isLine ? "22" : "aa"),
      borderWidth: isLine ? 2 : 0,
      pointRadius: isLine && points.length > 1 ? 0 : 3,
      fill: isLine && this.#series.length === 1,
      ...overrides,
    };
  }

  #defaultOptions() {
    const { type, formatX, formatY, describeX = formatX, describeY } = this.#settings;
    const describe = describeY ?? (formatY === compact ? number : formatY);
    const ticks = (format) => ({
      color: color("muted"),
      maxRotation: 0,
      maxTicksLimit: 6,
      autoSkipPadding: 16,
      callback: (value) => format(value),
    });
    const grid = { color: color("border"), drawBorder: false };
    const isLine = type === "line";
    return {
      animation: false,
      maintainAspectRatio: false,
      parsing: false,
      interaction: { mode: "nearest", axis: isLine ? "x" : "xy", intersect: false },
      scales: {
        x: {
          type: "linear",
          bounds: isLine ? "data" : "ticks",
          ticks: ticks(formatX),
          grid: { ...grid, display: !isLine },
        },
        y: { type: "linear", beginAtZero: isLine, ticks: ticks(formatY), grid },
      },
      plugins: {
        legend: { position: "bottom", labels: { color: color("muted"), boxWidth: 12 } },
        tooltip: {
          callbacks: {
            title: ([item]) => (item ? describeX(item.raw.x) : ""),
            label: (item) => `${item.dataset.label}: ${describe(item.raw.y)}`,
          },
        },
      },
    };
  }
}
