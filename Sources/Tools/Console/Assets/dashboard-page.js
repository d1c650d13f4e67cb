// /dashboard: the live panels of one dashboard. Updates are drawn at most once a frame.

import { arrange, fill, h, url } from "./dom.js";
import { duration, shorten, timestamp } from "./format.js";
import { jobBadge, jobProblem } from "./job-health.js";
import { Panel } from "./panels.js";
import { badge, card, emptyState, notice } from "./widgets.js";

const STATUS_INTERVAL_MS = 4000;

/** Shows the job's state and its last update. Only a job that is well is "Live". */
function followJob(page, name, notices) {
  function show(job) {
    const time = job.updated_at;
    const age = duration(Math.max(1, Math.round((Date.now() - time) / 1000)) * 1000);
    const update = `Last update ${timestamp(time).slice(0, 19)} UTC (${age} ago)`;
    // The style sheet shows one span or the other, depending on the outage banner.
    fill(
      page.badges,
      h("span.muted", `Job ${shorten(name, 100)}`),
      h("span.while-live", jobBadge(job), " ", job.health === "good" && badge("Live", "good")),
      h("span.while-stale", badge("Not updating", "warning")),
      time && h("span.muted", update),
    );
    const problem = jobProblem(job);
    const title = "These results may be incomplete or out of date";
    fill(notices, problem && notice(job.health, title, h("p", problem))).hidden = !problem;
    // Only jobs that were submitted to workers have a page.
    fill(page.actions, job.name && h("a.button", { href: url("/job", { name }) }, "View job"));
  }
  const onError = () => show({ state: "unknown", health: "inactive" });
  const polling = { interval: STATUS_INTERVAL_MS, banner: false, onError };
  page.poll("dashboard/status", { job: name }, show, polling);
}

export default function render(page) {
  const [job, name] = [page.param("job"), page.param("name")];
  const figures = h("div.figures");
  const notices = h("div", { hidden: true });
  const grid = h("div.panels");
  const message = "The job has removed this dashboard. Its panels appear here if it returns.";
  const empty = card(null, emptyState("No panels", message));
  let panels = new Map();
  let frame = null;

  function draw() {
    cancelAnimationFrame(frame);
    frame = null;
    for (const panel of panels.values()) panel.draw();
  }

  /** Keeps the panels that still exist, with their filter, focus and scroll position. */
  function snapshot(dashboard) {
    const previous = panels;
    panels = new Map();
    for (const definition of dashboard.panels) {
      const old = previous.get(definition.name);
      const isSame = old?.kind === definition.kind && old.title === definition.title;
      const panel = isSame ? old : new Panel(page, definition);
      if (isSame) previous.delete(definition.name);
      panel.replace(definition);
      panels.set(definition.name, panel);
    }
    for (const panel of previous.values()) panel.destroy();
    for (const container of [figures, grid]) {
      const belongs = (panel) => (panel.kind === "number") === (container === figures);
      arrange(container, [...panels.values()].filter(belongs).map((panel) => panel.element));
      container.hidden = !container.firstChild;
    }
    empty.hidden = panels.size > 0;
    draw();
  }

  function update({ panel, rows }) {
    panels.get(panel)?.rows.apply(rows);
    frame ??= requestAnimationFrame(draw);
  }

  function error(failure) {
    const hint = "The dashboard appears here by itself after the job's first commit.";
    const text = failure.status === 404 ? `${failure.message.replace(/\.$/, "")}. ${hint}` : null;
    page.fail({ status: failure.status, message: text ?? failure.message });
  }

  page.title(name, ["Dashboards", "/dashboards"]);
  page.body.append(notices, figures, grid, empty);
  page.onLeave(() => {
    cancelAnimationFrame(frame);
    for (const panel of panels.values()) panel.destroy();
  });
  page.watch("dashboard/describe", { job, name }, { snapshot, update, error });
  followJob(page, job, notices);
}
