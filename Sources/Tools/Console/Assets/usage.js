// Disk use and throughput. They load after the page, because they need every broker.

import { h } from "./dom.js";
import { bytes, compact, MISSING } from "./format.js";
import { tile } from "./widgets.js";

const INTERVAL_MS = 3000;

/** The growth per second of a field of the topics. Retention does not count as negative growth. */
function growth(before, now, field) {
  if (!before || now.clock_ms <= before.clock_ms) return null;
  const earlier = new Map(before.topics.map((topic) => [topic.name, topic[field]]));
  const changes = now.topics
    .filter((topic) => topic[field] !== null && (earlier.get(topic.name) ?? null) !== null)
    .map((topic) => Math.max(0, topic[field] - earlier.get(topic.name)));
  if (changes.length === 0 && now.topics.length > 0) return null;
  const total = changes.reduce((sum, change) => sum + change, 0);
  return (total * 1000) / (now.clock_ms - before.clock_ms);
}

/** Calls `onUsage` with `cluster/usage` and its rates, or with null after a failure. */
export function followUsage(page, onUsage) {
  let previous = null;
  const onDocument = (usage) => {
    const rate = (field) => growth(previous, usage, field);
    onUsage({ ...usage, recordRate: rate("end_offsets"), byteRate: rate("size_bytes") });
    previous = usage;
  };
  const polling = { interval: INTERVAL_MS, banner: false, onError: () => onUsage(null) };
  return page.poll("cluster/usage", {}, onDocument, polling);
}

const percentFull = (broker) => Math.round(100 * (1 - broker.disk_free_bytes / broker.disk_bytes));
const diskTone = (percent) => (percent >= 95 ? "bad" : percent >= 85 ? "warning" : null);

export function diskMeter(broker) {
  if (!broker.disk_bytes) return null;
  const percent = percentFull(broker);
  const meter = h(`span.meter.${diskTone(percent) ?? "info"}`);
  meter.style.setProperty("--share", `${percent}%`);
  return [meter, `${percent}%`, h("p.muted", `${bytes(broker.disk_free_bytes)} free`)];
}

export function usageTiles(usage) {
  const { recordRate = null, byteRate = null, brokers = [] } = usage ?? {};
  const known = brokers.filter((broker) => broker.disk_bytes);
  const size = known.reduce((sum, broker) => sum + broker.size_bytes, 0);
  const fullest = Math.max(...known.map(percentFull));
  return [
    tile("Throughput", recordRate === null ? MISSING : `${compact(recordRate.toFixed(1))}/s`, {
      note: `Records in${byteRate === null ? "" : `, ${bytes(byteRate)}/s`}`,
    }),
    tile("Disk use", known.length > 0 ? bytes(size) : MISSING, {
      note: known.length > 0 && `Fullest disk: ${fullest}%`,
      tone: diskTone(fullest),
    }),
  ];
}
