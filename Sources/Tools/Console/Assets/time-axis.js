// A time axis for Chart.js without a date adapter: a linear axis with ticks at round UTC times.

import { timestamp } from "./format.js";

const SECOND = 1000;
const MINUTE = 60 * SECOND;
const DAY = 1440 * MINUTE;
const STEPS = [
  ...[1, 10, 100, 500],
  ...[1, 2, 5, 10, 15, 30].map((count) => count * SECOND),
  ...[1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720].map((count) => count * MINUTE),
  ...[1, 2, 7, 14].map((count) => count * DAY),
];
const MONTH_STEPS = [1, 2, 3, 6, 12, 24, 60, 120, 600, 1200];
const MONTHS = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");
const LATEST_TIME = Date.UTC(9999, 0);
const TICK_WIDTH = 76;

function fixedTicks(min, max, step) {
  const ticks = [];
  for (let value = Math.ceil(min / step) * step; value <= max; value += step) {
    const date = new Date(value);
    const time = date.toISOString().split("T")[1];
    const isDate = value % DAY === 0 && step >= MINUTE;
    const length = step < SECOND ? 12 : step < MINUTE ? 8 : 5;
    const day = `${MONTHS[date.getUTCMonth()]} ${date.getUTCDate()}`;
    ticks.push({ value, text: isDate ? day : time.slice(0, length) });
  }
  return ticks;
}

function monthTicks(min, max, step) {
  const start = new Date(min);
  const first = Math.floor((start.getUTCFullYear() * 12 + start.getUTCMonth()) / step) * step;
  const ticks = [];
  for (let month = first; ; month += step) {
    const year = Math.floor(month / 12);
    const value = new Date(0).setUTCFullYear(year, month - year * 12);
    const text = step >= 12 ? String(year) : `${MONTHS[month - year * 12]} ${year}`;
    if (value > max) return ticks;
    if (value >= min) ticks.push({ value, text });
  }
}

/** Returns about `count` ticks `{value, text}`, or null if the range has no calendar dates. */
function timeTicks(min, max, count) {
  if (!(min >= -LATEST_TIME && max <= LATEST_TIME)) return null;
  const shortest = (max - min) / count;
  const step = STEPS.find((candidate) => candidate >= shortest);
  if (step) return fixedTicks(min, max, step);
  const months = MONTH_STEPS.find((candidate) => candidate * 31 * DAY >= shortest);
  return months ? monthTicks(min, max, months) : null;
}

/** Returns Chart.js options for a y axis in milliseconds, with ticks at round durations. */
export function durationAxis() {
  return {
    afterBuildTicks(scale) {
      const shortest = (scale.max - scale.min) / 4;
      if (shortest < SECOND) return;
      const manyDays = 10 ** Math.floor(Math.log10(shortest / DAY)) * DAY;
      const steps = [...STEPS, ...[2, 5, 10].map((count) => count * manyDays)];
      const step = steps.find((candidate) => candidate >= shortest);
      const [first, last] = [Math.floor(scale.min / step), Math.ceil(scale.max / step)];
      const tick = (_, index) => ({ value: (first + index) * step });
      scale.ticks = Array.from({ length: last - first + 1 }, tick);
      [scale.min, scale.max] = [first * step, last * step];
    },
  };
}

/** Formats epoch milliseconds and omits a zero fraction. */
export function shortTimestamp(milliseconds) {
  return timestamp(milliseconds).replace(/\.000$/, "");
}

/** Returns `ChartView` settings for an x axis in epoch milliseconds of at least `minimumSpan`. */
export function timeAxis(minimumSpan = SECOND) {
  const x = {
    afterDataLimits(scale) {
      scale.min = Math.min(scale.min, scale.max - minimumSpan);
    },
    afterBuildTicks(scale) {
      const count = Math.max(3, Math.floor(scale.maxWidth / TICK_WIDTH) - 1);
      scale.ticks = timeTicks(scale.min, scale.max, count) ?? scale.ticks;
    },
    ticks: { maxTicksLimit: 20, callback: (value, index, ticks) => ticks[index].text ?? value },
  };
  return { describeX: (time) => `${shortTimestamp(time)} UTC`, options: { scales: { x } } };
}
