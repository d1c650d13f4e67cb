/// Converts the stored values of one state when a job is upgraded.
package struct StateMigration: Sendable {
    /// The state's name.
    package var state: String
}
