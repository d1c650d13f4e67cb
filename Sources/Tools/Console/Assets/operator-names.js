// Names for people. A job reports the names in its plan, which its state and metrics depend on.

const NAMES = new Map(
  Object.entries({
    aggregate: "Group and aggregate",
    blackhole: "Discard",
    combine: "Pre-aggregate",
    match: "Match pattern",
    normalize: "Apply upserts",
    order: "Order by time",
    over: "OVER window",
    project: "Compute columns",
    rank: "Top-N",
    rows: "Decode rows",
    send: "Shuffle by key",
    session: "Session window",
    upsert: "Keep latest row",
    watermark: "Assign watermark",
    windows: "Assign windows",
  }),
);

export function operatorName({ name, role, topic }) {
  if (name === "dashboard") return "Update dashboard";
  if (role === "source" && topic) return "Read";
  if (name === "to") return "Write";
  const words = name.replace(/(?<=[a-z])[A-Z](?=[a-z])/g, (letter) => ` ${letter.toLowerCase()}`);
  return NAMES.get(name) ?? words.replace(/^./, (letter) => letter.toUpperCase());
}
