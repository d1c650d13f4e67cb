internal import MillraceStreams
internal import SQLValues

// String functions. Positions and lengths count code points.
extension FunctionFactory {
    func string() -> RowFunction? {
        let count = operands.count
        switch name {
        case "CHAR_LENGTH": return { $0.set(integer: Int64($0.text(0).codePointCount)) }
        case "UPPER", "LOWER": return caseMapping()
        case "LEFT": return { $0.set(text: $0.text(0)[..<$0.text(0).skipping($0.count(1))]) }
        case "RIGHT":
            return {
                let text = $0.text(0)
                $0.set(text: text[text.skipping(text.codePointCount - $0.count(1))...])
            }
        case "SUBSTRING":
            return {
                let (text, position, length) = (
                    $0.text(0), $0.count(1), count > 2 ? $0.count(2) : .max
                )
                guard length >= 0 else { return }
                let skipped = position < 0 ? text.codePointCount + position : max(position - 1, 0)
                guard skipped >= 0 else { return $0.set(text: .empty) }
                let start = text.skipping(skipped)
                $0.set(text: text[start..<text.skipping(length, from: start)])
            }
        case "POSITION":
            return {
                let (part, text) = ($0.text(0), $0.text(1))
                let found = text.find(part, from: count > 2 ? text.skipping($0.count(2) - 1) : 0)
                let position = found.map { Bytes(rebasing: text[..<$0]).codePointCount + 1 }
                $0.set(integer: Int64(position ?? 0))
            }
        case "CONCAT", "CONCAT_WS": return concatenation()
        case "TRIM": return trimming()
        case "LPAD", "RPAD": return padding()
        default: return splitting()
        }
    }

    private func caseMapping() -> RowFunction {
        let isUpper = name == "UPPER"
        let first = UInt8(ascii: isUpper ? "a" : "A")
        return { [frame] call in
            let text = call.text(0)
            guard text.allSatisfy({ $0 < 128 }) else {
                let original = String(decoding: text, as: UTF8.self)
                var mapped = isUpper ? original.uppercased() : original.lowercased()
                return try mapped.withUTF8 { try call.set(copying: $0, frame) }
            }
            let target = try frame.allocate(text.count)
            for index in text.indices {
                target[index] = text[index] ^ (text[index] &- first < 26 ? 32 : 0)
            }
            call.set(text: Bytes(start: target, count: text.count))
        }
    }

    private func concatenation() -> RowFunction {
        let hasSeparator = name == "CONCAT_WS"
        let parts = (hasSeparator ? 1 : 0)..<operands.count
        return { [frame] call in
            guard !call.isNull(0) else { return }
            var (output, isFirst) = (frame.scratch.reset(), true)
            for index in parts where !call.isNull(index) {
                if hasSeparator, !isFirst { output.append(raw: call.text(0)) }
                output.append(raw: call.text(index))
                try frame.checkSize(output.count)
                isFirst = false
            }
            try call.set(copying: output.bytes, frame)
        }
    }

    private func trimming() -> RowFunction {
        let side = operands[0].literalValue?.stringValue
        let (trimsStart, trimsEnd) = (side != "TRAILING", side != "LEADING")
        return { call in
            let (characters, text) = (call.text(1), call.text(2))
            var (start, end) = (0, text.count)
            while trimsStart, start < end {
                let next = text.skipping(1, from: start)
                guard characters.find(Bytes(rebasing: text[start..<next])) != nil else { break }
                start = next
            }
            while trimsEnd, start < end {
                var last = end - 1
                while last > start, text[last] & 0xC0 == 0x80 { last -= 1 }
                guard characters.find(Bytes(rebasing: text[last..<end])) != nil else { break }
                end = last
            }
            call.set(text: text[start..<end])
        }
    }

    private func padding() -> RowFunction {
        let padsStart = name == "LPAD"
        return { [frame] call in
            let (text, length, pad) = (call.text(0), call.count(1), call.text(2))
            let (missing, padLength) = (length - text.codePointCount, pad.codePointCount)
            guard length >= 0, padLength > 0 else { return }
            guard missing > 0 else { return call.set(text: text[..<text.skipping(length)]) }
            try frame.checkSize(missing)
            try frame.checkSize(missing / padLength * pad.count)
            let output = frame.scratch.reset()
            if !padsStart { output.append(raw: text) }
            for _ in 0..<missing / padLength { output.append(raw: pad) }
            output.append(raw: Bytes(rebasing: pad[..<pad.skipping(missing % padLength)]))
            if padsStart { output.append(raw: text) }
            try call.set(copying: output.bytes, frame)
        }
    }

    private func splitting() -> RowFunction? {
        switch name {
        case "SPLIT_INDEX":
            return { call in
                guard !call.text(0).isEmpty, call.integer(2) >= 0 else { return }
                var parts = TextParts(call.text(0), separator: call.text(1))
                for _ in 0..<call.integer(2) { guard parts.next() != nil else { return } }
                if let part = parts.next() { call.set(text: part) }
            }
        case "SPLIT":
            return { [frame] call in
                var parts = TextParts(call.text(0), separator: call.text(1))
                let output = frame.scratch.reset()
                while !call.text(0).isEmpty, let part = parts.next() { output.append(bytes: part) }
                try call.set(copying: output.bytes, frame)
            }
        case "REPLACE":
            return { [frame] call in
                let (text, old, new) = (call.text(0), call.text(1), call.text(2))
                guard text.find(old) != nil else { return call.set(text: text) }
                var (parts, isFirst) = (TextParts(text, separator: old), !old.isEmpty)
                let output = frame.scratch.reset()
                while !text.isEmpty, let part = parts.next() {
                    if !isFirst { output.append(raw: new) }
                    output.append(raw: part)
                    try frame.checkSize(output.count)
                    isFirst = false
                }
                if old.isEmpty { output.append(raw: new) }
                try call.set(copying: output.bytes, frame)
            }
        default: return nil
        }
    }
}
