internal import CMillraceRegex
internal import Glibc
internal import MillraceBase

/// A regular expression in RE2's syntax. Matching takes time linear in the text.
package final class LinearRegex: Sendable {
    /// A pattern is malformed or too large.
    package struct Invalid: Error {
        /// RE2's description, which may end with a colon and a part of the pattern.
        package let message: String
    }

    /// The limits for a pattern that a peer may have sent.
    private static let sizeMax = 20_000
    private static let groupsMax = 1_000

    package let groupCount: Int
    // Several threads can use one RE2 object.
    nonisolated(unsafe) private let program: OpaquePointer

    /// - Parameter memoryMax: For the program and its automata.
    package init(_ pattern: UnsafeBufferPointer<UInt8>, memoryMax: Int) throws(Invalid) {
        let program = millrace_regex_compile(pattern.baseAddress, pattern.count, memoryMax)
        if let problem = millrace_regex_error(program) {
            defer { millrace_regex_free(program) }
            throw Invalid(message: String(cString: problem))
        }
        self.program = program
        groupCount = Int(millrace_regex_groups(program))
    }

    deinit { millrace_regex_free(program) }

    /// Compiles a pattern within limits that are safe for a broker.
    package static func limited(_ pattern: String, memoryMax: Int = 1 << 20) throws(Invalid)
        -> LinearRegex
    {
        let regex: LinearRegex
        do {
            regex = try Array(pattern.utf8).withUnsafeBufferPointer { text throws(Invalid) in
                try LinearRegex(text, memoryMax: memoryMax)
            }
        } catch {
            // Before 2023, RE2 lacks Java's spelling of a named group.
            guard error.message.hasSuffix(": (?<"), !pattern.contains("(?<="),
                !pattern.contains("(?<!")
            else { throw error }
            return try limited(pattern.replacing("(?<", with: "(?P<"), memoryMax: memoryMax)
        }

        guard regex.size <= sizeMax, regex.groupCount <= groupsMax else {
            throw Invalid(message: "pattern too large")
        }
        return regex
    }

    /// The most steps for one byte of a text.
    package var size: Int { Int(millrace_regex_size(program)) }

    package func group(named name: String) -> Int? {
        let number = Int(millrace_regex_group_named(program, name))
        return number > 0 ? number : nil
    }

    /// Whether it matches the whole text.
    package func matches(_ text: String) -> Bool { find(text, isWhole: true) }

    /// Whether it matches a part of the text.
    package func isFound(in text: String) -> Bool { find(text, isWhole: false) }

    private func find(_ text: String, isWhole: Bool) -> Bool {
        var text = text
        return text.withUTF8 {
            millrace_regex_find(program, $0.baseAddress, $0.count, 0, isWhole, nil, 0)
        }
    }

    /// Finds the first match at or after `start`.
    /// - Parameter spans: Gets a start and an end for the match, and then for each of the first
    ///   `count - 1` groups. Both are -1 for a group that took no part.
    package func find(
        in text: UnsafeBufferPointer<UInt8>, from start: Int, spans: UnsafeMutablePointer<Int>?,
        count: Int
    ) -> Bool {
        millrace_regex_find(
            program, text.baseAddress, text.count, start, false, spans, Int32(count))
    }

    /// The texts that it matches as a whole. With many texts, this takes one table lookup per byte.
    /// - Returns: nil if that takes more CPU time than `limit`, because the tables grow too large.
    package func filter(_ texts: some Sequence<String>, limit: Duration) -> [String]? {
        let size = size
        var matching: [String] = []
        var deadline: Duration?
        var stepsMax = 0
        for text in texts {
            if matches(text) { matching.append(text) }

            // Reading the clock is a system call, which a cheap filter never needs.
            stepsMax += size * text.utf8.count
            guard stepsMax > 1 << 20 else { continue }
            stepsMax = 0

            let now = SystemClock.threadCPU()
            if let deadline, now > deadline { return nil }
            deadline = deadline ?? now + limit
        }
        return matching
    }
}
