// The page `/schema`: one version of a subject, and its differences from another.

import { fill, h, url } from "./dom.js";
import { navigate } from "./router.js";
import { badge, card, codeBlock, copyButton, emptyState, link, tile } from "./widgets.js";

const LINES = { same: ["span", " "], added: ["ins.good", "+"], removed: ["del.bad", "-"] };

function versionMenu(label, versions, chosen, onChange) {
  const options = versions.map((version) => h("option", { selected: version === chosen }, version));
  const onchange = ({ target }) => onChange(target.value);
  return h("label.row.muted", label, h("select", { onchange, "aria-label": label }, options));
}

/** Requests a document until it arrives. An outage of the registry is not one of the cluster. */
function load(page, route, parameters, show, onError = (error) => page.fail(error)) {
  const onDocument = (result) => {
    feed.stop();
    show(result);
  };
  const feed = page.poll(route, parameters, onDocument, { banner: false, onError });
  return feed;
}

function differences(page, { subject: name, version, versions }) {
  const others = versions.filter((other) => other !== version);
  if (others.length === 0) return null;
  const content = h("div.card-body.difference");
  const line = ({ change, text }) => h(LINES[change][0], `${LINES[change][1]} ${text}`);
  const show = ({ lines }) => fill(content, codeBlock(lines.map(line)));
  const onError = (error) => fill(content, emptyState("Not available", error.message));
  let feed = null;
  const compare = (from) => {
    feed?.stop();
    page.setParams({ from });
    feed = load(page, "schema/diff", { name, from, to: version }, show, onError);
  };
  const from = Number(page.param("from") ?? others.findLast((v) => v < version) ?? others[0]);
  compare(from);
  return card(["Differences", versionMenu("From version", others, from, compare)], content);
}

export default function render(page) {
  const name = page.param("name");
  page.title(name, ["Schemas", "/schemas"]);
  load(page, "schema/describe", { name, version: page.param("version") }, (schema) => {
    const open = (version) => navigate(url("/schema", { name, version }));
    const reference = ({ name: label, subject, version }) =>
      link("/schema", { name: subject, version }, `${label} (version ${version})`);
    const references = schema.references.map(reference);
    const text = h("div.card-body", codeBlock(schema.schema));
    fill(page.badges, badge(schema.type));
    fill(page.actions, versionMenu("Version", schema.versions, schema.version, open));
    fill(
      page.body,
      h(
        "div.tiles",
        tile("Schema ID", schema.id),
        tile("Versions", schema.versions.length),
        tile("Compatibility", schema.compatibility),
      ),
      references.length > 0 && card("References", h("div.card-body.links", references)),
      card([`Version ${schema.version}`, copyButton("schema", () => schema.schema)], text),
      differences(page, schema),
    );
    page.ready();
  });
}
