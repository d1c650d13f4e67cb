import Settings
import TestSupport
import Testing
import Workers

/// Every worker setting takes effect, is named in a warning, or stops the start.
struct WorkerSettingsFileTests {
    private func settings(
        _ text: String, _ environment: [String: String] = [:]
    ) throws(ConfigError) -> WorkerSettings {
        try WorkerSettings(
            file: ("w", "\u{FEFF}millrace.ssl.ca.file=/c/ca.crt \r\n\(text)"), overrides: [],
            environment: environment)
    }

    @Test(arguments: [
        "security.protocol=ssl\nbootstrap.servers=a:1", "bootstrap.servers=SSL://a:1",
    ])
    func protocolNamesAndSchemesEnableTLS(text: String) throws {
        let settings = try settings(text)
        #expect(settings.hasTLS && settings.bootstrap == "a:1" && settings.warnings == [])
    }

    @Test(arguments: [
        "millrace.ssl.certificate.file=/c\nmillrace.ssl.key.file=/k",
        "millrace.worker.job.certificate.file=/c\nmillrace.worker.job.key.file=/k",
        "millrace.worker.job.ca.file=/c", "bootstrap.servers=SASL://a:1",
        "sasl.username=a\nsasl.password=hunter2", "ssl.engine.factory.class=a.B",
        "bootstrap.servers=SSL://a:1\nsecurity.protocol=PLAINTEXT", "millrace.worker.dir=~/work",
        "millrace.ssl.ca.file=-----BEGIN PRIVATE KEY----- hunter2",
    ])
    func aSettingThatCannotApplyStopsTheStart(text: String) {
        let error = #expect(throws: ConfigError.self) { try settings(text) }
        #expect(error?.description.contains(text.prefix { $0 != "=" }) == true)
        #expect(error?.description.contains("hunter2") == false)
    }

    @Test func variablesAndDuplicatesAreReported() throws {
        let warnings = try settings(
            "millrace.worker.name=a\nmillrace.worker.name=b", ["MILLRACE_WORKER_PROCESSORS": "2"]
        ).warnings
        #expect(warnings.first == "w: millrace.worker.name is set on lines 2 and 3; line 3 applies")
        #expect(warnings.last?.contains("MILLRACE_WORKER_PROCESSORS is not applied") == true)
        let secure = ["MILLRACE_SECURITY_PROTOCOL": "SSL"]
        #expect(throws: ConfigError.self) { try settings("", secure) }
        #expect(try settings("security.protocol=SSL", secure).warnings == [])
    }

    @Test func placeholdersAreResolved() throws {
        let text = "config.providers=env\nmillrace.worker.name=${env:NAME}"
        #expect(try settings(text, ["NAME": "a"]).name == "a")
        let error = #expect(throws: ConfigError.self) { try settings(text, ["NAME": "hunter 2"]) }
        #expect(error?.description.contains("'${env:NAME}' is not valid") == true)
    }

    /// A change of each setting must change a field that the worker's source reads.
    @Test func everyDocumentedSettingIsRead() throws {
        let source = try SourceText(
            modules: ["Streams/Workers", "Tools"], excluding: "WorkerSettings.swift")
        func fields(_ line: String) -> [String: String] {
            let base = ["ssl", "worker.job"].map {
                "millrace.\($0).certificate.file=/c\nmillrace.\($0).key.file=/k\n"
            }
            let text = base.joined() + "security.protocol=SSL\n\(line)"
            guard let settings = try? settings(text) else { return [:] }
            let children = Mirror(reflecting: settings).children.map {
                ($0.label ?? "", "\($0.value)")
            }
            return Dictionary(uniqueKeysWithValues: children.filter { $0.0 != "warnings" })
        }
        // ClientSecurityTests covers the security settings, whose values no description shows.
        let keys = WorkerKeys.table.keys.map(\.name).filter {
            !$0.contains("ssl.") && !$0.contains("sasl.") && $0 != "security.protocol"
        }
        // `placeholdersAreResolved` covers config.providers.
        let unread = keys.filter { $0 != "config.providers" }.filter { key in
            let before = fields("")
            return !["1500", "true", "SSL", "debug", "json", "a:1"].contains { value in
                fields("\(key)=\(value)").contains {
                    before[$0.key] != $0.value && source.contains("settings.\($0.key)")
                }
            }
        }
        #expect(unread == [])
    }
}
