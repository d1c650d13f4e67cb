// Browses a topic's records: one page at a time, or as a live tail.

import { fill, h } from "./dom.js";
import { number, plural } from "./format.js";
import { downloadCSV } from "./record-csv.js";
import { RecordQuery } from "./record-query.js";
import { recordColumns } from "./record-view.js";
import { Table } from "./table.js";
import { badge, button, card, emptyState, notice } from "./widgets.js";

const TAIL_ROWS = 200;
const TAIL_CHARACTERS = 16_000_000;
const TAIL_RENDER_MS = 200;

const recordKey = (record) => `${record.partition}:${record.offset}`;

function characters({ key, value, headers }) {
  const pairs = [{ key, value }, ...headers];
  return pairs.reduce((sum, pair) => sum + (pair.key?.length ?? 0) + (pair.value?.length ?? 0), 0);
}

/** The most recent records of a stream, bounded in number and size. */
class TailBuffer {
  #records = new Map();
  #characters = 0;

  add(record) {
    if (this.#records.has(recordKey(record))) return;
    this.#records.set(recordKey(record), record);
    this.#characters += characters(record);
    for (const [key, oldest] of this.#records) {
      if (this.#records.size <= TAIL_ROWS && this.#characters <= TAIL_CHARACTERS) break;
      this.#records.delete(key);
      this.#characters -= characters(oldest);
    }
  }

  get newestFirst() {
    return [...this.#records.values()].reverse();
  }
}

export class RecordBrowser {
  #page;
  #topic;
  #query;
  #table;
  #records = [];
  #feed = null;
  #renderTimer = null;
  #empty = h("div");
  #problem = h("div.card-body", { role: "alert", hidden: true });
  #status = h("span.row.muted");
  #paging = h("div.row");
  #tailButton = button("Live tail", () => this.#toggleTail(), "small");
  #export = button("Export page as CSV", () => downloadCSV(this.#topic, this.#records), "small");

  constructor(page, topic) {
    this.#page = page;
    this.#topic = topic;
    this.#query = new RecordQuery(page, () => this.load());
    this.#table = new Table({
      label: "Records",
      columns: recordColumns(page, () => page.param("contains")),
      key: recordKey,
      empty: this.#empty,
      pageSize: 500,
    });
    const controls = h("div.row", this.#paging, this.#tailButton, this.#export);
    const bar = h("div.toolbar.spread.record-status", this.#status, controls);
    this.element = card(null, this.#query.element, bar, this.#problem, this.#table.element);
    this.element.classList.add("records");
    page.onLeave(() => this.stop());
  }

  setPartitionCount(count) {
    this.#query.setPartitionCount(count);
  }

  /** Runs the query in the URL from its start. */
  load() {
    const isLive = this.#page.param("tail") !== null;
    fill(this.#tailButton, isLive ? "Stop tail" : "Live tail");
    this.#tailButton.classList.toggle("primary", isLive);
    if (isLive) this.#tail();
    else this.#loadPage([{ cursor: null, scanned: 0 }]);
  }

  stop() {
    this.#feed?.stop();
    clearTimeout(this.#renderTimer);
    this.#renderTimer = null;
  }

  #toggleTail() {
    const isLive = this.#page.param("tail") !== null;
    this.#page.setParams({ tail: isLive ? null : "1", offset: null });
    this.#query.showParameters();
    this.load();
  }

  /** Cancels the previous request and returns the parameters of the next. */
  #begin(changes) {
    this.stop();
    const parameters = { topic: this.#topic, ...this.#query.parameters, ...changes };
    this.element.setAttribute("aria-busy", "true");
    fill(this.#status, parameters.contains || parameters.field ? "Searching…" : "Loading…");
    return parameters;
  }

  #show(records, status, empty, problem = null) {
    fill(this.#status, status);
    fill(this.#empty, empty);
    fill(this.#problem, problem).hidden = !problem;
    this.#records = records;
    this.#export.hidden = records.length === 0;
    this.#table.update(records);
    this.element.setAttribute("aria-busy", "false");
  }

  /** The request is retried after an outage, such as an offline partition. */
  #fail(error) {
    if (!error.isOutage) this.stop();
    fill(this.#paging);
    this.#show([], null, null, notice("bad", "The records could not be read", error.message));
  }

  /** `trail` has one entry for each page visited: its cursor and the records scanned before it. */
  #loadPage(trail) {
    const parameters = this.#begin({ cursor: trail.at(-1).cursor });
    const onPage = (result) => {
      this.stop();
      this.#showPage(result, parameters, trail);
    };
    const onError = (error) => this.#fail(error);
    this.#feed = this.#page.poll("consume", parameters, onPage, { onError, banner: false });
  }

  #showPage({ records, scanned, next, unavailable = [] }, { offset, contains, field }, trail) {
    const isSearch = Boolean(contains || field);
    const isBackward = offset === "newest";
    const total = trail.at(-1).scanned + scanned;
    const step = (label, target) => {
      const control = button(label, () => this.#loadPage(target), "small");
      control.value = target.at(-1).cursor ?? "";
      return control;
    };
    const forward = isSearch ? "Continue search" : isBackward ? "Older" : "Newer";
    const back = isSearch ? "Back" : isBackward ? "Newer" : "Older";
    fill(
      this.#paging,
      trail.length > 1 && step(back, trail.slice(0, -1)),
      next !== null && step(forward, [...trail, { cursor: next, scanned: total }]),
    );
    const status = isSearch
      ? `${number(records.length)} found, ${plural(total, "record")} scanned` +
        (next === null ? ", search complete" : " so far")
      : `${plural(records.length, "record")}, ${isBackward ? "newest" : "oldest"} first`;
    const empty =
      next !== null
        ? emptyState("Nothing found yet", `Select ${forward} to scan more records.`)
        : emptyState(isSearch ? "No matches" : "No records", "Only committed records are shown.");
    const causes = unavailable.map(({ partition, error }) => `Partition ${partition}: ${error}`);
    const title = `${plural(causes.length, "partition")} could not be read`;
    const warning = causes.length > 0 && notice("warning", title, h("p", causes[0]));
    this.#show(isBackward ? records.reverse() : records, status, empty, warning);
  }

  #tail() {
    const parameters = this.#begin({ offset: "newest" });
    fill(this.#paging);
    let buffer;
    let skipped = 0;
    const render = () => {
      this.#renderTimer = null;
      const gap = skipped > 0 ? `; skipped ${plural(skipped, "offset")} to keep up` : "";
      const status = [badge("live", "good"), `Keeps the newest ${TAIL_ROWS} records${gap}`];
      this.#show(buffer.newestFirst, status, emptyState("Waiting for records"));
    };
    const scheduleRender = () => (this.#renderTimer ??= setTimeout(render, TAIL_RENDER_MS));
    this.#feed = this.#page.watch("consume", parameters, {
      // Each connection starts at the newest records, so a tab that slept skips its backlog.
      open() {
        buffer = new TailBuffer();
        scheduleRender();
      },
      record(record) {
        buffer.add(record);
        scheduleRender();
      },
      skipped({ offsets }) {
        skipped += offsets;
        scheduleRender();
      },
      error: (error) => this.#fail(error),
    });
  }
}
