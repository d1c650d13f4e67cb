// The buttons that scale and cancel a job.

import { h } from "./dom.js";
import { navigate } from "./router.js";
import { button, facts, field } from "./widgets.js";
import { openWriteDialog } from "./write-dialog.js";

function scale(page, { name, processes }) {
  const limits = { type: "number", min: 0, step: 1, required: true };
  const input = h("input", { name: "processes", value: processes, ...limits });
  openWriteDialog(page, {
    title: `Scale job ${name}`,
    confirm: "Scale job",
    route: "job/scale",
    fields: [field("Processes", input, "0 halts the job. The number of lanes does not change.")],
    body: (values) => ({ name, processes: Number(values.processes) }),
    command: (body) => ["job", "scale", name, body.processes],
    preview: (result) =>
      facts([["Processes now", result.previous_processes], ["Afterwards", result.processes]]),
  });
}

function cancel(page, { name }) {
  openWriteDialog(page, {
    title: `Cancel job ${name}`,
    confirm: "Cancel job",
    route: "job/cancel",
    body: () => ({ name }),
    command: () => ["job", "cancel", name],
    warning: "The job stops and is removed from the workers.",
    preview: () =>
      h("p", "Its topics and dashboards are kept. A job with the same name resumes its state."),
    done: () => navigate("/jobs"),
  });
}

/** `currentJob()` returns the latest description of the job. */
export function jobActions(page, currentJob) {
  return [
    button("Scale…", () => scale(page, currentJob())),
    button("Cancel job…", () => cancel(page, currentJob()), "danger"),
  ];
}
