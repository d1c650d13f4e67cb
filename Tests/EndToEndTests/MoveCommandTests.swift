import Testing

/// The commands that move partitions, on a secure cluster of four nodes.
struct MoveCommandTests {
    @Test func commandsMovePartitionsAndRefuseBadInput() async throws {
        try await Story.run("move_commands.py")
    }
}
