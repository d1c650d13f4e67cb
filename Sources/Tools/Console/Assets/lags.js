// Loads consumer lags in the background, so that a list of groups never waits for them.

import { ApiError, get } from "./api.js";
import { h } from "./dom.js";
import { sleep } from "./feed.js";
import { duration, MISSING, number } from "./format.js";

const CONCURRENT_REQUESTS = 2;
const MAX_AGE_MS = 5000;
const IDLE_MS = 250;

export function lagTime(seconds) {
  if (seconds === null || seconds === undefined) return MISSING;
  return seconds === 0 ? "0 s" : duration(seconds * 1000);
}

export class LagLoader {
  #names = [];
  #entries = new Map();
  #inFlight = new Set();
  #hasChanges = false;

  /** `onChange` is called at most four times a second. */
  constructor(page, onChange) {
    for (let index = 0; index < CONCURRENT_REQUESTS; index++) this.#work(page.signal);
    const timer = setInterval(() => {
      if (!this.#hasChanges) return;
      this.#hasChanges = false;
      onChange();
    }, IDLE_MS);
    page.onLeave(() => clearInterval(timer));
  }

  /** Selects the groups to load and keep current. */
  follow(names) {
    this.#names = names;
  }

  /** Returns `{lag, seconds, members}` or `{error}`; undefined until the first response. */
  get(name) {
    return this.#entries.get(name);
  }

  /** A table column for rows that have a `group` name. */
  column(title, property, format = number) {
    const cell = ({ group }) => {
      const entry = this.get(group);
      if (!entry) return h("span.muted", { "aria-busy": "true" }, "…");
      if (entry.error) return h("span.muted", { title: entry.error }, "unavailable");
      return format(entry[property]);
    };
    return { title, numeric: true, cell, sort: ({ group }) => this.get(group)?.[property] };
  }

  /** The group that has waited longest for a refresh. */
  #nextName() {
    let next;
    let oldest = Date.now() - MAX_AGE_MS;
    for (const name of this.#names) {
      const loadedAt = this.get(name)?.loadedAt ?? 0;
      if (loadedAt < oldest && !this.#inFlight.has(name)) [next, oldest] = [name, loadedAt];
    }
    return next;
  }

  async #work(signal) {
    while (!signal.aborted) {
      const name = document.hidden ? undefined : this.#nextName();
      if (name === undefined) {
        await sleep(IDLE_MS, signal);
        continue;
      }
      this.#inFlight.add(name);
      const entry = await this.#load(name, signal);
      this.#inFlight.delete(name);
      this.#entries.set(name, { ...entry, loadedAt: Date.now() });
      this.#hasChanges = true;
      if (entry.error) await sleep(IDLE_MS, signal);
    }
  }

  async #load(name, signal) {
    try {
      const [group] = await get("group/describe", { name }, signal);
      return { lag: group.lag, seconds: group.lag_seconds, members: group.members.length };
    } catch (error) {
      if (!signal.aborted && !(error instanceof ApiError)) throw error;
      return { error: error.message };
    }
  }
}
