internal import Glibc
internal import MillraceBase

/// Confines a job that runs as its worker's user, with the kernel's Landlock module.
///
/// The worker starts its own executable with `arguments`. That process restricts itself, and then
/// becomes the job. The job can signal and trace only the processes that it has started.
package struct Landlock: Sendable {
    /// The first argument of the helper process.
    package static let command = "confine-job"

    /// Version 6, in Linux 6.12, added the rule for signals.
    static let isAvailable = call(.createRuleset, 0, 0, 1) >= 6

    /// The files and directories that the job cannot open.
    var hidden: [String]
    /// The exceptions below `hidden`.
    var allowed: [String]

    private enum SystemCall: Int {
        case createRuleset = 444
        case addRule, restrictSelf
    }

    /// Execute, write, read and truncate.
    private static let fileRights: UInt64 = 0b111 | 1 << 14
    /// Those of files, and all that change a directory. Listing a directory stays allowed.
    private static let allRights: UInt64 = 0x7FFF & ~(1 << 3)
    private static let signalScope: UInt64 = 1 << 1

    /// Returns a plan that runs the given one under these rules.
    func confining(_ plan: ChildPlan) -> ChildPlan {
        var confined = plan
        confined.program = "/proc/self/exe"
        confined.arguments =
            [Self.command] + hidden.map { "-\(Self.resolved($0))" }
            + allowed.map { "+\(Self.resolved($0))" } + ["=", plan.program] + plan.arguments
        return confined
    }

    /// The main function of the helper process.
    /// - Parameter arguments: Those after `command`.
    package static func confineAndExecute(_ arguments: [String]) -> Never {
        let rules = arguments.prefix { $0 != "=" }
        let words = arguments.dropFirst(rules.count + 1)
        func paths(_ sign: Character) -> [String] {
            rules.filter { $0.first == sign }.map { String($0.dropFirst()) }
        }

        var step = "apply the Landlock rules"
        if Landlock(hidden: paths("-"), allowed: paths("+")).restrictSelf(), let path = words.first
        {
            execv(path, words.map { strdup($0) } + [nil])
            step = "run \(path)"
        }
        let message = "millrace: error: cannot \(step): \(errorText(errno))\n"
        _ = write(STDERR_FILENO, message, message.utf8.count)
        _exit(126)
    }

    private func restrictSelf() -> Bool {
        let attributes: [UInt64] = [hidden.isEmpty ? 0 : Self.allRights, 0, Self.signalScope]
        let ruleset = attributes.withUnsafeBytes {
            Self.call(.createRuleset, Int(bitPattern: $0.baseAddress), $0.count, 0)
        }
        guard ruleset >= 0 else { return false }

        for path in hidden.isEmpty ? [] : visiblePaths(below: "") + allowed {
            Self.allow(path, in: ruleset)
        }
        return Self.call(.restrictSelf, ruleset, 0, 0) == 0
    }

    /// Landlock can only allow a whole tree, so this lists the siblings of the hidden paths and of
    /// their ancestors.
    private func visiblePaths(below directory: String) -> [String] {
        (SystemFiles.names(in: "\(directory)/") ?? []).flatMap { name -> [String] in
            let path = "\(directory)/\(name)"
            if hidden.contains(path) { return [] }
            return hidden.contains { $0.hasPrefix("\(path)/") } ? visiblePaths(below: path) : [path]
        }
    }

    /// A path without a rule stays closed. A link needs none, because its target's rule applies.
    private static func allow(_ path: String, in ruleset: Int) {
        let pathOnly: Int32 = 0o10000000
        let descriptor = open(path, pathOnly | O_NOFOLLOW | O_CLOEXEC)
        guard descriptor >= 0 else { return }
        defer { close(descriptor) }
        var status = stat()
        guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT != S_IFLNK else { return }

        let rights = status.st_mode & S_IFMT == S_IFDIR ? allRights : fileRights
        withUnsafeBytes(of: (rights, descriptor)) {
            _ = call(.addRule, ruleset, 1, Int(bitPattern: $0.baseAddress))
        }
    }

    /// Resolves links. A directory of secrets may be created after the job has started.
    private static func resolved(_ path: String) -> String {
        if let real = SystemFiles.resolved(path) { return real }
        guard path != ".", !path.isEmpty else { return "" }
        guard let slash = path.lastIndex(of: "/") else { return "\(resolved("."))/\(path)" }
        return resolved(String(path[..<slash])) + path[slash...]
    }

    /// Glibc has no wrappers for Landlock, and Swift does not import the variadic `syscall`.
    private static func call(_ number: SystemCall, _ first: Int, _ second: Int, _ third: Int) -> Int
    {
        typealias Function = @convention(c) (Int, Int, Int, Int, Int) -> Int
        guard let symbol = dlsym(nil, "syscall") else { return -1 }
        return unsafeBitCast(symbol, to: Function.self)(number.rawValue, first, second, third, 0)
    }
}
