internal import Glibc
internal import MillraceConfig

extension GivenSetting {
    /// Early releases used a placeholder literally. Resolving it would orphan their data directory.
    func refuseLiteralDirectory() throws(ConfigError) {
        guard ["log.dirs", "log.dir"].contains(key), let written, written != value,
            ConfigKey.elements(of: written).allSatisfy({ access($0, F_OK) == 0 })
        else { return }
        throw ConfigError(
            "\(key): the directory \(written) exists with the placeholder in its name: rename it "
                + "to the path that the placeholder stands for")
    }
}
