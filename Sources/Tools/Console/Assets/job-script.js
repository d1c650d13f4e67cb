// The SQL script or the PySpark program of a job.

import { fill, h, url } from "./dom.js";
import { shorten } from "./format.js";
import { card, codeBlock, copyButton } from "./widgets.js";

export class JobScript {
  #text = null;
  element = h("div.job-script", { hidden: true });

  async update({ script, kind }) {
    this.element.hidden = !script;
    if (!script || script.text === this.#text) return;
    const text = (this.#text = script.text);
    const [block, isSQL] = [codeBlock(text), kind === "sql"];
    const file = shorten(script.file.split("/").pop(), 30);
    const controls = h(
      "div.row",
      h("span.muted", file, script.truncated && " (truncated)"),
      copyButton("script", () => text),
      isSQL && h("a.button.small", { href: url("/sql", { q: text }) }, "Open in SQL"),
    );
    this.element.replaceChildren(card([isSQL ? "Script" : "Program", controls], block));
    const { highlight } = await import("./highlight.js");
    fill(block, highlight(text, isSQL));
  }
}
