extension Unicode.Scalar {
    /// Whether this character can move the cursor, start an escape sequence or reorder text.
    package var isUnsafeForDisplay: Bool {
        switch value {
        case 0..<0x20, 0x7F...0x9F: true
        case 0x061C, 0x200E, 0x200F, 0x2028...0x202E, 0x2066...0x2069: true
        default: false
        }
    }

    /// Whether East Asian typography gives this character two columns.
    fileprivate var isWide: Bool {
        switch value {
        case 0x1100...0x115F, 0x2E80...0x303E, 0x3041...0x4DBF, 0x4E00...0xA4CF, 0xA960...0xA97F,
            0xAC00...0xD7A3, 0xF900...0xFAFF, 0xFE10...0xFE19, 0xFE30...0xFE6F, 0xFF01...0xFF60,
            0xFFE0...0xFFE6, 0x2_0000...0x3_FFFD:
            true
        default: properties.isEmojiPresentation
        }
    }
}

extension String {
    /// The text with control and bidirectional formatting characters written as escapes, such as
    /// `\n` or `\u001b`. Use it for all text that is shown to people and was chosen by others.
    /// - Parameter keepingLayout: leaves line feeds and tabs as they are.
    package func escapedForDisplay(keepingLayout: Bool = false) -> String {
        guard unicodeScalars.contains(where: \.isUnsafeForDisplay) else { return self }
        var result = ""
        for scalar in unicodeScalars {
            switch scalar {
            case "\n": result += keepingLayout ? "\n" : #"\n"#
            case "\t": result += keepingLayout ? "\t" : #"\t"#
            case "\r": result += #"\r"#
            case _ where scalar.isUnsafeForDisplay:
                result += #"\u"# + scalar.value.padded(4, radix: 16)
            default: result.unicodeScalars.append(scalar)
            }
        }
        return result
    }

    /// A JSON string that is safe to display.
    package var jsonLiteral: String {
        var text = ""
        for scalar in unicodeScalars {
            if scalar == "\"" || scalar == "\\" { text += "\\" }
            text.unicodeScalars.append(scalar)
        }
        return "\"\(text.escapedForDisplay())\""
    }

    /// The number of terminal columns that the text occupies.
    package var displayWidth: Int {
        if utf8.allSatisfy({ $0 < 0x80 }) { return utf8.count }
        return reduce(0) { width, character in
            let scalars = character.unicodeScalars
            if scalars.contains(where: { $0.isWide || $0.value == 0xFE0F }) { return width + 2 }
            switch scalars.first?.properties.generalCategory {
            case .nonspacingMark, .enclosingMark, .format: return width
            default: return width + 1
            }
        }
    }
}
