/// Writes Prometheus text for series that come and go, which `MetricsRegistry` would keep forever.
package struct MetricsText {
    package private(set) var text = ""

    package init() {}

    /// Formats labels as they appear between the braces. Values may be any text.
    package static func labels(_ labels: MetricsRegistry.Labels) -> String {
        var text = ""
        for (name, value) in labels {
            text += text.isEmpty ? "\(name)=\"" : ",\(name)=\""
            for character in value.unicodeScalars {
                switch character {
                case "\\": text += #"\\"#
                case "\"": text += #"\""#
                case "\n": text += #"\n"#
                default: text.unicodeScalars.append(character)
                }
            }
            text += "\""
        }
        return text
    }

    /// Adds one metric, or nothing if it has no series. A name that ends in `_total` is a counter;
    /// any other name is a gauge.
    /// - Parameter series: the labels come from `labels(_:)`.
    package mutating func add(
        _ name: String, help: String, _ series: [(labels: String, value: Int64)]
    ) {
        guard !series.isEmpty else { return }
        let type = name.hasSuffix("_total") ? "counter" : "gauge"
        text += "# HELP \(name) \(help)\n# TYPE \(name) \(type)\n"
        for (labels, value) in series {
            text += labels.isEmpty ? "\(name) \(value)\n" : "\(name){\(labels)} \(value)\n"
        }
    }
}
