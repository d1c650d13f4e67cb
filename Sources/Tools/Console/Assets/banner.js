// The banner that is shown while the cluster or the console is unreachable.

import { fill, h } from "./dom.js";

const outages = new Map();

function headline({ status, message }) {
  if (status === 0) return "The console is unreachable.";
  // Status 503 also reports that the console has too many streams or requests.
  const isAtLimit = message.startsWith("the console has reached its limit");
  return isAtLimit ? "The console is busy." : "The cluster is unreachable.";
}

function render() {
  const banner = document.getElementById("banner");
  const errors = [...outages.values()];
  const error = errors.find((candidate) => candidate.status === 0) ?? errors[0];
  banner.hidden = !error;
  if (!error) return fill(banner);
  fill(
    banner,
    h("p", h("strong", headline(error)), " Retrying. Data may be out of date."),
    h("p", error.message),
  );
}

/** Shows the banner until `clearOutage` is called with the same source. */
export function reportOutage(source, error) {
  outages.set(source, error);
  render();
}

export function clearOutage(source) {
  if (outages.delete(source)) render();
}
