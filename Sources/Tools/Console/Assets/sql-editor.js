// The SQL editor. Tab moves the focus unless it accepts a completion.

import { CodeMirror, SQL_MODE } from "./highlight.js";
import "./codemirror.hint.js";

/** After each typed character, CodeMirror shows the old list without its keys until a new one is ready. */
function handleKeyOfOldList(editor, event) {
  const completion = editor.state.completionActive;
  if (!completion?.widget || completion.widget.keyMap.Tab) return;

  if (event.key === "Enter") completion.close();
  if (event.key !== "Tab" || event.shiftKey) return;

  const { list, from } = completion.data;
  const { line, ch } = editor.getCursor();
  const text = editor.getLine(line);
  const isQuoted = text[from.ch] === "`";
  const prefix = text.slice(from.ch + Number(isQuoted), ch).toLowerCase();
  const index = list.findIndex(({ name }) => name.toLowerCase().startsWith(prefix));
  if (index < 0) return;

  const to = CodeMirror.Pos(line, isQuoted && text[ch] === "`" ? ch + 1 : ch);
  event.preventDefault();
  completion.pick({ list, from, to }, index);
}

export class Editor {
  #editor;
  #mark = null;

  /** `parent` must be visible. */
  constructor(page, parent, { text, hints, onRun, onChange }) {
    const editor = CodeMirror(parent, {
      value: text,
      mode: SQL_MODE,
      theme: "console",
      lineNumbers: true,
      lineWrapping: true,
      smartIndent: false,
      screenReaderLabel: "SQL editor",
      hintOptions: { hint: hints, completeSingle: false },
      extraKeys: {
        "Ctrl-Enter": onRun,
        "Cmd-Enter": onRun,
        "Ctrl-Space": "autocomplete",
        Tab: false,
        "Shift-Tab": false,
      },
    });
    editor.on("change", () => {
      this.#mark?.clear();
      onChange(this.text);
    });
    editor.on("keydown", handleKeyOfOldList);
    editor.on("inputRead", (_, { origin, text: typed }) => {
      if (origin !== "+input" || !/^\w+$/.test(typed[0]) || editor.state.completionActive) return;
      // Enter accepts an unrequested hint only after an arrow key, so that aliases stay as typed.
      let hasMoved = false;
      const move = (step) => (_editor, menu) => {
        hasMoved = true;
        menu.moveFocus(step);
      };
      const Enter = (_editor, menu) => (hasMoved ? menu.pick() : CodeMirror.Pass);
      editor.showHint({ extraKeys: { Up: move(-1), Down: move(1), Enter } });
    });
    page.onLeave(() => editor.closeHint());
    editor.setCursor(editor.lineCount(), 0);
    editor.focus();
    this.#editor = editor;
  }

  get text() {
    return this.#editor.getValue();
  }

  clearMarks() {
    this.#mark?.clear();
    this.#editor.closeHint();
  }

  /** Underlines the token at a position, which counts lines and code points from 1. */
  markError(lineNumber, column) {
    const line = Math.min(lineNumber, this.#editor.lineCount()) - 1;
    const text = this.#editor.getLine(line);
    const ch = [...text].slice(0, column - 1).join("").length;
    const { start, end } = this.#editor.getTokenAt({ line, ch: ch + 1 }, true);
    const range = [start, end].map((position) => ({ line, ch: position }));
    this.#mark = this.#editor.markText(...range, { className: "sql-error" });
    this.#editor.setCursor({ line, ch });
    this.#editor.focus();
  }
}
