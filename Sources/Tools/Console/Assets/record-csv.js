// Exports the records on screen in the format of `/api/consume?format=csv`. Requesting them again
// would return different records from a topic that is being written to.

import { h } from "./dom.js";

const HEADER =
  "topic,partition,offset,timestamp,key,value,headers,key_encoding,value_encoding,truncated";
// The rule of `CSVWriter.isFormula`.
const FORMULA_START = /^ *[=+\-@\t\r\n\uFF1D\uFF0B\uFF0D\uFF20]/;
const DOWNLOAD_TIMEOUT_MS = 60_000;

/** Quotes text (RFC 4180) and keeps a spreadsheet from evaluating it. Null is an empty field. */
function quoted(text) {
  if (text === null) return "";
  return `"${FORMULA_START.test(text) ? "'" : ""}${text.replaceAll('"', '""')}"`;
}

function line(record) {
  const headers = record.headers.length > 0 ? JSON.stringify(record.headers) : null;
  return [
    quoted(record.topic),
    record.partition,
    record.offset,
    ...[record.timestamp, record.key, record.value, headers].map(quoted),
    record.key_encoding,
    record.value_encoding,
    record.truncated === true,
  ].join(",");
}

export function downloadCSV(topic, records) {
  const lines = [HEADER, ...records.map(line)].map((text) => `${text}\r\n`);
  const href = URL.createObjectURL(new Blob(lines, { type: "text/csv; charset=utf-8" }));
  h("a", { href, download: `${topic}.csv` }).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_TIMEOUT_MS);
}
