// CodeMirror with the modes for SQL and Python.

import "./codemirror.js";
import "./codemirror.python.js";
import "./codemirror.runmode.js";
import "./codemirror.sql.js";
import { h } from "./dom.js";

export const { CodeMirror } = globalThis;

export const KEYWORDS = `ALL AND AS ASC BEGIN BETWEEN BY CASE CAST CREATE CROSS CUMULATE DAY DEFINE
  DESC DESCRIBE DESCRIPTOR DISTINCT DROP ELSE END ENFORCED EXCEPT EXECUTE EXISTS EXPLAIN FILTER FOR
  FROM FULL FUNCTION GROUP HAVING HOP HOUR IN INNER INSERT INTERSECT INTERVAL INTO IS JOIN KEY
  LATERAL LEFT LIKE LIMIT MATCH_RECOGNIZE MEASURES METADATA MINUTE NOT OF ON OR ORDER OUTER OVER
  PARTITION PATTERN PRECEDING PRIMARY RANGE RIGHT ROWS SECOND SELECT SESSION SET SHOW STATEMENT
  SYSTEM_TIME TABLE TABLES THEN TUMBLE UNION UNNEST VALUES VIEW WATERMARK WHEN WHERE
  WITH`.split(/\s+/);
export const TYPES = `ARRAY BIGINT BOOLEAN BYTES DATE DECIMAL DOUBLE FLOAT INT MAP ROW SMALLINT
  STRING TIME TIMESTAMP TIMESTAMP_LTZ TINYINT VARCHAR`.split(/\s+/);

const wordSet = (words) => Object.fromEntries(words.map((word) => [word.toLowerCase(), true]));

export const SQL_MODE = {
  name: "sql",
  keywords: wordSet(KEYWORDS),
  builtin: wordSet(TYPES),
  backslashStringEscapes: false,
  hooks: { "`": (stream) => stream.match(/^[^`]*`?/) && "quoted" },
};

/** Splits text into `{text, style}`. Each line end becomes one "\n". */
export function tokenize(source, mode = SQL_MODE) {
  const tokens = [];
  CodeMirror.runMode(source, mode, (text, style) => tokens.push({ text, style }));
  return tokens;
}

export function highlight(source, isSQL) {
  return tokenize(source, isSQL ? SQL_MODE : "python").map(({ text, style }) =>
    style ? h("span", { class: `cm-${style}` }, text) : text,
  );
}
