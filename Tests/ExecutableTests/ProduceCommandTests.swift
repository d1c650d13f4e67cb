import Foundation
import TestSupport
import Testing

/// `millrace produce` with input as editors and shells write it, and with partial failures.
@Suite(.localNode(tls: false))
struct ProduceCommandTests {
    /// A new topic with one partition, and a directory for its input files.
    private struct Fixture {
        let topic = "t-\(UUID().uuidString.prefix(8))"
        let node: LocalNode
        var directory: URL { node.folder.appending(path: topic) }

        init(config: String? = nil) async throws {
            node = try #require(LocalNode.current)
            try FileManager.default.createDirectory(
                at: directory, withIntermediateDirectories: true)
            let setting = config.map { "--config \($0)" } ?? ""
            let created = try await shell("millrace topic create $t -p 1 \(setting)")
            try #require(created.status == 0, "\(created.errors)")
        }

        /// Runs bash in the directory. `$t` is the topic.
        func shell(_ script: String) async throws -> ProgramResult {
            try await Program.run(
                URL(fileURLWithPath: "/bin/bash"),
                ["-c", "millrace() { \"$m\" -b $b \"$@\"; }; cd \"$d\"; \(script)"],
                environment: [
                    "m": Program.millrace.path, "b": node.plaintext, "t": topic,
                    "d": directory.path,
                ])
        }

        /// The stored values, each followed by `|`.
        func stored(format: String = "%v|") async throws -> String {
            try await shell("millrace consume $t -e -f '\(format)'").output
        }
    }

    @Test(arguments: [
        (#"printf 'a\r\n\r\né😀\r\n'"#, ""),
        (#"printf '\xef\xbb\xbfa\n\n\xef\xbb\xbfé😀'"#, ""),
        (#"printf '\xff\xfe'; printf 'a\r\n\r\né😀\r\n' | iconv -f UTF-8 -t UTF-16LE"#, "UTF-16"),
        (#"printf '\xfe\xff'; printf 'a\n\né😀' | iconv -f UTF-8 -t UTF-16BE"#, "UTF-16"),
        (#"printf 'a\n\né😀' | iconv -f UTF-8 -t UTF-32"#, "UTF-32"),
        (#"printf 'a\n\né😀' | iconv -f UTF-8 -t GB18030"#, "GB18030"),
    ])
    func lineEndingsAndEncodingsGiveTheSameRecords(input: String, encoding: String) async throws {
        let fixture = try await Fixture()
        let flag = encoding.isEmpty ? "" : "--encoding \(encoding)"
        let sent = try await fixture.shell("{ \(input); } >in; millrace produce $t in \(flag)")
        #expect(sent.status == 0 && sent.errors == "sent 3 records to \(fixture.topic)\n")
        #expect(try await fixture.stored(format: "%S %v|") == "1 a|0 |6 é😀|")
    }

    /// Reads are 256 KiB, so the first read ends inside the sequence after the padding.
    @Test(arguments: [
        (#"printf '%0262143d\r\nb'"#, "", "262143|1|"),
        (#"printf '%0262143d<<>b'"#, "-D '<>'", "262144|1|"),
        (#"printf '%0262143d<>b'"#, #"-D '\x3c>'"#, "262143|1|"),
        (#"printf '%0131070d😀\nb' | iconv -f UTF-8 -t UTF-16"#, "--encoding UTF-16", "131074|1|"),
    ])
    func sequencesMaySpanReads(input: String, flags: String, sizes: String) async throws {
        let fixture = try await Fixture()
        let sent = try await fixture.shell("\(input) >in; millrace produce $t in \(flags)")
        #expect(sent.status == 0, "\(sent.errors)")
        #expect(try await fixture.stored(format: "%S|") == sizes)
    }

    @Test(arguments: [
        (#"printf 'a\nb\n' | iconv -t UTF-32"#, "line 1: the input looks like UTF-32", ""),
        (#"printf 'a\nb\n' | iconv -t UTF-16LE"#, "line 1: the input looks like UTF-16", ""),
        (#"printf 'a\nb\n' | gzip"#, "line 1: the input is compressed with gzip", ""),
        (#"printf 'a\nb\n' | iconv -t UTF-16BE"#, "line 1: the input looks like UTF-16", ""),
        (#"printf '\xff\xfea\0\n\0\0\xd8b\0'"#, "line 2: the text is not valid UTF-16", "a|"),
        (#"printf '\xff\xfea\0\n\0b'"#, "line 2: the text is not valid UTF-16", "a|"),
    ])
    func undecodableTextIsRejected(input: String, cause: String, stored: String) async throws {
        let fixture = try await Fixture()
        let flag = stored.isEmpty ? "" : "--encoding UTF-16"
        let sent = try await fixture.shell("\(input) | millrace produce $t \(flag)")
        #expect(sent.status == 1)
        #expect(sent.errors.hasPrefix("millrace: standard input, \(cause)"), "\(sent.errors)")
        #expect(sent.errors.contains(stored.isEmpty ? "stored 0 records" : "stored 1 record "))
        #expect(try await fixture.stored() == stored)
    }

    @Test(arguments: [
        (#"a\r\nb\r\n"#, #"-D '\r\n'"#, "=a|=b|"),
        (#"k\x01a\0l\x01b"#, #"-D '\0' -K '\001'"#, "k=a|l=b|"),
        (#"k\0a\n"#, #"-K '\0'"#, "k=a|"),
        (#"k\\a\tl\\b"#, #"-D '\x09' -K '\\'"#, "k=a|l=b|"),
    ])
    func delimitersAcceptEscapes(input: String, flags: String, stored: String) async throws {
        let fixture = try await Fixture()
        let sent = try await fixture.shell("printf '\(input)' | millrace produce $t \(flags)")
        #expect(sent.status == 0, "\(sent.errors)")
        #expect(try await fixture.stored(format: "%k=%v|") == stored)
    }

    @Test func invalidEscapesAreUsageErrors() async throws {
        let fixture = try await Fixture()
        for flags in [#"-D '\q'"#, #"-K '\x4'"#, #"-K '\x+4'"#, #"-D '\777'"#, #"-D 'a\'"#] {
            let sent = try await fixture.shell("echo a | millrace produce $t \(flags)")
            #expect(sent.status == 64 && sent.errors.contains("delimiter: "), "\(flags)")
        }
        #expect(try await fixture.stored().isEmpty)
    }

    @Test func explicitFramingKeepsBytesUnchanged() async throws {
        let fixture = try await Fixture()
        let compared = try await fixture.shell(
            #"""
            set -e
            printf '\xff\xfea\0\r\n\xef\xbb\xbfb\r\n' >in
            millrace produce $t in --whole-files
            millrace produce $t in -D '\n'
            millrace consume $t -e -c 1 -f '%v' | cmp - in
            millrace consume $t -e --offset 1 | cmp - in
            """#)
        #expect(compared.status == 0, "\(compared)")
    }

    @Test func carriageReturnsAloneCauseAWarning() async throws {
        let fixture = try await Fixture()
        let sent = try await fixture.shell(#"printf 'a\rb\r' | millrace produce $t"#)
        #expect(sent.status == 0 && sent.errors.contains(#"use -D '\r'"#), "\(sent.errors)")
        #expect(try await fixture.stored() == "a\rb\r|")
    }

    @Test func dashIsStandardInput() async throws {
        let fixture = try await Fixture()
        let sent = try await fixture.shell(
            "printf a >one; echo b | millrace produce $t one - <(echo c)")
        #expect(sent.status == 0, "\(sent.errors)")
        #expect(try await fixture.stored() == "a|b|c|")
        #expect(try await fixture.shell("millrace produce $t - -").status == 64)
    }

    @Test(arguments: [("absent", "No such file or directory"), (".", "Is a directory")])
    func anUnreadableFileStopsTheRunBeforeSending(path: String, cause: String) async throws {
        let fixture = try await Fixture()
        let sent = try await fixture.shell(
            "seq -f %099g 20200 >lines; millrace produce $t lines \(path)")
        #expect(sent.status == 1)
        #expect(sent.errors == "millrace: cannot read \(path): \(cause); no records were sent\n")
        #expect(try await fixture.stored().isEmpty)
    }

    @Test func moreFilesThanDescriptorsAreSent() async throws {
        let fixture = try await Fixture()
        let sent = try await fixture.shell(
            "for i in {100..299}; do echo $i >$i; done; ulimit -n 100; millrace produce $t *")
        #expect(sent.status == 0, "\(sent.errors)")
        #expect(try await fixture.stored() == (100...299).map { "\($0)|" }.joined())
    }

    @Test func recordsThatFitASmallTopicArriveInOrder() async throws {
        let fixture = try await Fixture(config: "max.message.bytes=100000")
        let compared = try await fixture.shell(
            """
            set -e
            seq -f %099g 20200 >lines
            millrace produce $t lines
            millrace consume $t -e | cmp - lines
            """)
        #expect(compared.status == 0, "\(compared)")
    }

    @Test(arguments: [(1_048_588, 2_000_000), (1000, 2000)])
    func anOversizedRecordIsReportedWithItsLine(limit: Int, size: Int) async throws {
        let fixture = try await Fixture(config: "max.message.bytes=\(limit)")
        let sent = try await fixture.shell(
            """
            seq 5 >one; { seq 6 10; printf '%0\(size)d\\n'; seq 11 20; } >two
            millrace produce $t one two
            """)
        let lines = sent.errors.split(separator: "\n")
        #expect(sent.status == 1 && lines.count == 2, "\(sent.errors)")
        #expect(lines.first?.hasPrefix("millrace: two, line 6: MESSAGE_TOO_LARGE") == true)
        #expect(
            lines.last == "millrace: stored 20 records in topic \(fixture.topic); 1 record failed")
        #expect(try await fixture.stored() == (1...20).map { "\($0)|" }.joined())
    }

    @Test func anOversizedRecordIsReportedWithoutAcknowledgements() async throws {
        let fixture = try await Fixture(config: "max.message.bytes=1000")
        let sent = try await fixture.shell(
            "{ seq 5; printf '%02000d\\n'; seq 6 10; } | millrace produce $t --acks 0")
        #expect(sent.status == 1 && sent.errors.contains("line 6: the record is too large"))
        let read = try await fixture.shell("millrace consume $t --offset earliest -c 10")
        #expect(read.output == (1...10).map { "\($0)\n" }.joined())
    }

    @Test func aMissingKeyDelimiterCausesAWarning() async throws {
        let fixture = try await Fixture()
        let sent = try await fixture.shell(#"printf 'k:1\nx\ny\n' | millrace produce $t -K :"#)
        #expect(sent.status == 0)
        #expect(
            sent.errors == """
                millrace: warning: standard input, line 2: no key delimiter; the record is sent \
                without a key
                millrace: warning: 2 records in total had no key delimiter
                sent 3 records to \(fixture.topic)

                """)
        #expect(try await fixture.stored(format: "%K %v|") == "1 1|-1 x|-1 y|")
    }

    @Test func blankLinesAreSkippedOnACompactedTopic() async throws {
        let fixture = try await Fixture(config: "cleanup.policy=compact")
        let sent = try await fixture.shell(
            "{ seq -f %g:v 100; echo; } >in; millrace produce $t in -K :")
        #expect(sent.status == 0, "\(sent.errors)")
        #expect(sent.errors.contains("warning: in, line 101: skipped a blank line"))
        #expect(try await fixture.stored(format: "%k|") == (1...100).map { "\($0)|" }.joined())
    }

    @Test func keylessLinesFailAloneOnACompactedTopic() async throws {
        let fixture = try await Fixture(config: "cleanup.policy=compact")
        let sent = try await fixture.shell(
            "{ echo a:1; seq -f hunter%g 30; echo b:2; } >in; millrace produce $t in -K :")
        let lines = sent.errors.split(separator: "\n")
        #expect(sent.status == 1 && lines.count == 11, "ten failures and the summary")
        #expect(lines.first?.hasPrefix("millrace: in, line 2: compacted topic") == true)
        #expect(
            lines.last == "millrace: stored 2 records in topic \(fixture.topic); 30 records failed")
        #expect(!sent.errors.contains("hunter"), "errors never quote a record")
        #expect(try await fixture.stored() == "1|2|")
    }

    @Test func aBrokerFailureStopsTheRunWithTheNumberStored() async throws {
        let node = try await LocalNode.start(tls: false)
        let outcome = try? await LocalNode.$current.withValue(node) {
            try await Fixture().shell(
                """
                {
                    seq 3
                    for i in {1..100}; do
                        [ "$(millrace consume $t -e | wc -l)" = 3 ] && break
                    done
                    "$m" local kill --dir .. >/dev/null
                    echo 4
                    while sleep 0.2; do echo 5 || break; done 2>/dev/null
                } | millrace produce $t --timeout 3s
                """)
        }
        await node.remove()
        let result = try #require(outcome)
        #expect(result.status == 3, "\(result.errors)")
        #expect(result.errors.hasPrefix("millrace: standard input, line 4"), "\(result.errors)")
        #expect(result.errors.contains("stored 3 records in topic"))
        #expect(result.errors.hasSuffix("; the rest of the input was not sent\n"))
    }
}
