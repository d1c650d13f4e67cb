// Formats numbers, sizes, durations and times. A missing value becomes a dash.

export const MISSING = "–";

const isMissing = (value) => value === null || value === undefined;
const compactFormat = new Intl.NumberFormat("en-US", {
  notation: "compact",
  maximumSignificantDigits: 3,
});

/** Adds thousands separators and keeps every digit: 1,234,567.89. */
export function number(value) {
  if (isMissing(value)) return MISSING;
  return String(value).replace(/^-?\d+/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ","));
}

const IDENTIFIER_COLUMN = /(^|[_ ])(id|year|zip|port|code|phone|ts|timestamp)$/i;

/** Removes floating-point noise, and rounds a long fraction to 4 places or 4 significant digits. */
export function rounded(value) {
  // SQL writes a DOUBLE as Java does, such as 1.5E-8, which `parseJSON` can keep as text.
  if (/^-?\d\.\d{1,16}E-?\d{1,2}$/.test(value?.text)) return rounded(Number(value));
  if (typeof value !== "number" || Number.isInteger(value)) return value;
  const short = Number(value.toPrecision(11));
  if (Math.abs(short - value) <= Math.abs(value) * 1e-14) return short;
  return Number(Math.abs(value) < 1 ? value.toPrecision(4) : value.toFixed(4));
}

/** Formats a number in a named column. IDs, and four digits as in a year, get no separators. */
export function cellNumber(value, column) {
  const isIdentifier = IDENTIFIER_COLUMN.test(column.replace(/([a-z])([A-Z])/g, "$1_$2"));
  return (isIdentifier || Math.abs(value) < 10_000 ? String : number)(rounded(value));
}

/** Rounds to three digits, for rates and chart axes: 1.23M. */
export function compact(value) {
  return isMissing(value) ? MISSING : compactFormat.format(Number(value));
}

export function plural(count, noun) {
  return `${number(count)} ${noun}${count === 1 ? "" : "s"}`;
}

export function bytes(value) {
  if (isMissing(value)) return MISSING;
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let size = Number(value);
  let unit = 0;
  for (; size >= 1024 && unit < units.length - 1; unit++) size /= 1024;
  return `${size.toFixed(unit > 0 && size < 100 ? 1 : 0)} ${units[unit]}`;
}

/** Formats milliseconds: 12 ms, 3.4 s, 5 min 6 s, 7 h 8 min, 9 d 10 h. */
export function duration(milliseconds) {
  if (isMissing(milliseconds)) return MISSING;
  const value = Number(milliseconds);
  if (value < 0) return `-${duration(-value)}`;
  if (value < 999.5) return `${Number(value.toPrecision(3))} ms`;
  if (value < 59950) return `${Number((value / 1000).toFixed(1))} s`;
  const seconds = Math.round(value / 1000);
  const pair = (size, unit, smallSize, smallUnit) => {
    const rest = Math.floor((seconds % size) / smallSize);
    const first = `${number(Math.floor(seconds / size))} ${unit}`;
    return rest > 0 ? `${first} ${rest} ${smallUnit}` : first;
  };
  if (seconds < 3600) return pair(60, "min", 1, "s");
  return seconds < 86400 ? pair(3600, "h", 60, "min") : pair(86400, "d", 3600, "h");
}

/** Formats epoch milliseconds in UTC, as the CLI does: 2013-01-01 05:15:00.000. */
export function timestamp(milliseconds) {
  if (isMissing(milliseconds)) return MISSING;
  const date = new Date(Number(milliseconds));
  if (Number.isNaN(date.getTime())) return String(milliseconds);
  return date.toISOString().replace("T", " ").slice(0, -1);
}

/** Formats epoch milliseconds as a UTC time of day: 05:15:00. */
export function clock(milliseconds) {
  return timestamp(milliseconds).split(" ").at(-1).slice(0, 8);
}

/** Truncates text to `limit` characters and marks the cut with an ellipsis. */
export function shorten(text, limit) {
  if (text.length <= limit) return text;
  return `${text.slice(0, limit).replace(/[\ud800-\udbff]$/, "")}…`;
}
