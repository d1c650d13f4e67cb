import CMillrace
import MillraceRecords
import Testing

struct CRC32CTests {
    @Test func theCheckValueIsThatOfTheStandard() {
        let checked = Array("123456789".utf8).withUnsafeBytes { crc32c($0) }
        #expect(checked == 0xE306_9283)
    }

    /// The vector path takes chunks of 8,192 bytes.
    @Test(arguments: [8_191, 8_192, 8_193, 16_384, 40_000])
    func continuedChecksumMatchesThePortablePathAtAnyAlignment(length: Int) {
        let bytes = (0..<length + 32).map { UInt8(truncatingIfNeeded: $0 &* $0 >> 5) }
        bytes.withUnsafeBytes { bytes in
            for start in 0..<32 {
                let (base, seed) = (bytes.baseAddress?.advanced(by: start), UInt32(start) * 99_991)
                #expect(
                    millrace_crc32c(seed, base, length)
                        == millrace_crc32c_portable(seed, base, length))
            }
        }
    }

    @Test func theThreeWaysAgreeWithTheTableAtEveryLength() {
        let bytes = (0..<60_000).map { UInt8(truncatingIfNeeded: $0 &* 31 ^ ($0 >> 3)) }
        bytes.withUnsafeBytes { bytes in
            for length in stride(from: 0, through: bytes.count, by: 61) {
                #expect(
                    millrace_crc32c(0, bytes.baseAddress, length)
                        == millrace_crc32c_portable(0, bytes.baseAddress, length))
            }
        }
    }
}
