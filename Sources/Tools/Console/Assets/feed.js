// Keeps data current: repeats a request or reopens a stream while the tab is visible.

import { ApiError, get, readEvents } from "./api.js";
import { clearOutage, reportOutage } from "./banner.js";

const FIRST_RETRY_MS = 250;
const LONGEST_RETRY_MS = 3000;
const CLOCK_CHECK_MS = 2000;
const SHORTEST_SUSPEND_MS = 10_000;

// A connection can break silently while the computer sleeps. A jump of the clock reveals the sleep.
let lastClockCheck = Date.now();
setInterval(() => {
  const elapsed = Date.now() - lastClockCheck;
  lastClockCheck += elapsed;
  if (elapsed > SHORTEST_SUSPEND_MS) document.dispatchEvent(new Event("wake"));
}, CLOCK_CHECK_MS);

/** Resolves after the delay, or as soon as the signal is aborted. */
export function sleep(milliseconds, signal) {
  return new Promise((resolve) => {
    const finish = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", finish);
      resolve();
    };
    const timer = setTimeout(finish, signal?.aborted ? 0 : milliseconds);
    signal?.addEventListener("abort", finish);
  });
}

/**
 * Runs `attempt(signal, succeeded)` in a loop until `owner` is aborted or the feed is stopped.
 * A hidden tab holds no connection, because browsers allow only six per host.
 */
function startFeed(owner, attempt, onError, usesBanner = true) {
  const lifetime = new AbortController();
  const feed = { stop: () => lifetime.abort(), refresh };
  let current = null;
  let retryDelay = FIRST_RETRY_MS;

  function succeeded() {
    retryDelay = FIRST_RETRY_MS;
    clearOutage(feed);
  }

  async function run(signal) {
    while (!signal.aborted) {
      try {
        await attempt(signal, succeeded, feed);
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof ApiError)) throw error;
        if (error.isOutage && usesBanner) {
          reportOutage(feed, error);
        } else {
          clearOutage(feed);
          onError(error);
        }
        await sleep(retryDelay, signal);
        retryDelay = Math.min(retryDelay * 2, LONGEST_RETRY_MS);
      }
    }
  }

  function refresh() {
    current?.abort();
    if (lifetime.signal.aborted || owner.aborted) return clearOutage(feed);
    if (document.hidden) return;
    current = new AbortController();
    run(current.signal);
  }

  lifetime.signal.addEventListener("abort", refresh);
  owner.addEventListener("abort", feed.stop, { signal: lifetime.signal });
  document.addEventListener("visibilitychange", refresh, { signal: lifetime.signal });
  document.addEventListener("wake", refresh, { signal: lifetime.signal });
  refresh();
  return feed;
}

/** Follows an event stream. `parameters` can be a function, which is called for each connection. */
export function watch(owner, route, parameters, onEvent, onError) {
  async function attempt(signal, succeeded, feed) {
    const query = typeof parameters === "function" ? parameters() : parameters;
    await readEvents(route, query, signal, (name, data) => {
      if (name === "stale") reportOutage(feed, new ApiError(503, data?.error ?? ""));
      else if (name !== "open" || route === "consume") succeeded();
      onEvent(name, data);
    });
    await sleep(FIRST_RETRY_MS, signal);
  }
  return startFeed(owner, attempt, onError);
}

/**
 * Requests a document now, and again `interval` milliseconds after each response. With
 * `banner: false`, an outage goes to `onError` like any other error.
 */
export function poll(owner, route, parameters, onDocument, { interval, onError, banner }) {
  async function attempt(signal, succeeded) {
    const data = await get(route, parameters, signal);
    succeeded();
    onDocument(data);
    await sleep(interval, signal);
  }
  return startFeed(owner, attempt, onError, banner);
}
