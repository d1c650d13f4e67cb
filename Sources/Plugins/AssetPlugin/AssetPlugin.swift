import Foundation
import PackagePlugin

/// Embeds a target's assets as raw string literals: the Python package, and the console's pages
/// with their JavaScript libraries.
///
/// A missing library fails the command, not the plugin, so every other target still builds.
@main
struct AssetPlugin: BuildToolPlugin {
    /// The files of Debian's packages, by their names as assets.
    private static let libraries = [
        "chart.min.js": "javascript/chart.js/chart.min.js",
        "chart.LICENSE.txt": "doc/libjs-chart.js/copyright",
        "codemirror.js": "javascript/codemirror/lib/codemirror.js",
        "codemirror.css": "javascript/codemirror/lib/codemirror.css",
        "codemirror.sql.js": "javascript/codemirror/mode/sql/sql.js",
        "codemirror.python.js": "javascript/codemirror/mode/python/python.js",
        "codemirror.hint.js": "javascript/codemirror/addon/hint/show-hint.js",
        "codemirror.runmode.js": "javascript/codemirror/addon/runmode/runmode.js",
        "codemirror.LICENSE.txt": "doc/libjs-codemirror/copyright",
    ].mapValues { "/usr/share/\($0)" }.sorted { $0.key < $1.key }

    /// Arguments: the asset directory, the prefix of its files' names, the output file, and a
    /// NAME=PATH for each library file.
    private static let script = #"""
        set -e
        marks='########'
        fail() { echo "error: $*" >&2; exit 1; }
        assets=$1 prefix=$2 output=$3
        shift 3
        embed() {
            iconv -f UTF-8 -t UTF-8 "$2" >/dev/null 2>&1 ||
                fail "cannot embed $2: assets must be UTF-8 text"
            if grep -q '[\"]'"$marks" "$2"; then
                fail "cannot embed $2: it contains the string delimiter $marks"
            fi
            printf '("%s", %s"""\n' "$1" "$marks"
            cat "$2"
            printf '\n"""%s),\n' "$marks"
        }
        {
            echo 'let embeddedAssets: [(path: String, text: StaticString)] = ['
            for entry; do
                [ -r "${entry#*=}" ] || fail "the console requires ${entry#*=}; run make deps," \
                    "or install the Debian packages libjs-chart.js and libjs-codemirror"
                embed "${entry%%=*}" "${entry#*=}"
            done
            find "$assets" -name '.*' -prune -o -name __pycache__ -prune -o -type f -printf '%P\n' |
                LC_ALL=C sort | while read -r path; do embed "$prefix$path" "$assets/$path"; done
            echo ']'
        } >"$output.new"
        cmp -s "$output.new" "$output" || mv "$output.new" "$output"
        """#

    func createBuildCommands(context: PluginContext, target: any Target) throws -> [Command] {
        let root = context.package.directoryURL
        let (assets, prefix) =
            target.name == "SQLPython"
            ? (root.appending(path: "Sources/Python/_millrace"), "_millrace/")
            : (target.directoryURL.appending(path: "Assets"), "")
        let output = context.pluginWorkDirectoryURL.appending(path: "EmbeddedAssets.swift")
        // Directories are inputs too: their modification time reveals added and removed files.
        let own = FileManager.default.enumerator(
            at: assets, includingPropertiesForKeys: nil, options: .skipsHiddenFiles)
        let libraries = target.name == "Console" ? Self.libraries : []
        let inputs =
            [assets] + libraries.map { URL(filePath: $0.value) }
            + (own?.compactMap { $0 as? URL } ?? []).sorted { $0.path < $1.path }
            .filter { !$0.pathComponents.contains("__pycache__") }
        let paths = [assets.path, prefix, output.path] + libraries.map { "\($0.key)=\($0.value)" }
        return [
            .buildCommand(
                displayName: "Embedding the assets of \(target.name)",
                executable: URL(filePath: "/bin/sh"),
                arguments: ["-c", Self.script, "sh"] + paths,
                environment: ["PATH": "/usr/bin:/bin"],
                inputFiles: inputs.filter { FileManager.default.fileExists(atPath: $0.path) },
                outputFiles: [output])
        ]
    }
}
