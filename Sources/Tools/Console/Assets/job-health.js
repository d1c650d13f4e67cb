// A job's state as every page shows it. The server decides its `health`.

import { shorten } from "./format.js";
import { badge } from "./widgets.js";

const LEVELS = ["inactive", "good", "warning", "bad"];

export const severity = (job) => LEVELS.indexOf(job.health);
export const needsAttention = (job) => job.health === "warning" || job.health === "bad";

export function jobBadge({ state, health }) {
  const text = state === "running" && health !== "good" ? "running with warnings" : state;
  return badge(text, health === "inactive" ? "neutral" : health);
}

/** Why a job needs attention; null if it does not. */
export function jobProblem(job, length = 300) {
  if (!needsAttention(job)) return null;
  const error = job.state === "running" ? null : job.trouble;
  return shorten(error ?? job.concerns[0] ?? job.state, length);
}
