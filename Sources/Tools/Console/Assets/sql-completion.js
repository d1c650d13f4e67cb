// Completes keywords, functions, topics, and the columns of the topics that a script names.

import { get, postEvents } from "./api.js";
import { CodeMirror, KEYWORDS, TYPES } from "./highlight.js";

const MOST_HINTS = 50;
const MOST_TOPICS = 3;
const RESERVED = new Set([...KEYWORDS, ...TYPES]);

export function identifier(name) {
  const isPlain = /^[A-Za-z_]\w*$/.test(name) && !RESERVED.has(name.toUpperCase());
  return isPlain ? name : `\`${name.replaceAll("`", "``")}\``;
}

const hint = (name, note) => ({ name, text: identifier(name), displayText: `${name}  ${note}` });

export class Completion {
  topics = [];
  #signal;
  #functions = null;
  #columns = new Map();

  constructor(signal) {
    this.#signal = signal;
  }

  async #loadFunctions() {
    const list = await get("sql/functions", {}, this.#signal).catch(() => []);
    return list.map(({ name, usage }) => ({ name, text: name, displayText: usage }));
  }

  async #loadColumns(topic) {
    const hints = [];
    const onEvent = (event, rows) =>
      event === "rows" && hints.push(...rows.map(([name, type]) => hint(name, type)));
    const body = { sql: `DESCRIBE \`${topic}\`` };
    // Completion is optional. Running the query reports the error.
    await postEvents("sql/query", body, this.#signal, onEvent).catch(() => {});
    return hints;
  }

  async #candidates(script) {
    const words = new Set(script.match(/[\w.-]+/g));
    const named = this.topics.filter((topic) => words.has(topic)).slice(0, MOST_TOPICS);
    for (const topic of named) {
      if (!this.#columns.has(topic)) this.#columns.set(topic, this.#loadColumns(topic));
    }
    this.#functions ??= this.#loadFunctions();
    const columns = await Promise.all(named.map((topic) => this.#columns.get(topic)));
    const keywords = [...RESERVED].map((name) => ({ name, text: name }));
    return [...columns.flat(), ...keywords, ...(await this.#functions)];
  }

  /** The `hint` function of CodeMirror. */
  hints = async (editor) => {
    const others = await this.#candidates(editor.getValue());
    const { line, ch } = editor.getCursor();
    const [text, token] = [editor.getLine(line), editor.getTokenAt({ line, ch }, true)];
    if (token.type === "string" || token.type === "comment") return null;
    const isQuoted = token.type === "quoted";
    const start = isQuoted ? token.start : text.slice(0, ch).search(/\w*$/);
    const prefix = text.slice(start + Number(isQuoted), ch).toLowerCase();
    const topics = this.topics.map((topic) => hint(topic, "topic"));
    const wantsTable = /\b(from|join|into|table|describe)\s+$/i.test(text.slice(0, start));
    const matches = (wantsTable ? [...topics, ...others] : [...others, ...topics]).filter(
      ({ name }) => name.toLowerCase().startsWith(prefix),
    );
    // After a whole word, Enter must start a new line.
    if (matches.some(({ name }) => name.toLowerCase() === prefix)) return null;
    const list = [...new Map(matches.map((match) => [match.text, match])).values()];
    const to = CodeMirror.Pos(line, isQuoted && text[ch] === "`" ? ch + 1 : ch);
    return { list: list.slice(0, MOST_HINTS), from: CodeMirror.Pos(line, start), to };
  };
}
