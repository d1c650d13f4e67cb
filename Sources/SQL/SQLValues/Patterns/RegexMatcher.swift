internal import CMillracePCRE
package import MillraceRegex

/// Searches with the results of RE2, in linear time. One thread may use it at a time.
///
/// RE2 is slow to start a search and to find groups. A short text therefore goes to PCRE2's machine
/// code first, if the two agree on the pattern. After too many steps, RE2 takes over.
package final class RegexMatcher {
    private struct Compiled {
        let code: OpaquePointer
        let match: OpaquePointer
        let context: OpaquePointer
        /// The bounds of the groups, which are a part of `match`.
        let offsets: UnsafeMutablePointer<Int>
    }

    private static var textBytesMax: Int { 2048 }
    private static var stepsMax: UInt32 { 10_000 }
    /// The searches that go to RE2 before the machine code is made, and after it has given up.
    private static var pause: Int { 16 }

    package let groupCount: Int
    private let linear: LinearRegex
    /// It is nil once it has been compiled.
    private var pattern: [UInt8]?
    private var compiled: Compiled?
    private var searchesUntilTry = pause

    package init(_ pattern: Bytes) throws(LinearRegex.Invalid) {
        linear = try LinearRegex(pattern, memoryMax: 8 << 20)
        groupCount = linear.groupCount
        self.pattern = Array(pattern)
    }

    deinit {
        guard let compiled else { return }
        pcre2_match_context_free_8(compiled.context)
        pcre2_match_data_free_8(compiled.match)
        pcre2_code_free_8(compiled.code)
    }

    /// As `LinearRegex.find`.
    /// - Parameter isUTF8: Whether the text is known to be valid.
    package func find(
        in text: Bytes, isUTF8: Bool = false, from start: Int, spans: UnsafeMutablePointer<Int>?,
        count: Int
    ) -> Bool {
        guard searchesUntilTry == 0, let compiled, let base = text.baseAddress,
            text.count <= Self.textBytesMax, start == text.count || text[start] & 0xC0 != 0x80,
            isUTF8 || text.isWellFormedUTF8
        else { return findLinearly(in: text, from: start, spans: spans, count: count) }

        let found = pcre2_jit_match_8(
            compiled.code, base, text.count, start, 0, compiled.match, compiled.context)
        if found == PCRE2_ERROR_NOMATCH { return false }
        guard found > 0 else {
            searchesUntilTry = Self.pause + 1
            return findLinearly(in: text, from: start, spans: spans, count: count)
        }
        guard let spans, count > 0 else { return true }

        // Most callers want only the whole match, and a vectorized loop is slow to start.
        spans[0] = compiled.offsets[0]
        spans[1] = compiled.offsets[1]
        if count == 1 { return true }
        for index in 2..<2 &* count {
            spans[index] = index < 2 &* Int(found) ? compiled.offsets[index] : -1
        }
        return true
    }

    @inline(never)
    private func findLinearly(
        in text: Bytes, from start: Int, spans: UnsafeMutablePointer<Int>?, count: Int
    ) -> Bool {
        if searchesUntilTry > 0 {
            searchesUntilTry -= 1
            if searchesUntilTry == 0, pattern != nil { compile() }
        }
        return linear.find(in: text, from: start, spans: spans, count: count)
    }

    /// It has no effect if the process may not generate code.
    @inline(never)
    private func compile() {
        var error: Int32 = 0
        var offset = 0
        guard let text = pattern.take().flatMap(CommonRegexSyntax.translated),
            let code = pcre2_compile_8(
                text, text.count, PCRE2_UTF | PCRE2_DOLLAR_ENDONLY, &error, &offset, nil)
        else { return }

        guard pcre2_jit_compile_8(code, PCRE2_JIT_COMPLETE) == 0,
            let match = pcre2_match_data_create_from_pattern_8(code, nil),
            let offsets = pcre2_get_ovector_pointer_8(match),
            let context = pcre2_match_context_create_8(nil)
        else { return pcre2_code_free_8(code) }

        pcre2_set_match_limit_8(context, Self.stepsMax)
        compiled = Compiled(code: code, match: match, context: context, offsets: offsets)
    }
}
