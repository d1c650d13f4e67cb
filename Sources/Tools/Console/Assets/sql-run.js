// One run of a script: its request, state, messages and result. Closing the request ends the query.

import { ApiError, postEvents } from "./api.js";
import { fill, h } from "./dom.js";
import { plural } from "./format.js";
import { Result } from "./sql-result.js";
import { badge, button, card, codeBlock, notice } from "./widgets.js";

const DRAW_INTERVAL_MS = 200;
const MOST_MESSAGES = 5;
const TONES = { running: "info", finished: "good", failed: "bad", stopped: "warning" };

export class Run {
  state = "running";
  #page;
  #request = new AbortController();
  #isLive = false;
  #result = null;
  #timer = null;
  #drawnAt = 0;
  #messages = h("div.stack", { role: "alert", hidden: true });
  #status = h("div.row.muted");
  #content = h("div");
  #note = h("p.table-footer", { hidden: true });
  #toggle = button("", () => this.#switchView(), "small");
  #export = button("Export CSV", () => this.#result.export(), "small");
  #controls = h("div.row", this.#toggle, this.#export);

  constructor(page) {
    this.#page = page;
    const bar = h("div.toolbar.spread", this.#status, this.#controls);
    const result = card(null, bar, this.#content, this.#note);
    this.element = h("div.stack.sql-result", this.#messages, result);
  }

  /** Resolves when the query has ended, with the script's error if it has one. */
  async start(sql, bounded) {
    let error = null;
    this.#isLive = !bounded;
    this.#draw();
    try {
      await postEvents("sql/query", { sql, bounded }, this.#request.signal, (event, data) => {
        if (event === "error") error = data;
        this.#handle(event, data);
      });
      if (this.state === "running") throw new ApiError(0, "The console closed the connection.");
    } catch (failure) {
      if (this.state === "running") this.#handle("error", { message: failure.message });
    }
    this.#draw();
    return error;
  }

  cancel() {
    if (this.state === "running") this.state = "cancelled";
    this.#request.abort();
  }

  destroy() {
    this.cancel();
    this.#show(null);
  }

  #handle(event, data) {
    if (event === "columns") this.#show(new Result(this.#page, data));
    else if (event === "text") this.#show(null, h("div.card-body", codeBlock(data)));
    else if (event === "rows") this.#result.add(data);
    else if (event === "replace") this.#result.replace();
    else if (event === "note") fill(this.#note, data.message).hidden = false;
    else if (event === "warning") this.#report("warning", "Warning", data);
    else if (event === "limit") this.#report("warning", "Incomplete result", data, "stopped");
    else if (event === "error") this.#report("bad", "Error", data, "failed");
    else if (event === "end" && this.state === "running") this.state = "finished";
    // A note explains why there are no new rows.
    if (event === "rows") this.#note.hidden = true;
    const delay = this.#drawnAt + DRAW_INTERVAL_MS - Date.now();
    this.#timer ??= setTimeout(() => this.#draw(), Math.max(0, delay));
  }

  #show(result, element = result?.element) {
    this.#result?.destroy();
    this.#result = result;
    this.#content.replaceChildren(element ?? "");
  }

  #report(tone, title, { message, line, column }, state = this.state) {
    this.state = state;
    const heading = line ? `${title} at line ${line}, column ${column}` : title;
    this.#messages.append(notice(tone, heading, h("p", message)));
    if (this.#messages.children.length > MOST_MESSAGES) this.#messages.firstChild.remove();
    this.#messages.hidden = false;
  }

  get #isChart() {
    return this.#page.param("view") === "chart";
  }

  #switchView() {
    this.#page.setParams({ view: this.#isChart ? null : "chart" });
    this.#draw();
  }

  #draw() {
    clearTimeout(this.#timer);
    this.#timer = null;
    const [result, isChart] = [this.#result, this.#isChart];
    // The first rows are drawn at once.
    if (result?.rows.length > 0) this.#drawnAt = Date.now();
    const isNewestFirst = this.#isLive && result?.isAppendOnly && this.state !== "finished";
    const count = result && plural(result.rows.length, "row");
    const order = isNewestFirst && !isChart && ", newest first";
    fill(this.#status, badge(this.state, TONES[this.state]), h("span", count, order));
    fill(this.#toggle, isChart ? "Show table" : "Show chart");
    this.#controls.hidden = !result;
    result?.draw({ isChart, isNewestFirst });
  }
}
