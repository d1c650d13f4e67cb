import Foundation
import PackagePlugin

/// Embeds a target's assets as raw string literals, for the console with Chart.js and its license.
///
/// A missing Chart.js fails the command, not the plugin, so every other target still builds.
@main
struct AssetPlugin: BuildToolPlugin {
    private static let library = "/usr/share/javascript/chart.js/chart.min.js"
    private static let license = "/usr/share/doc/libjs-chart.js/copyright"

    /// Arguments: the asset directory, the output file, and optionally the library and its license.
    private static let script = #"""
        set -e
        marks='########'
        fail() { echo "error: $*" >&2; exit 1; }
        for file in ${3:+"$3" "$4"}; do
            [ -r "$file" ] || fail "the console requires Chart.js, but $file is missing;" \
                "run make deps, or install the Debian package libjs-chart.js"
        done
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
            if [ $# = 4 ]; then
                embed chart.min.js "$3"
                embed chart.LICENSE.txt "$4"
            fi
            find "$1" -name '.*' -prune -o -type f -printf '%P\n' | LC_ALL=C sort |
                while read -r path; do embed "$path" "$1/$path"; done
            echo ']'
        } >"$2.new"
        mv "$2.new" "$2"
        """#

    func createBuildCommands(context: PluginContext, target: any Target) throws -> [Command] {
        let assets = target.directoryURL.appending(path: "Assets")
        let output = context.pluginWorkDirectoryURL.appending(path: "EmbeddedAssets.swift")
        // Directories are inputs too: their modification time reveals added and removed files.
        let own = FileManager.default.enumerator(
            at: assets, includingPropertiesForKeys: nil, options: .skipsHiddenFiles)
        let libraries = target.name == "Console" ? [Self.library, Self.license] : []
        let inputs =
            [assets] + libraries.map { URL(filePath: $0) }
            + (own?.compactMap { $0 as? URL } ?? []).sorted { $0.path < $1.path }
        let paths = [assets.path, output.path] + libraries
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
