// The effective settings of a topic or a broker. Those that override a default come first.

import { h } from "./dom.js";
import { bytes, duration } from "./format.js";
import { tableCard } from "./table-card.js";
import { badge, button } from "./widgets.js";

const isDefault = (setting) => setting.source === "default";

function settingValue({ name, value, sensitive }) {
  if (sensitive) return h("span.muted", "hidden");
  const format = /\.ms$/.test(name) ? duration : /\.bytes$/.test(name) && bytes;
  const isUnlimited = Number(value) >= 2 ** 63 || (value === "-1" && name.includes("retention"));
  const readable = isUnlimited ? "no limit" : format && Number(value) >= 1024 && format(value);
  return [h("code", value), readable && h("span.muted", ` (${readable})`)];
}

/** Returns a lazy `tableCard`. `edit(text)` is optional, and opens the form for a change. */
export function settingsCard(page, kind, name, edit) {
  const editButton = (setting) => {
    if (setting.read_only) return null;
    const control = button("Edit", () => edit(control.value), "small");
    control.value = `${setting.name}=${setting.value ?? ""}`;
    control.setAttribute("aria-label", `Edit ${setting.name}`);
    return control;
  };
  const columns = [
    { title: "Setting", cell: (setting) => h("code", setting.name) },
    { title: "Value", wrap: true, cell: settingValue },
    { title: "Source", cell: (row) => badge(row.source, isDefault(row) ? "neutral" : "info") },
  ];
  if (edit) columns.push({ title: "Action", numeric: true, cell: editButton });
  const key = (setting) => setting.name;
  const parameters = { kind, name, all: true };
  const options = { columns, key, filter: key, parameters, pageSize: 100, isLazy: true };
  const title = ["Effective settings", edit && button("Change settings", () => edit(""), "small")];
  const show = (rows, table) => table.update(rows.sort((a, b) => isDefault(a) - isDefault(b)));
  return tableCard(page, "config/describe", title, options, show);
}
