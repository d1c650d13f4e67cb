// The rows of a dashboard panel, and their text.

import { cellNumber, number, rounded, shorten } from "./format.js";
import { ExactNumber, parseJSON, stringifyJSON } from "./json.js";
import { shortTimestamp } from "./time-axis.js";

const LONGEST_TEXT = 300;

export const isNumber = (value) => typeof value === "number" || value instanceof ExactNumber;
export const isObject = (value) =>
  Boolean(value) && Object.getPrototypeOf(value) === Object.prototype;

/** Returns a field of an object. Inherited properties, such as `constructor`, are not fields. */
export function fieldOf(value, name) {
  return isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined;
}

/** Formats any JSON value. Integers keep every digit. `column` is the name of its field. */
export function valueText(value, column) {
  if (isNumber(value) && column !== undefined) return cellNumber(value, column);
  if (value === undefined || isNumber(value)) return number(rounded(value));
  return shorten(typeof value === "string" ? value : stringifyJSON(value), LONGEST_TEXT);
}

/** Formats a key. The key of a windowed result is JSON text with the window's start and end. */
export function keyText(key) {
  if (key.startsWith('{"') && key.includes('"start":')) {
    try {
      const { key: inner, start, end, ...others } = parseJSON(key);
      if (inner !== undefined && isNumber(start) && isNumber(end) && !Object.keys(others).length) {
        const name = isNumber(inner) ? inner : valueText(inner);
        return `${name} (${shortTimestamp(start)} to ${shortTimestamp(end)})`;
      }
    } catch {
      // The key only resembles JSON.
    }
  }
  return shorten(key, LONGEST_TEXT);
}

/** Orders missing values first, then numbers, then everything else as text. */
export function compareValues(left, right) {
  const rank = (value) => (value === undefined || value === null ? 0 : isNumber(value) ? 1 : 2);
  const ranks = rank(left) - rank(right);
  if (ranks !== 0) return ranks;
  const plain = (value) => {
    if (!isNumber(value)) return typeof value === "string" ? value : stringifyJSON(value);
    return typeof value !== "number" && /^-?\d+$/.test(value.text) ? BigInt(value.text) : +value;
  };
  const [a, b] = [plain(left), plain(right)];
  return a < b ? -1 : a > b ? 1 : 0;
}

/** Orders rows by key. Integer keys are in numeric order. */
export const byKey = (left, right) => compareValues(left.order, right.order);

/** Whether the key only numbers the rows of an append-only table. */
const isSerial = (key) => /^00\d{10}$/.test(key);
const TIME_TEXT = /(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d:\d\d)[.\d]*Z?)?/g;

/** A value that grows with the time of a row, if its key has a serial number or a time. */
function recency(key) {
  const digits = isSerial(key) ? key : key.match(/"start":(-?\d+)/)?.[1];
  return digits ? Number(digits) : key.match(TIME_TEXT)?.[0];
}

export const newestFirst = (left, right) =>
  compareValues(right.recency, left.recency) || byKey(left, right);

/** Whether a row's key shows anything that its fields do not. */
export function needsKey({ key, value }) {
  if (key === "" || isSerial(key)) return false;
  if (!isObject(value)) return true;
  const parts = (text) =>
    text.replace(TIME_TEXT, "$1 $2").split(", ").map((part) => part.replace(/\.0+$/, ""));
  const text = (field) => (typeof field === "string" ? field : stringifyJSON(field));
  const fields = Object.values(value).flatMap((field) => parts(text(field)));
  return !parts(key).every((part) => fields.includes(part));
}

/** Collects the changes to a panel's rows between two frames. */
export class PanelRows {
  /** Maps each key to its row, `{key, order, recency, value}`. A row lasts until it is deleted. */
  all = new Map();
  #changed = new Set();
  #keysChanged = true;

  /** Inserts or updates rows. A null value deletes a row. */
  apply(updates) {
    for (const { key: sentKey, value } of updates) {
      const key = String(sentKey);
      let row = this.all.get(key);
      if (value === null) {
        if (row) this.#delete(row);
        continue;
      }
      if (!row) {
        row = { key, order: /^(0|-?[1-9]\d{0,14})$/.test(key) ? Number(key) : key, value };
        row.recency = recency(key);
        this.all.set(key, row);
        this.#keysChanged = true;
      }
      row.value = value;
      this.#changed.add(row);
    }
  }

  /** Makes `rows` the only rows. */
  replace(rows) {
    const keys = new Set(rows.map((row) => String(row.key)));
    for (const row of this.all.values()) {
      if (!keys.has(row.key)) this.#delete(row);
    }
    this.apply(rows);
  }

  /** Returns `{changed, keysChanged}` since the last call, or null if nothing has changed. */
  takeChanges() {
    if (this.#changed.size === 0 && !this.#keysChanged) return null;
    const changes = { changed: this.#changed, keysChanged: this.#keysChanged };
    this.#changed = new Set();
    this.#keysChanged = false;
    return changes;
  }

  #delete(row) {
    this.all.delete(row.key);
    this.#changed.delete(row);
    this.#keysChanged = true;
  }
}
