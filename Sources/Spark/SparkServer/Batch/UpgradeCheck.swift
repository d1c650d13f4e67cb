internal import Glibc
internal import MillraceBase
internal import QueryHost
internal import SparkPlans
internal import SparkWire

/// The commands that run in the check of `job upgrade`. All others are skipped.
///
/// _millrace/jobs/check.py has the same list for the calls that Python implements.
enum UpgradeCheck {
    /// Whether a command changes nothing but the session.
    static func runs(_ command: ProtoChoice<Proto.Command>) throws(SparkError) -> Bool {
        switch command.field {
        case .registerFunction, .registerDataSource, .createDataframeView, .getResourcesCommand,
            .checkpointCommand, .removeCachedRemoteRelationCommand:
            return true
        // A query is only compared with its checkpoint, and never opens its sink.
        case .writeStreamOperationStart, .streamingQueryCommand, .streamingQueryManagerCommand,
            .streamingQueryListenerBusCommand:
            return true
        // Python runs the statements on permanent tables.
        case .sqlCommand: return true
        case .extension:
            let type = command.body(as: Google.AnyMessage.self).string(.typeURL) ?? ""
            return type.hasPrefix("millrace/")
        case .mlCommand: return try runs(learning: command.body(as: Proto.MlCommand.self).choice())
        default: return false
        }
    }

    private static func runs(
        learning command: ProtoChoice<Proto.MlCommand>
    ) throws(SparkError) -> Bool {
        switch command.field {
        case .fit, .read, .evaluate, .delete, .cleanCache, .getCacheInfo, .getModelSize: return true
        case .fetch:
            let fetch = command.body(as: Proto.Fetch.self)
            let methods = try fetch.messages(.methods, as: Proto.Fetch.Method.self)
            return methods.last?.string(.method) != "handleOverwrite"
        default: return false
        }
    }

    /// Responds as if the command had run, and leaves the mark that `check.has_skipped` finds.
    static func skip(
        _ command: ProtoChoice<Proto.Command>, operation: Operation
    ) throws(SparkError) {
        let path = (environmentVariable("MILLRACE_JOB_FILES") ?? "") + ".skipped-write"
        if mkdir(path, 0o700) == 0 {
            Console.note("the check skips batch writes")
        } else if errno != EEXIST {
            throw .system("cannot create \(path)", errno)
        }

        guard command.field == .mlCommand else { return }
        try operation.send {
            $0.add(.mlCommandResult, as: Proto.MlCommandResult.self) {
                $0.add(.param, as: Proto.Expression.Literal.self) { $0.add(.boolean, bool: true) }
            }
        }
    }
}
