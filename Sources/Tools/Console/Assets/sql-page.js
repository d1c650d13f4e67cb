// The page `/sql`. The URL parameter `q` fills the editor; only the user starts a query.

import { fill, h } from "./dom.js";
import { Completion } from "./sql-completion.js";
import { Editor } from "./sql-editor.js";
import { Run } from "./sql-run.js";
import { submitJob } from "./sql-submit.js";
import { button, card, checkbox, emptyState } from "./widgets.js";

/** A longer URL could not be loaded again. */
const LONGEST_LINK = 2000;
const WELCOME = "-- Every topic is a table.\nSHOW TABLES";

export default function render(page) {
  const completion = new Completion(page.signal);
  const slot = h("div.sql-editor");
  const advice = "A query follows its topics until you cancel it or leave this page.";
  const output = h("div", card(null, emptyState("No result yet", advice)));
  const isBounded = () => page.param("bounded") !== null;
  const cancel = button("Cancel", () => current?.cancel());
  const toolbar = h(
    "div.toolbar",
    button("Run", run, "primary"),
    cancel,
    checkbox("Stop at the current end", isBounded(), (isOn) =>
      page.setParams({ bounded: isOn ? "1" : null }),
    ),
    h("span.muted.shortcuts", "Ctrl+Enter runs. Ctrl+Space and Tab complete."),
  );
  let current = null;

  /** The tab keeps the draft. The URL has a script only until it is edited. */
  function remember(text, isLinked = false) {
    sessionStorage.setItem("sql", text.slice(0, 1_000_000));
    const q = isLinked && new URLSearchParams({ text }).toString().length <= LONGEST_LINK;
    if (q || page.param("q") !== null) page.setParams({ q: q ? text : null });
  }

  async function run() {
    current?.destroy();
    const [started, text] = [(current = new Run(page)), editor.text];
    remember(text, true);
    editor.clearMarks();
    output.replaceChildren(started.element);
    cancel.setAttribute("aria-disabled", "false");
    const error = await started.start(text || " ", isBounded());
    if (current !== started) return;
    cancel.setAttribute("aria-disabled", "true");
    if (error?.line && editor.text === text) editor.markError(error.line, error.column);
  }

  cancel.setAttribute("aria-disabled", "true");
  page.body.append(card(null, toolbar, slot), output);
  page.ready();
  const text = page.param("q") ?? sessionStorage.getItem("sql") ?? WELCOME;
  const options = { text, hints: completion.hints, onRun: run, onChange: remember };
  const editor = new Editor(page, slot, options);
  if (page.param("q") !== null) remember(text, true);
  if (page.allowWrites) {
    fill(page.actions, button("Submit as a job…", () => submitJob(page, editor.text)));
  }
  page.onLeave(() => current?.destroy());
  // A page in the back-forward cache would keep its connection.
  addEventListener("pagehide", () => current?.cancel(), { signal: page.signal });
  const onTopics = ({ topics, jobs }) => {
    const names = topics.map(({ name }) => name).filter((name) => !name.startsWith("__"));
    completion.topics = names.filter((name) => !Object.hasOwn(jobs, name));
  };
  page.poll("topic/catalog", {}, onTopics, { interval: 10_000, onError: () => {} });
}
