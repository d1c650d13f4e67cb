// JSON without rounding. `JSON.parse` changes numbers that have more than 15 digits.

/** A number that a double cannot represent. `String(n)` is exact; `Number(n)` is the nearest. */
export class ExactNumber {
  constructor(text) {
    this.text = text;
  }

  toString() {
    return this.text;
  }

  valueOf() {
    return Number(this.text);
  }
}

const MAY_ROUND = /[\d.]{16}|\d[eE][+-]?\d{3}/;
const MAX_INDENT = 32;

/** Splits valid JSON text into strings, punctuation and literals. */
function* tokens(text) {
  const pattern = /["{}[\],:]|[^\s"{}[\],:]+/g;
  for (let match = pattern.exec(text); match; match = pattern.exec(text)) {
    if (match[0] !== '"') {
      yield match[0];
      continue;
    }
    let end = pattern.lastIndex;
    while (text[end] !== '"') end += text[end] === "\\" ? 2 : 1;
    pattern.lastIndex = end + 1;
    yield text.slice(match.index, end + 1);
  }
}

/** Parses a JSON number, string or literal. */
export function parseScalar(token) {
  const value = JSON.parse(token);
  const rounds = typeof value === "number" && MAY_ROUND.test(token) && String(value) !== token;
  return rounds ? new ExactNumber(token) : value;
}

/** Like `JSON.parse`, but returns an `ExactNumber` for each number that would be rounded. */
export function parseJSON(text) {
  const rounded = JSON.parse(text);
  if (!MAY_ROUND.test(text)) return rounded;
  const open = [[]];
  for (const token of tokens(text)) {
    if (token === "{" || token === "[") {
      open.push([]);
    } else if (token === "}" || token === "]") {
      const items = open.pop();
      open.at(-1).push(token === "]" ? items : objectFrom(items));
    } else if (token !== "," && token !== ":") {
      open.at(-1).push(parseScalar(token));
    }
  }
  return open[0][0];
}

function objectFrom(keysAndValues) {
  const entries = [];
  for (let index = 0; index < keysAndValues.length; index += 2) {
    entries.push(keysAndValues.slice(index, index + 2));
  }
  return Object.fromEntries(entries);
}

/** Like `JSON.stringify`, but writes each `ExactNumber` digit for digit. */
export function stringifyJSON(value) {
  if (value instanceof ExactNumber) return value.text;
  if (Array.isArray(value)) return `[${value.map(stringifyJSON).join(",")}]`;
  if (value === null || typeof value !== "object") return JSON.stringify(value ?? null);
  const members = Object.entries(value)
    .filter(([, member]) => member !== undefined)
    .map(([key, member]) => `${JSON.stringify(key)}:${stringifyJSON(member)}`);
  return `{${members.join(",")}}`;
}

/** Indents JSON text and changes only its white space. Returns null if the text is not JSON. */
export function indentJSON(text) {
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  let result = "";
  let depth = 0;
  let previous = "";
  for (const token of tokens(text)) {
    const opened = previous === "{" || previous === "[";
    const closes = token === "}" || token === "]";
    depth += Number(opened) - Number(closes);
    if (opened !== closes || previous === ",") {
      result += `\n${"  ".repeat(Math.min(depth, MAX_INDENT))}`;
    }
    result += token === ":" ? ": " : token;
    previous = token;
  }
  return result;
}
