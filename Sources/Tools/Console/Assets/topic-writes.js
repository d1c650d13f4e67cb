// The dialogs that create, change and delete topics and produce records.

import { get } from "./api.js";
import { h, url } from "./dom.js";
import { plural, shorten } from "./format.js";
import { navigate } from "./router.js";
import { commandWords } from "./shell.js";
import { facts, field } from "./widgets.js";
import { lines, openWriteDialog } from "./write-dialog.js";

const optionalNumber = (text) => (text === "" ? undefined : Number(text));

function numberInput(name, min, placeholder) {
  return h("input", { name, type: "number", min, placeholder });
}

function pairsField(label, name, placeholder, text = "") {
  const control = h("textarea", { name, placeholder, rows: 3, spellcheck: "false" });
  control.value = text;
  return field(label, control, "One KEY=VALUE per line");
}

export function createTopic(page) {
  openWriteDialog(page, {
    title: "Create a topic",
    confirm: "Create topic",
    route: "topic/create",
    fields: [
      field("Name", h("input", { name: "name", required: true, autocomplete: "off" })),
      field("Partitions", numberInput("partitions", 1, "Broker default")),
      field("Replication factor", numberInput("replicas", 1, "Broker default")),
      pairsField("Settings", "config", "retention.ms=86400000"),
    ],
    body: (values) => ({
      name: values.name.trim(),
      partitions: optionalNumber(values.partitions),
      replication_factor: optionalNumber(values.replicas),
      config: lines(values.config),
    }),
    command: ({ name, partitions, replication_factor: replicas, config }) =>
      commandWords("topic create", [name], { partitions, "replication-factor": replicas, config }),
    preview: ([topic], { config }) =>
      facts([
        ["Topic", topic.name],
        ["Partitions", topic.partitions],
        ["Replication factor", topic.replication_factor],
        config.length > 0 && ["Settings", config.join(", ")],
      ]),
    done: (_, { name }) => navigate(url("/topic", { name })),
  });
}

export function deleteTopic(page, name) {
  openWriteDialog(page, {
    title: "Delete the topic",
    confirm: "Delete topic",
    route: "topic/delete",
    warning: "This deletes the topic and all its records. It cannot be undone.",
    body: () => ({ name }),
    command: () => commandWords("topic delete", [name]),
    preview: ([topic]) => facts([["Topic to delete", topic.name]]),
    done: () => navigate("/topics"),
  });
}

/** `text` is the initial content of the form. */
export function changeSettings(page, name, text, done) {
  openWriteDialog(page, {
    title: "Change topic settings",
    confirm: "Apply settings",
    route: "config/set",
    fields: pairsField("Settings", "setting", "retention.ms=86400000", text),
    body: (values) => ({ kind: "topic", name, setting: lines(values.setting) }),
    command: ({ setting }) => commandWords("config set", ["topic", name, ...setting]),
    preview: (_, { setting }) => facts([["Topic", name], ["New values", setting.join(", ")]]),
    done,
  });
}

/** Offers the registry's subjects, and selects the topic's own. */
function schemaField(page, topic) {
  const menu = h("select", { name: "schema" }, h("option", { value: "" }, "None"));
  const hint = h("span", "With a schema, write the value as JSON.");
  const option = ({ subject }) =>
    h("option", { value: `${subject}:latest`, selected: subject === `${topic}-value` }, subject);
  get("schema/list", {}, page.signal).then(
    (subjects) => menu.append(...subjects.map(option)),
    (error) => hint.replaceChildren(h("span", error.message)),
  );
  return field("Schema", menu, hint);
}

export function produceRecord(page, topic, done) {
  const tombstone = h("input", { name: "tombstone", type: "checkbox" });
  openWriteDialog(page, {
    title: "Produce a record",
    confirm: "Produce record",
    route: "produce",
    fields: [
      field("Key", h("input", { name: "key", placeholder: "No key", autocomplete: "off" })),
      field("Value", h("textarea", { name: "value", rows: 6, spellcheck: "false" })),
      page.registry && schemaField(page, topic),
      h("label.row", tombstone, "Send a null value (tombstone)"),
      pairsField("Headers", "header", "source=console"),
      field("Partition", numberInput("partition", 0, "Automatic")),
    ],
    body: (values) => ({
      topic,
      key: values.key || undefined,
      value: values.tombstone ? null : values.value,
      schema: values.schema || undefined,
      header: lines(values.header),
      partition: optionalNumber(values.partition),
    }),
    input: ({ value }) => ["printf", "%s", value ?? ""],
    command: ({ key, value, header, partition, schema }) =>
      commandWords("produce", [topic], {
        "whole-files": true,
        null: value === null || undefined,
        "message-key": key,
        schema,
        "schema-registry": schema && page.registry,
        header,
        partition,
      }),
    preview: (result, { key, value, schema }) =>
      facts([
        ["Topic", `${result.topic} (${plural(result.records, "record")})`],
        page.registry && ["Schema", schema ?? "None"],
        ["Key", key],
        ["Value", value === null ? "null (tombstone)" : shorten(value, 300)],
      ]),
    done,
  });
}
