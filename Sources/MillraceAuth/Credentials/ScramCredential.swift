/// What a server stores to verify a SCRAM login (RFC 5802).
package struct ScramCredential: Equatable, Sendable {
    package static let iterationRange: ClosedRange<Int32> = 4096...16384

    package var salt: [UInt8]
    package var storedKey: [UInt8]
    package var serverKey: [UInt8]
    package var iterations: Int32

    package init(salt: [UInt8], storedKey: [UInt8], serverKey: [UInt8], iterations: Int32) {
        (self.salt, self.storedKey) = (salt, storedKey)
        (self.serverKey, self.iterations) = (serverKey, iterations)
    }
}
