// The charts of a job. The history starts when the page is opened and is kept in the tab.

import { ChartView } from "./charts.js";
import { h } from "./dom.js";
import { compact, duration } from "./format.js";
import { durationAxis, timeAxis } from "./time-axis.js";
import { card } from "./widgets.js";

const HISTORY_MS = 15 * 60_000;
const SHORTEST_SPAN_MS = 60_000;
// A longer time between two samples is drawn as a gap.
const LONGEST_GAP_MS = 15_000;

/** Each line is a label and a field of a sample. */
const CHARTS = [
  { title: "Records per second", lines: [["Input", "input_rate"], ["Output", "output_rate"]] },
  { title: "Lag in records", lines: [["Lag", "lag"]] },
  {
    title: "Batch time of the slowest lane",
    format: duration,
    lines: [["Processing", "process_ms"], ["Commit", "commit_ms"]],
  },
  { title: "Watermark delay", format: duration, lines: [["Delay", "delay_ms"]] },
];

export class JobCharts {
  #samples = [];
  #views;

  constructor(page) {
    this.#views = CHARTS.map(({ title, format = compact }) => {
      const axis = timeAxis(SHORTEST_SPAN_MS);
      axis.options.scales.y = { suggestedMax: 5, ...(format === duration && durationAxis()) };
      return new ChartView(page, { label: `Chart: ${title}`, formatY: format, ...axis });
    });
    const cards = CHARTS.map(({ title }, index) =>
      card(title, h("div.card-body", this.#views[index].element)),
    );
    this.element = h("div.job-charts", cards);
  }

  update({ progress, watermark }) {
    this.element.hidden = !progress;
    const last = this.#samples.at(-1)?.sampled_at ?? -Infinity;
    if (!progress || progress.sampled_at === last) return;
    const now = progress.sampled_at;
    if (now - last > LONGEST_GAP_MS) this.#samples.push({ sampled_at: last + 1 });
    // Later samples are dropped too, because a worker's clock can be set back.
    const isRecent = ({ sampled_at: time }) => time > now - HISTORY_MS && time < now;
    this.#samples = this.#samples.filter(isRecent);
    this.#samples.push({ ...progress, delay_ms: watermark?.delay_ms });
    CHARTS.forEach(({ lines }, index) => {
      const series = lines.map(([label, field]) => ({
        label,
        points: this.#samples.map((sample) => ({ x: sample.sampled_at, y: sample[field] ?? null })),
      }));
      const hasData = series.some(({ points }) => points.some(({ y }) => y !== null));
      this.#views[index].element.classList.toggle("no-data", !hasData);
      this.#views[index].update(series);
    });
  }
}
