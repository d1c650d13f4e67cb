// The dialog that submits a script as a job.

import { h, url } from "./dom.js";
import { highlight, tokenize } from "./highlight.js";
import { navigate } from "./router.js";
import { commandWords } from "./shell.js";
import { identifier } from "./sql-completion.js";
import { codeBlock, field, notice } from "./widgets.js";
import { openWriteDialog } from "./write-dialog.js";

/** The index at which the script's last statement starts. */
function lastStatement(script) {
  let [start, position, isAtEnd] = [0, 0, true];
  for (const { text, style } of tokenize(script)) {
    if (style === "punctuation" && text.endsWith(";")) isAtEnd = true;
    else if (isAtEnd && style !== "comment" && text.trim()) [start, isAtEnd] = [position, false];
    position += text.length;
  }
  return start;
}

export function submitJob(page, script) {
  const start = lastStatement(script);
  const [declarations, query] = [script.slice(0, start), script.slice(start)];
  const needsSink = /^(\(|(select|with|values)\b)/i.test(query);
  const input = (name, more) => h("input", { name, required: true, autocomplete: "off", ...more });
  const named = script.match(/'pipeline\.name'\s*=\s*'([^']*)'/)?.[1];
  openWriteDialog(page, {
    title: "Submit as a job",
    confirm: "Submit job",
    route: "sql/submit",
    fields: [
      field("Job name", input("name", { value: named }), "A reused name resumes that job."),
      needsSink && field("Output topic", input("sink"), "A topic, or a table of the script."),
      field("Processes", input("processes", { type: "number", min: 1, value: 1 })),
    ],
    body: ({ name, sink, processes }) => ({
      name: name.trim(),
      processes: Number(processes),
      sql: needsSink ? `${declarations}INSERT INTO ${identifier(sink.trim())}\n${query}` : script,
    }),
    command: ({ name, processes }) =>
      commandWords("job submit", [`${name}.sql`], { name, processes }),
    preview: ({ warnings }, { sql }) => [
      warnings.map((warning) => notice("warning", "Warning", h("p", warning))),
      codeBlock(highlight(sql, true)),
    ],
    done: ({ name }) => navigate(url("/job", { name })),
  });
}
