/// A bug that the simulator injects into consumer groups, to prove that its checks detect it.
package enum ConsumerGroupMutation: String, CaseIterable, Sendable {
    /// A partition is assigned before its previous owner has released it.
    case assignUnreleased
}
