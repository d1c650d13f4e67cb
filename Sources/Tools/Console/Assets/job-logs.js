// The recent output of a job's processes. The view follows new lines unless it is scrolled up.

import { fill, h } from "./dom.js";
import { shorten } from "./format.js";
import { parseJSON, stringifyJSON } from "./json.js";
import { card, codeBlock, emptyState } from "./widgets.js";

const LONGEST_LINE = 4000;
const TONES = new Map([["warn", "warning"], ["warning", "warning"], ["error", "bad"]]);

/** Returns the fields of a log line, or null for other output. The worker cuts long lines. */
function parseEntry(line) {
  if (!line.startsWith('{"ts":')) return null;
  for (const ending of ["", '…"}', '…":""}', "}"]) {
    try {
      const entry = parseJSON(line + ending);
      const isLog = [entry.ts, entry.level, entry.msg].every((part) => typeof part === "string");
      return isLog ? entry : null;
    } catch {
      // The next ending may complete it.
    }
  }
  return null;
}

function formatted(line) {
  const entry = parseEntry(line);
  if (!entry) return shorten(line, LONGEST_LINE);
  const { ts, level, msg, module: _, ...fields } = entry;
  const text = (value) => (typeof value === "string" ? value : stringifyJSON(value));
  return [
    h("span.muted", `${ts.replace("T", " ").slice(0, 19)} `),
    h("span.log-level", { class: TONES.get(level) ?? "info" }, level.toUpperCase().padEnd(6)),
    msg,
    Object.entries(fields).map(([name, value]) => [h("span.muted", ` ${name}=`), text(value)]),
  ];
}

export class JobLogs {
  #workers = [];
  #box;
  #text = codeBlock();
  #empty = h("div");

  constructor(page) {
    this.#box = h("input", {
      type: "search",
      placeholder: "Filter",
      "aria-label": "Filter logs",
      value: page.param("logs") ?? "",
      oninput: () => {
        page.setParams({ logs: this.#box.value });
        this.update(this.#workers);
      },
    });
    this.#text.setAttribute("role", "region");
    this.#text.setAttribute("aria-label", "Logs");
    this.element = card(["Logs", this.#box], this.#text, this.#empty);
    this.element.classList.add("job-logs");
  }

  update(workers) {
    this.#workers = workers;
    const filter = this.#box.value.trim().toLowerCase();
    const all = workers.flatMap(({ name, lines }) => lines.map((line) => [`${name}: `, line]));
    const shown = all.filter((parts) => parts.join("").toLowerCase().includes(filter));
    const text = this.#text;
    const follows = text.scrollTop + text.clientHeight >= text.scrollHeight - 4;
    const line = ([worker, content]) =>
      h("span", h("span.muted", worker), formatted(content), "\n");
    fill(text, shown.map(line)).hidden = shown.length === 0;
    const reason = all.length > 0 ? "Nothing matches the filter" : "The job has logged nothing";
    fill(this.#empty, shown.length === 0 && emptyState(reason));
    if (follows) requestAnimationFrame(() => (text.scrollTop = text.scrollHeight));
  }
}
