import Deployment
import Testing

struct FreePortsTests {
    /// Among 1,000 independent choices from the range, about 29 would be repeated.
    @Test func separateCallsReturnDifferentPorts() throws {
        let ports = try (0..<200).flatMap { _ in try FreePorts.take(5) }
        #expect(Set(ports).count == 1_000)
    }
}
