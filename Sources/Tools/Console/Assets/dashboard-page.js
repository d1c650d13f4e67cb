// /dashboard: the live panels of one dashboard. Updates are drawn at most once a frame.

import { get } from "./api.js";
import { arrange, fill, h, url } from "./dom.js";
import { shorten } from "./format.js";
import { Panel } from "./panels.js";
import { badge, card, emptyState } from "./widgets.js";

/** Links to the job's page. Only jobs that were submitted to workers have one. */
async function linkToJob(page, name) {
  // The dashboard's own stream reports any outage.
  const jobs = await get("job/list", {}, page.signal).catch(() => []);
  if (jobs.some((job) => job.name === name)) {
    fill(page.actions, h("a.button", { href: url("/job", { name }) }, "View job"));
  }
}

export default function render(page) {
  const [job, name] = [page.param("job"), page.param("name")];
  const figures = h("div.figures");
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
    // The style sheet shows one badge or the other, depending on the outage banner.
    fill(
      page.badges,
      h("span.while-live", badge("Live", "good")),
      h("span.while-stale", badge("Not updating", "warning")),
      h("span.muted", `Job ${shorten(job, 100)}`),
    );
    draw();
  }

  function update({ panel, rows }) {
    panels.get(panel)?.rows.apply(rows);
    frame ??= requestAnimationFrame(draw);
  }

  function error(failure) {
    fill(page.badges);
    const hint = "The dashboard appears here by itself after the job's first commit.";
    const text = failure.status === 404 ? `${failure.message.replace(/\.$/, "")}. ${hint}` : null;
    page.fail({ status: failure.status, message: text ?? failure.message });
  }

  page.title(name, ["Dashboards", "/dashboards"]);
  page.body.append(figures, grid, empty);
  page.onLeave(() => {
    cancelAnimationFrame(frame);
    for (const panel of panels.values()) panel.destroy();
  });
  page.watch("dashboard/describe", { job, name }, { snapshot, update, error });
  linkToJob(page, job);
}
