import MillraceAuth
import Testing

struct RevocationTests {
    private func covers(
        _ revocation: Revocation, hosts: [String] = [], issuedAt: Int64 = 100, isNode: Bool = false
    ) -> Bool {
        let certificate = PeerCertificate(
            subject: "CN=d", issuedAt: issuedAt, hosts: hosts, isForServer: isNode)
        let caller = Caller(Principal(user: "d"), host: "::1", isNode: isNode)
        return revocation.covers(certificate, of: caller) { ["a.example", "d.example"] }
    }

    @Test func deletedUserKeepsOnlyLaterCertificates() {
        let revocation = Revocation(.user, "d", at: 100)
        #expect(Revocation(revocation.acl) == revocation)
        #expect(revocation.acl.mistake == nil)
        #expect(covers(revocation))
        #expect(!covers(revocation, issuedAt: 101))
        #expect(!covers(revocation, isNode: true))
    }

    @Test func retiredNodeLosesOnlyAnUnsharedCertificate() {
        let revocation = Revocation(.node, "d.example", at: 100)
        #expect(covers(revocation, hosts: ["D.example.", "10.0.0.4"], isNode: true))
        #expect(!covers(revocation, hosts: ["d.example", "a.example"], isNode: true))
        #expect(!covers(revocation, hosts: ["a.example"], isNode: true))
        #expect(!covers(revocation, hosts: ["d.example"], issuedAt: 101, isNode: true))
        #expect(!covers(Revocation(.node, "d", at: 100)))
    }
}
