/// The shell scripts in `Assets`.
enum HostScripts {
    static let check = text("common.sh") + text("check.sh")
    static let reach = text("common.sh") + text("reach.sh")
    static let change = text("common.sh") + text("change.sh")

    /// - Parameter port: The port of the node's inter-broker listener.
    static func services(port: UInt16) -> String {
        text("services.sh").replacing("@PORT@", with: "\(port)")
    }

    private static func text(_ name: String) -> String {
        embeddedAssets.first { $0.path == name }?.text.description ?? ""
    }
}
