// Shows records: one table row each, and a dialog with the complete content.

import { fill, h } from "./dom.js";
import { bytes, number, shorten, timestamp } from "./format.js";
import { indentJSON } from "./json.js";
import {
  badge, button, checkbox, codeBlock, copyButton, facts, notice, openDialog,
} from "./widgets.js";

const PREVIEW_LENGTH = 160;
const PREVIEW_HEADERS = 3;
const CHUNK_LENGTH = 50_000;
const DIALOG_HEADERS = 200;

/** One line of a key or value. A search match beyond the start is moved into view. */
function preview(text, encoding, search) {
  if (text === null) return h("span.absent", "null");
  if (text === "") return h("span.absent", "empty");
  const match = search && !encoding ? text.indexOf(search) : -1;
  const oneLine = (part) => shorten(part, PREVIEW_LENGTH).replaceAll("\n", "↵");
  if (match < 0) return [encoding && [badge(encoding), " "], oneLine(text)];
  const before = match > 30 ? `…${text.slice(match - 20, match)}` : text.slice(0, match);
  return [oneLine(before), h("mark", oneLine(search)), oneLine(text.slice(match + search.length))];
}

function headerPreview({ headers }) {
  if (headers.length === 0) return null;
  const pairs = headers
    .slice(0, PREVIEW_HEADERS)
    .map(({ key, value }) => `${shorten(key, 40)}=${shorten(value ?? "null", 40)}`);
  const more = headers.length - pairs.length;
  return h("div.record-text.headers", pairs.join(", "), more > 0 && ` and ${number(more)} more`);
}

/** Long text is shown in chunks, because laying out megabytes at once blocks the tab. */
function chunkedText(text) {
  const block = codeBlock();
  const footer = h("div.row");
  const show = (length) => {
    fill(block, shorten(text, length));
    const more = button("Show more", () => show(length * 2), "small");
    more.value = length;
    const progress = h("span.muted", `${number(length)} of ${number(text.length)} characters`);
    footer.hidden = length >= text.length;
    fill(footer, more, progress);
  };
  show(CHUNK_LENGTH);
  return [block, footer];
}

/** Sixteen bytes a line, as `hexdump -C` prints them. */
function hexDump(text, encoding) {
  const content =
    encoding === "base64"
      ? Uint8Array.from(atob(text), (character) => character.charCodeAt(0))
      : new TextEncoder().encode(text);
  const hex = (value, digits) => value.toString(16).padStart(digits, "0");
  const lines = [];
  for (let start = 0; start < content.length; start += 16) {
    const row = [...content.subarray(start, start + 16)];
    const codes = row.map((byte) => hex(byte, 2)).join(" ");
    const letters = String.fromCharCode(...row).replace(/[^ -~]/g, ".");
    lines.push(`${hex(start, 8)}  ${codes.padEnd(47)}  ${letters}`);
  }
  return lines.join("\n");
}

/** A key or value as `[text, encoding]`. One with a schema is its JSON. */
function readable(record, part) {
  const decoded = record[`${part}_decoded`];
  return decoded === undefined ? [record[part], record[`${part}_encoding`]] : [decoded, null];
}

function contentSection(title, record, part) {
  const [text, encoding] = readable(record, part);
  const [schema, error] = [record[`${part}_schema`], record[`${part}_error`]];
  if (!text) return h("section.record-part", h("h3", title), preview(text));
  const indented = (encoding ? null : indentJSON(text)) ?? text;
  const content = h("div.record-part");
  const view = { isIndented: true, isHex: false };
  const unformatted = () => (view.isHex ? hexDump(record[part], record[`${part}_encoding`]) : text);
  const show = (changes) => {
    const { isIndented, isHex } = Object.assign(view, changes);
    content.classList.toggle("hex", isHex);
    content.replaceChildren(...chunkedText(isIndented && !isHex ? indented : unformatted()));
  };
  show({});
  const heading = h(
    "div.row",
    h("h3", title),
    encoding && badge(encoding),
    schema && badge(`Schema ${schema}`, "info"),
    indented !== text && checkbox("Format JSON", true, (isIndented) => show({ isIndented })),
    checkbox("Hex", false, (isHex) => show({ isHex })),
    copyButton(part, unformatted),
  );
  const problem = error && notice("warning", "Not decoded", h("p", shorten(error, 1000)));
  return h("section.record-part", heading, problem, content);
}

function headersSection(headers) {
  if (headers.length === 0) return null;
  const pairs = headers.slice(0, DIALOG_HEADERS).map(({ key, value, value_encoding: encoding }) => [
    h("code", shorten(key, 500)),
    h("code", encoding && [badge(encoding), " "], value ? shorten(value, 2000) : preview(value)),
  ]);
  const more = headers.length - pairs.length;
  const rest = more > 0 && h("p.muted", `${number(more)} more headers are in the CSV export.`);
  return h("section.record-part", h("h3", "Headers"), facts(pairs), rest);
}

function openRecord(page, record) {
  const title = `Partition ${record.partition}, offset ${number(record.offset)}`;
  const sizes = `Its key has ${bytes(record.key_size)} and its value ${bytes(record.value_size)}.`;
  const remedy = h("p", `${sizes} Read all of it with `, h("code", "millrace consume"), ".");
  const content = h(
    "div.stack",
    h("div.row.spread", h("h2", title), button("Close", () => dialog.close(), "small")),
    record.truncated && notice("warning", "This record is truncated", remedy),
    facts([["Timestamp", `${timestamp(record.timestamp_ms)} UTC`]]),
    contentSection("Key", record, "key"),
    contentSection("Value", record, "value"),
    headersSection(record.headers),
  );
  const dialog = openDialog(page, title, content);
  dialog.classList.add("wide");
}

/** `search()` returns the text to highlight. */
export function recordColumns(page, search) {
  const offset = (record) => {
    const label = `Show the record at offset ${record.offset} of partition ${record.partition}`;
    const onclick = () => openRecord(page, record);
    return h("button.text-button", { "aria-label": label, onclick }, number(record.offset));
  };
  const text = (part) => (record) => {
    const onclick = () => getSelection().isCollapsed && openRecord(page, record);
    const content = preview(...readable(record, part), search());
    const problem = record[`${part}_error`] && [badge("not decoded", "warning"), " "];
    return h(`div.record-text.${part}`, { onclick }, problem, content);
  };
  return [
    { title: "Offset", cell: offset },
    { title: "Partition", cell: (record) => record.partition },
    { title: "Timestamp (UTC)", cell: (record) => h("span.muted", timestamp(record.timestamp_ms)) },
    { title: "Key", cell: text("key") },
    { title: "Value", cell: text("value") },
    { title: "Headers", cell: headerPreview },
  ];
}
