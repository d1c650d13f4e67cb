internal import MillraceConfig

extension JobRecord {
    /// Refuses job arguments that contain a URL with a password. The error does not show the URL.
    package static func refusePasswords(in arguments: [String]) throws(PoolError) {
        guard let index = arguments.firstIndex(where: URLPassword.occurs) else { return }
        let text = arguments[index].utf8
        let setting = text.starts(with: "--param=".utf8) ? text.dropFirst(8) : text[...]
        let key = setting.prefix { $0 != UInt8(ascii: "=") }
        let isKey = key.count < setting.count && !key.contains(UInt8(ascii: ":"))
        let subject =
            isKey ? "'\(String(decoding: key, as: UTF8.self))'" : "job argument \(index + 1)"
        throw PoolError(
            "\(subject) contains a URL with a password, which every reader of the job could "
                + "read; give the job's arguments without it, and store the password as a secret "
                + "in /etc/millrace/secrets/JOB on the workers")
    }
}
