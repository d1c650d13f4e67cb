// The page `/security`: an access check, ACLs, users and quotas.

import { get } from "./api.js";
import { fill, h } from "./dom.js";
import { bytes, number } from "./format.js";
import { message } from "./job-tables.js";
import { tableCard } from "./table-card.js";
import { badge, card, emptyState, field, notice } from "./widgets.js";

const SHARED = ["Describe", "DescribeConfigs", "AlterConfigs"];
const OPERATIONS = {
  Topic: ["Read", "Write", "Create", "Delete", "Alter", ...SHARED],
  Group: ["Read", "Delete", ...SHARED],
  Cluster: [...SHARED, "Create", "Alter", "ClusterAction", "IdempotentWrite"],
  TransactionalId: ["Write", "Describe"],
};

const text = (title, name) => ({ title, cell: (row) => row[name], sort: (row) => row[name] ?? "" });
const longText = (title, name) => ({ ...text(title, name), ...message(title, (row) => row[name]) });
const permission = (acl) => badge(acl.permission, acl.permission === "deny" ? "bad" : "info");
const limit = ({ key, value }) => (key.endsWith("byte_rate") ? `${bytes(value)}/s` : number(value));

const ACL_COLUMNS = [
  longText("Principal", "principal"),
  { ...text("Permission", "permission"), cell: permission },
  text("Operation", "operation"),
  text("Type", "resource_type"),
  longText("Resource", "resource"),
  text("Pattern", "pattern"),
  text("Host", "host"),
];
const USER_COLUMNS = [
  longText("User", "name"),
  message("Mechanisms", (user) => user.mechanisms.join(", ")),
];
const QUOTA_COLUMNS = [
  longText("User", "user"),
  longText("Client ID", "client_id"),
  text("Address", "ip"),
  text("Quota", "key"),
  { title: "Limit", numeric: true, cell: limit },
];

function verdict({ allowed, reason, exceptions }) {
  return notice(
    allowed ? "good" : "bad",
    allowed ? "Allowed" : "Denied",
    h("p", `Because ${reason}.`),
    exceptions.map((other) => h("p", `From ${other.host}, however, ${other.reason}.`)),
  );
}

function accessCheck(page) {
  const options = (names) => names.map((name) => h("option", name));
  const operation = h("select", { name: "operation" }, options(OPERATIONS.Topic));
  const name = h("input", { name: "name", required: true, autocomplete: "off" });
  const onchange = ({ target }) => {
    operation.replaceChildren(...options(OPERATIONS[target.value]));
    name.disabled = target.value === "Cluster";
  };
  const type = h("select", { name: "type", onchange }, options(Object.keys(OPERATIONS)));
  const result = h("div.card-body", { role: "status", hidden: true });
  async function onsubmit(event) {
    event.preventDefault();
    const values = [...new FormData(event.target)].map(([key, value]) => [key, value.trim()]);
    const failure = (error) => notice("warning", "The check failed", error.message);
    const response = get("acl/test", Object.fromEntries(values), page.signal);
    fill(result, await response.then(verdict, failure)).hidden = false;
  }
  const form = h(
    "form.toolbar.fields",
    { onsubmit, oninput: () => (result.hidden = true) },
    field("User", h("input", { name: "as", required: true, autocomplete: "off" })),
    field("Operation", operation),
    field("Resource type", type),
    field("Resource name", name),
    field("Client address", h("input", { name: "host", placeholder: "Any" })),
    h("button.button.primary", "Check access"),
  );
  return card("May this user do that?", form, result);
}

export default function render(page) {
  const list = (noun, title, columns, verb, isLazy) => {
    const command = h("code", `millrace ${noun} ${verb}`);
    const empty = emptyState("None", "Add one with ", command, ".");
    const filter = (row) => Object.values(row).join(" ");
    const options = { columns, empty, filter, page, prefix: `${noun}.`, pageSize: 20, isLazy };
    return tableCard(page, `${noun}/list`, title, options);
  };
  const acls = list("acl", "ACLs", ACL_COLUMNS, "create", true);
  page.body.append(
    accessCheck(page),
    acls.element,
    list("user", "Users", USER_COLUMNS, "create").element,
    list("quota", "Quotas", QUOTA_COLUMNS, "set").element,
  );
  const show = ({ enabled }) => {
    feed.stop();
    const remedy = h("p", "Enable ACLs with ", h("code", "millrace cluster secure"), ".");
    const title = "The cluster has no authorizer, so every client may do everything";
    if (enabled) acls.onShow();
    else acls.element.replaceWith(notice("warning", title, remedy));
    page.ready();
  };
  // A user may list ACLs without the permission to read a broker's settings.
  const feed = page.poll("acl/authorizer", {}, show, { onError: () => show({ enabled: true }) });
}
