// The dialog for every write: a form, then the dry run with the CLI command, then the write.

import { post } from "./api.js";
import { fill, h } from "./dom.js";
import { indentJSON, stringifyJSON } from "./json.js";
import { shellCommand } from "./shell.js";
import { button, codeBlock, notice, openDialog } from "./widgets.js";

const asJSON = (result) => codeBlock(indentJSON(stringifyJSON(result)));

/** Splits the content of a text area into its non-empty lines. */
export function lines(text) {
  return text.split("\n").map((line) => line.trim()).filter(Boolean);
}

/** The command names the cluster, so that it cannot run against a different default. */
function commandLine(page, options, body) {
  const words = options.command(body).flat();
  const separator = words.indexOf("--");
  words.splice(separator < 0 ? words.length : separator, 0, "-b", page.bootstrap);
  const input = options.input ? `${shellCommand(options.input(body))} | ` : "";
  return input + shellCommand("millrace", words);
}

/**
 * Options:
 * - `title`, `confirm`: the heading and the label of the final button.
 * - `route`: the POST route.
 * - `fields`: form controls. Without them, the dialog starts with the dry run.
 * - `body(values)`: the request body, from the named controls. Throws an `Error` for bad input.
 * - `command(body)`: the arguments after `millrace`.
 * - `input(body)`: the words of a command whose output is piped into it.
 * - `preview(result, body)`: renders the dry run. The default shows its JSON.
 * - `warning`: marks the write as destructive and explains its effect.
 * - `done(result, body)`: called after the write.
 */
export function openWriteDialog(page, options) {
  const { title, confirm, route, fields, warning, preview = asJSON } = options;
  const inputs = h("div.stack", { hidden: !fields }, fields);
  const review = h("div.stack", { hidden: true, "aria-live": "polite" });
  const failure = h("div", { role: "alert", hidden: true });
  const cancel = button("Cancel", () => dialog.close());
  const back = button("Back", () => showStep(null));
  const submit = h("button.button.primary");
  const buttons = h("div.row.buttons", cancel, back, submit);
  const form = h("form.stack", { onsubmit }, h("h2", title), inputs, review, failure, buttons);
  const dialog = openDialog(page, title, form);
  let reviewed = null;
  let isBusy = false;

  /** Shows the review of `body`, or the form if it is null. */
  function showStep(body) {
    reviewed = body;
    inputs.hidden = !fields || body !== null;
    review.hidden = body === null;
    back.hidden = !fields || body === null;
    failure.hidden = true;
    fill(submit, body ? confirm : "Preview");
    submit.classList.toggle("danger", Boolean(body && warning));
    // Focus leaves the submit button, so that a repeated Enter cannot confirm the write.
    (body ? cancel : inputs.querySelector("input, select, textarea"))?.focus();
  }

  async function dryRun() {
    const body = options.body(Object.fromEntries(new FormData(form)));
    const result = await post(route, { ...body, dry_run: true });
    fill(
      review,
      warning && notice("warning", warning),
      h("h3", "Dry run: nothing has changed yet"),
      preview(result, body),
      h("h3", "Equivalent command"),
      codeBlock(commandLine(page, options, body)),
    );
    showStep(body);
  }

  async function write() {
    const body = reviewed;
    const result = await post(route, body);
    dialog.close();
    if (!page.signal.aborted) options.done?.(result, body);
  }

  async function onsubmit(event) {
    event?.preventDefault();
    if (isBusy) return;
    isBusy = true;
    submit.setAttribute("aria-disabled", "true");
    try {
      await (reviewed ? write() : dryRun());
    } catch (error) {
      const heading = reviewed ? "The request failed" : "The dry run failed";
      fill(failure, notice("bad", heading, error.message)).hidden = false;
    }
    isBusy = false;
    submit.removeAttribute("aria-disabled");
  }

  // The second click of a double click must not confirm a dry run that has just appeared.
  submit.addEventListener("click", (event) => event.detail > 1 && event.preventDefault());
  showStep(null);
  if (!fields) onsubmit();
}
