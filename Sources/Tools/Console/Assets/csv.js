// Writes CSV files.

import { h } from "./dom.js";

// The rule of `CSVWriter.isFormula`.
const FORMULA_START = /^ *[=+\-@\t\r\n\uFF1D\uFF0B\uFF0D\uFF20]/;
const DOWNLOAD_TIMEOUT_MS = 60_000;

/** Quotes text (RFC 4180) and keeps a spreadsheet from evaluating it. Null is an empty field. */
export function quoted(text) {
  if (text === null) return "";
  return `"${FORMULA_START.test(text) ? "'" : ""}${text.replaceAll('"', '""')}"`;
}

export function saveCSV(name, lines) {
  const parts = lines.map((text) => `${text}\r\n`);
  const href = URL.createObjectURL(new Blob(parts, { type: "text/csv; charset=utf-8" }));
  h("a", { href, download: `${name}.csv` }).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_TIMEOUT_MS);
}
