// The recent output of a job's processes. The view follows new lines unless it is scrolled up.

import { fill, h } from "./dom.js";
import { shorten } from "./format.js";
import { card, codeBlock, emptyState } from "./widgets.js";

const LONGEST_LINE = 4000;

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
      h("span", h("span.muted", worker), `${shorten(content, LONGEST_LINE)}\n`);
    fill(text, shown.map(line)).hidden = shown.length === 0;
    const reason = all.length > 0 ? "Nothing matches the filter" : "The job has logged nothing";
    fill(this.#empty, shown.length === 0 && emptyState(reason));
    if (follows) requestAnimationFrame(() => (text.scrollTop = text.scrollHeight));
  }
}
