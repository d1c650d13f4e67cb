// Requests and event streams. Routes are given without the `/api/` prefix.

import { url } from "./dom.js";
import { parseJSON, stringifyJSON } from "./json.js";

/** A failed request. The status is 0 if the console itself did not respond. */
export class ApiError extends Error {
  constructor(status, message) {
    super(message);
    this.status = status;
  }

  get isOutage() {
    return this.status === 0 || this.status === 503;
  }
}

/** Dispatches `unauthorized` when a request needs a login. */
export const apiEvents = new EventTarget();

/** Converts a network failure to an `ApiError`. A cancellation passes through unchanged. */
async function overNetwork(promise) {
  try {
    return await promise;
  } catch (error) {
    if (error.name === "AbortError") throw error;
    throw new ApiError(0, "Check that millrace console is running.");
  }
}

function failure(route, status, message) {
  if (status === 401 && route !== "login") apiEvents.dispatchEvent(new Event("unauthorized"));
  return new ApiError(status, message ?? `HTTP status ${status}`);
}

async function request(route, parameters, options) {
  const response = await overNetwork(fetch(url(`/api/${route}`, parameters), options));
  if (response.ok) return response;
  const body = await response.json().catch(() => null);
  throw failure(route, response.status, body?.error);
}

async function readDocument(response) {
  const text = await overNetwork(response.text());
  return text === "" ? null : parseJSON(text);
}

export async function get(route, parameters, signal) {
  return readDocument(await request(route, parameters, { signal }));
}

function postOptions(body) {
  const headers = { "Content-Type": "application/json" };
  return { method: "POST", headers, body: stringifyJSON(body) };
}

export async function post(route, body = {}) {
  return readDocument(await request(route, {}, postOptions(body)));
}

/** Like `readEvents`, for a POST. */
export async function postEvents(route, body, signal, onEvent) {
  const response = await request(route, {}, { ...postOptions(body), signal });
  return dispatchEvents(route, response, signal, onEvent);
}

/**
 * Calls `onEvent(name, document)` for each server-sent event until the stream ends. The first
 * event is `open`. `EventSource` is not used because it hides the status and text of an error.
 */
export async function readEvents(route, parameters, signal, onEvent) {
  const headers = { Accept: "text/event-stream" };
  const response = await request(route, parameters, { headers, signal });
  return dispatchEvents(route, response, signal, onEvent);
}

async function dispatchEvents(route, response, signal, onEvent) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  onEvent("open", null);
  let partialLine = "";
  let name = "message";
  let data = [];
  for (;;) {
    const { value, done } = await overNetwork(reader.read());
    if (done || signal.aborted) return;
    const lines = value.split("\n");
    lines[0] = partialLine + lines[0];
    partialLine = lines.pop();
    for (const line of lines) {
      if (line.startsWith("event:")) name = line.slice(6).trim();
      else if (line.startsWith("data:")) data.push(line.slice(5));
      else if (line.trim() === "") {
        const content = data.length > 0 ? parseJSON(data.join("\n")) : undefined;
        if (name === "failure") throw failure(route, content.status, content.error);
        if (content !== undefined) onEvent(name, content);
        name = "message";
        data = [];
      }
    }
  }
}
