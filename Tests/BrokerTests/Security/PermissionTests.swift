import Broker
import Foundation
import Metadata
import MillraceAuth
import MillraceBase
import MillraceProtocol
import Testing

/// Checks every version of every API against `PermissionRow.all`.
@Suite struct PermissionTests {
    private static let served: [ApiKey: ClosedRange<Int16>] = Dictionary(
        HandlerTable.all.map { ($0.api, $0.versions) }
            + ControllerAPI.all.map { ($0.api, $0.versions) }
    ) { first, _ in first }

    /// A node with topic `t`, groups `g`, `c` and `s`, open transaction `x` and a token of `bob`.
    private func populatedNode() throws -> SecuredNode {
        let node = try SecuredNode(settings: ["auto.create.topics.enable=true"])
        for topic in ["t", "__consumer_offsets", "__transaction_state", "__share_group_state"] {
            node.harness.makeTopic(topic)
        }
        let bob = Principal(user: "bob")
        let token = DelegationToken(
            id: "token", owner: bob, requester: bob, renewers: [], issuedAt: 0, expiresAt: .max,
            maxExpiry: .max)
        node.harness.publish([.token(token)])
        node.harness.setFeature("group.version", 1)
        node.harness.setFeature("share.version", 1)
        node.connect(as: "admin")
        let joined: ConsumerGroupHeartbeatResponse = try node.call(
            Sample.consumerJoin(group: "c"), 1)
        let _: ShareGroupHeartbeatResponse = try node.call(Sample.shareJoin(group: "s"), 1)
        let commit: OffsetCommitResponse = try node.call(Sample.offsetCommit(), 8)
        let producer: InitProducerIdResponse = try node.call(Sample.initProducer("x"), 4)
        let added: AddPartitionsToTxnResponse = try node.call(
            Sample.addPartitions(producer: producer.producerId), 3)
        try #require(joined.errors + commit.errors + producer.errors + added.errors == [])
        node.connect(as: "alice")
        return node
    }

    @Test func tableCoversEveryVersionOfEveryAPI() {
        for (api, versions) in Self.served {
            let missing = versions.filter { version in
                !PermissionRow.all.contains { $0.api == api && $0.versions.contains(version) }
            }
            #expect(missing.isEmpty, "add a row for \(api.name) to PermissionTable.swift")
        }
    }

    @Test func referenceListsEveryAPI() throws {
        let path = URL(filePath: #filePath).appending(path: "../../../../docs/reference")
            .standardized
        let page = try String(contentsOf: path.appending(path: "permissions.md"), encoding: .utf8)
        let words = Set(page.split { !$0.isLetter }.map(String.init))
        let missing = Self.served.keys.map(\.name).filter { !words.contains($0) }
        #expect(missing.isEmpty, "run `make docs` to add these to permissions.md")
    }

    @Test(arguments: PermissionRow.all)
    func requestNeedsExactlyItsPermissions(row: PermissionRow) throws {
        let versions = try #require(Self.served[row.api]).filter(row.versions.contains)
        try #require(!versions.isEmpty)
        for version in versions {
            let node = try populatedNode()
            for (index, need) in row.needs.enumerated() {
                var rest = row.needs.map(\.permission)
                let missing = rest.remove(at: index)
                // Neither other operations nor another user's grant can replace the permission.
                let others = AclOperation.allCases.filter {
                    ![.any, .all, missing.operation].contains($0) && !$0.implies(missing.operation)
                        && !need.alternatives.contains($0)
                }
                node.grant(
                    rest + others.map { Permission($0, missing.resource) },
                    others: [Acl(.allow, "User:bob", missing.operation, on: missing.resource)])
                #expect(try row.run(node, version) == need.outcome, "v\(version) \(missing)")
                let denials = node.takeDenials()
                if need.outcome != .omitted {
                    #expect(denials.count == 1, "v\(version) \(missing)")
                    #expect(denials.allSatisfy { $0.contains("User:alice") })
                } else if row.api != .describeLogDirs {
                    #expect(denials == [], "a listing is filtered silently")
                }
            }
            node.grant(row.needs.map(\.permission))
            #expect(try row.run(node, version) == .allowed, "v\(version)")
            #expect(node.takeDenials() == [], "v\(version)")
        }
    }
}
