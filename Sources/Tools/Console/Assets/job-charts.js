// The charts of a job. The job stores the last hour, and the open page adds its own samples.

import { ChartView } from "./charts.js";
import { h } from "./dom.js";
import { compact, duration } from "./format.js";
import { durationAxis, timeAxis } from "./time-axis.js";
import { card } from "./widgets.js";

const HISTORY_MS = 60 * 60_000;
const SHORTEST_SPAN_MS = 60_000;
// A longer time between two samples is drawn as a gap.
const LONGEST_GAP_MS = 40_000;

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

  constructor(page, name) {
    this.#views = CHARTS.map(({ title, format = compact }) => {
      const axis = timeAxis(SHORTEST_SPAN_MS);
      axis.options.scales.y = { suggestedMax: 5, ...(format === duration && durationAxis()) };
      return new ChartView(page, { label: `Chart: ${title}`, formatY: format, ...axis });
    });
    const cards = CHARTS.map(({ title }, index) =>
      card(title, h("div.card-body", this.#views[index].element)),
    );
    this.element = h("div.job-charts", cards);
    const onHistory = (stored) => {
      feed.stop();
      const first = this.#samples[0]?.sampled_at ?? Infinity;
      this.#samples.unshift(...stored.filter((sample) => sample.sampled_at < first));
      this.#draw();
    };
    const onError = (error) => error.isOutage || feed.stop();
    const feed = page.poll("job/history", { name }, onHistory, { banner: false, onError });
  }

  update({ progress, watermark }) {
    this.element.hidden = !progress;
    const last = this.#samples.at(-1)?.sampled_at ?? -Infinity;
    if (!progress || progress.sampled_at === last) return;
    const now = progress.sampled_at;
    // Later samples are dropped too, because a worker's clock can be set back.
    const isRecent = ({ sampled_at: time }) => time > now - HISTORY_MS && time < now;
    this.#samples = this.#samples.filter(isRecent);
    this.#samples.push({ ...progress, delay_ms: watermark?.delay_ms });
    this.#draw();
  }

  #draw() {
    const samples = this.#samples.flatMap((sample, index, all) => {
      const hasGap = all[index + 1]?.sampled_at - sample.sampled_at > LONGEST_GAP_MS;
      return hasGap ? [sample, { sampled_at: sample.sampled_at + 1 }] : [sample];
    });
    CHARTS.forEach(({ lines }, index) => {
      const series = lines.map(([label, field]) => ({
        label,
        points: samples.map((sample) => ({ x: sample.sampled_at, y: sample[field] ?? null })),
      }));
      const hasData = series.some(({ points }) => points.some(({ y }) => y !== null));
      this.#views[index].element.classList.toggle("no-data", !hasData);
      this.#views[index].update(series);
    });
  }
}
