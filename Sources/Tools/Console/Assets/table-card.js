// A card with a table that loads by itself. Its failure leaves the rest of the page intact.

import { fill, h } from "./dom.js";
import { Table } from "./table.js";
import { card, emptyState } from "./widgets.js";

const showRows = (rows, table) => table.update(rows);

/**
 * `options` are those of `Table`, and the request's `parameters`. With `isLazy`, the caller starts
 * and stops the requests with `onShow` and `onHide`, as `tabs` does.
 */
export function tableCard(page, route, title, options, onDocument = showRows) {
  const table = new Table({ label: [title].flat()[0], pageSize: 10, ...options });
  const content = h("div", table.element);
  const element = card(title, content);
  let feed = null;
  const show = (node) => {
    fill(content, node);
    element.setAttribute("aria-busy", "false");
  };
  const onSuccess = (data) => {
    show(table.element);
    onDocument(data, table);
  };
  const onError = (error) => {
    show(emptyState("Not available", error.message));
    options.onError?.(error);
    // Each denied request would add a line to the brokers' audit log.
    if (error.status === 403) feed.stop();
  };
  const onShow = () => {
    element.setAttribute("aria-busy", "true");
    const polling = { interval: 3000, banner: false, onError };
    feed = page.poll(route, options.parameters ?? {}, onSuccess, polling);
  };
  if (!options.isLazy) onShow();
  return { element, table, onShow, onHide: () => feed.stop(), refresh: () => feed.refresh() };
}
