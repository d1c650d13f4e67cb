// The frame that the router passes to a page module: header, body, URL parameters and feeds.

import { fill, h, url, visible } from "./dom.js";
import { poll, watch } from "./feed.js";
import { shorten } from "./format.js";
import { notice } from "./widgets.js";

export class Page {
  #main;
  #heading = h("div");
  #error = h("div", { hidden: true, role: "alert" });
  #skeleton = h("div.skeleton", { role: "status", "aria-label": "Loading" }, h("div"), h("div"));
  #stream = null;

  /** `signal` is aborted when the user leaves the page. */
  constructor(main, session, signal) {
    this.#main = main;
    this.signal = signal;
    this.allowWrites = session.allow_writes;
    this.bootstrap = session.bootstrap;
    this.registry = session.schema_registry.join(",");
    this.badges = h("div.row");
    this.actions = h("div.row");
    this.body = h("div.stack", { hidden: true });
    main.setAttribute("aria-busy", "true");
    const header = h("div.page-header", this.#heading, this.actions);
    main.replaceChildren(header, this.#error, this.#skeleton, this.body);
  }

  /** Sets the heading. `parent` is `[label, href]` of the list that the page belongs to. */
  title(text, parent) {
    document.title = `${visible(shorten(text, 80))} · Millrace`;
    fill(
      this.#heading,
      parent && h("a.breadcrumb", { href: parent[1] }, `‹ ${parent[0]}`),
      h("div.page-title", h("h1", shorten(text, 300)), this.badges),
    );
  }

  /** Returns a URL parameter, or null. */
  param(name) {
    return new URLSearchParams(location.search).get(name);
  }

  /** Changes URL parameters without a reload. Null or an empty string removes a parameter. */
  setParams(changes) {
    if (this.signal.aborted) return;
    const parameters = Object.fromEntries(new URLSearchParams(location.search));
    for (const [name, value] of Object.entries(changes)) {
      parameters[name] = value === "" ? null : value;
    }
    history.replaceState(null, "", url(location.pathname, parameters));
  }

  onLeave(callback) {
    if (this.signal.aborted) callback();
    else this.signal.addEventListener("abort", callback);
  }

  /** Replaces the loading placeholder or the error with the body. */
  ready() {
    this.#show(this.body);
  }

  /** Replaces the body with an error. */
  fail(error) {
    const title = error.status === 404 ? "Not found" : "The page could not be loaded";
    fill(this.#error, notice("bad", title, h("p", shorten(error.message, 2000))));
    this.#show(this.#error);
  }

  #show(part) {
    if (this.signal.aborted || !part.hidden) return;
    for (const other of [this.body, this.#error, this.#skeleton]) other.hidden = other !== part;
    this.actions.hidden = part !== this.body;
    this.#main.setAttribute("aria-busy", "false");
  }

  /**
   * Opens the page's only event stream and closes the previous one. `handlers` maps event names
   * to functions; a single function handles `snapshot`. A snapshot makes the page ready.
   */
  watch(route, parameters, handlers) {
    const named = typeof handlers === "function" ? { snapshot: handlers } : handlers;
    const onEvent = (name, data) => {
      named[name]?.(data);
      if (name === "snapshot") this.ready();
    };
    const onError = named.error ?? ((error) => this.fail(error));
    this.#stream?.stop();
    this.#stream = watch(this.signal, route, parameters, onEvent, onError);
    return this.#stream;
  }

  /** Requests a document repeatedly. Does not make the page ready. */
  poll(route, parameters, onDocument, options = {}) {
    const defaults = { interval: 5000, onError: (error) => this.fail(error) };
    return poll(this.signal, route, parameters, onDocument, { ...defaults, ...options });
  }
}
