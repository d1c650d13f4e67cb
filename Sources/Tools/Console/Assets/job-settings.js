// The settings of a job. The server has hidden the secrets among them.

import { h } from "./dom.js";
import { duration, number, shorten } from "./format.js";
import { missingScript } from "./job-script.js";
import { utc } from "./job-verdict.js";
import { shellCommand } from "./shell.js";
import { card, emptyState, facts } from "./widgets.js";

const KINDS = { pyspark: "PySpark", sql: "SQL", swift: "Swift" };
/** Matches comments and quoted text too, so that a SET inside them is skipped. */
const SET_STATEMENT =
  /--.*|\/\*[^]*?\*\/|'[^']*'|`[^`]*`|\bSET\s+('[^']*'|[\w.-]+)\s*=\s*('(?:[^']|'')*'|[^;\s]+)/gi;

const code = (text) => h("code", shorten(text, 2000));
const list = (pairs) => h("div.card-body", facts(pairs));
const coded = (entries) => entries.map(([name, value]) => [shorten(name, 200), code(value)]);

function deployment(job) {
  const lanes = job.kind === "pyspark" ? 0 : job.lanes.length;
  return list([
    ["Kind", KINDS[job.kind]],
    job.submitted_at && ["Deployed", utc(job.submitted_at)],
    ["Processes", number(job.processes)],
    lanes > 0 && ["Lanes", number(lanes)],
    job.on && ["Runs only on", job.on],
    job.arguments.length > 0 && ["Arguments", code(shellCommand(job.arguments))],
    job.executable && [job.kind === "swift" ? "Executable" : "Bundle", code(job.executable)],
  ]);
}

function scriptSettings(text) {
  const unquoted = (word) => word.replace(/^'|'$/g, "").replaceAll("''", "'");
  const statements = [...text.matchAll(SET_STATEMENT)].filter(([, name]) => name);
  return statements.map(([, name, value]) => [unquoted(name), unquoted(value)]);
}

function submitted(job) {
  if (!job.script) return missingScript(job);

  const { text, settings } = job.script;
  const entries = job.kind === "sql" ? scriptSettings(text) : Object.entries(settings);
  return entries.length > 0 ? list(coded(entries)) : emptyState("The job uses the defaults");
}

function ofQuery(query) {
  return list([
    ["Lanes", number(query.lanes)],
    query.trigger_ms > 0 && ["Trigger interval", duration(query.trigger_ms)],
    ...coded(Object.entries(query.settings)),
  ]);
}

/** `query` is the selected query of a PySpark job. */
export function settingsCards(job, query) {
  return [
    query && card(`Query ${shorten(query.name, 100)}`, ofQuery(query)),
    job.kind !== "swift" && card("Submitted settings", submitted(job)),
    card("Deployment", deployment(job)),
  ];
}
