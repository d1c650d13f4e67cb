package import SQLValues
internal import Synchronization

/// A `JavaRegex` for names, which several threads can use.
package final class JavaPattern: Sendable {
    private let regex: Mutex<JavaRegex>

    package init(_ text: String) throws(ScriptError) { regex = Mutex(try JavaRegex(text: text)) }

    package func occurs(in name: String) throws -> Bool {
        try regex.withLock { regex in
            try Array(name.utf8).withUnsafeBufferPointer { try regex.matches($0) }
        }
    }
}
