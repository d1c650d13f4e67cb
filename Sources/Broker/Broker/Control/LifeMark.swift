internal import MillraceBase

/// What a node leaves on disk about itself, to know at its next start what it may have lost: the
/// file `millrace-life`, lines of `name=value`.
///
/// A killed process loses nothing that it wrote; a kernel that died may have lost what was not
/// synced. The kernel's boot id tells the two apart.
package struct LifeMark: Hashable, Sendable {
    package static let fileName = "millrace-life"

    /// The kernel's boot id while the node runs; empty after a clean stop, when all is synced.
    package var bootID: String
    /// The last registration that was accepted; −1 before the first.
    package var brokerEpoch: Int64
    /// Un-synced pages may be lost, and the controller has not been told yet.
    package var hasLost: Bool

    package init(bootID: String = "", brokerEpoch: Int64 = -1, hasLost: Bool = false) {
        (self.bootID, self.brokerEpoch, self.hasLost) = (bootID, brokerEpoch, hasLost)
    }

    package var text: String {
        "boot.id=\(bootID)\nbroker.epoch=\(brokerEpoch)\nhas.lost=\(hasLost)\n"
    }

    /// Reads the file. One that cannot be read proves nothing: un-synced pages count as lost.
    package init(_ text: String) {
        var values: [Substring: Substring] = [:]
        for line in text.split(separator: "\n") {
            guard let mark = line.firstIndex(of: "=") else { continue }
            values[line[..<mark]] = line[line.index(after: mark)...]
        }
        guard let boot = values["boot.id"],
            let epoch = values["broker.epoch"].flatMap({ Int64($0) }),
            let hasLost = values["has.lost"].flatMap({ Bool(String($0)) })
        else {
            self.init(hasLost: true)
            return
        }
        self.init(bootID: String(boot), brokerEpoch: epoch, hasLost: hasLost)
    }
}
