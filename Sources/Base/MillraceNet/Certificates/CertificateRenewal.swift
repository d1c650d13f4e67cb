internal import CMillraceTLS
internal import Glibc
internal import MillraceBase

/// The renewal of one PEM certificate file. Nothing is written before `write`.
package struct CertificateRenewal {
    package let path: String
    package let old: CertificateDescription
    package let new: CertificateDescription
    /// The file that gets a new private key; nil if the key stays.
    package let keyPath: String?
    private let files: [(path: String, bytes: [UInt8])]

    /// Why a file is not renewed.
    package struct Skipped: Error {
        package let reason: String
        /// Whether the file holds only CA certificates, which are never renewed.
        package var isAuthority = false
    }

    /// How certificates are renewed.
    package struct Options {
        /// Nil keeps each certificate's validity period.
        package var days: Int?
        package var replacesKeys: Bool
        /// Earlier CAs whose certificates move to the current one.
        package var formerAuthorities: TrustStore?

        package init(days: Int?, replacesKeys: Bool, formerAuthorities: TrustStore?) {
            self.days = days
            self.replacesKeys = replacesKeys
            self.formerAuthorities = formerAuthorities
        }
    }

    /// Issues the successor of the file's certificate.
    /// - Throws: `NetError` only for a failure that is not the file's.
    package static func prepare(
        _ path: String, by authority: CertificateAuthority, _ options: Options
    ) throws(NetError) -> Result<CertificateRenewal, Skipped> {
        let former = try options.formerAuthorities?.load()
        let material: KeyMaterial
        do { material = try KeyMaterial(.file(path), as: .certificate) } catch {
            return .failure(Skipped(reason: error.description))
        }
        defer { withExtendedLifetime((former, material)) {} }
        let leaves = material.certificates.filter { X509_check_ca($0) == 0 }
        guard let leaf = leaves.first else {
            return .failure(Skipped(reason: "\(path) is a CA certificate", isAuthority: true))
        }
        let blocks = PEM.blocks(
            PEM.normalized(try PEM.bytes(of: .file(path), "the certificate file")))
        guard leaves.count == 1, !blocks.isEmpty else {
            return .failure(Skipped(reason: "\(path) is not a PEM file with one certificate chain"))
        }
        let old = CertificateDescription(leaf)
        guard
            ([authority.own] + (former?.certificates ?? [])).contains(where: {
                Identity.did($0, issue: leaf)
            })
        else {
            return .failure(Skipped(reason: "\(path) was issued by another CA (\(old.issuer))"))
        }
        let embedded = blocks.filter { $0.label.hasSuffix("PRIVATE KEY") }.flatMap(\.text)
        let sibling = String(path.dropLast("crt".count)) + "key"
        let keyPath = embedded.isEmpty ? sibling : path
        // Replace only a key that is known to belong to this certificate, and is not encrypted.
        if options.replacesKeys {
            do {
                _ = try Identity(certificate: .file(path), key: .file(keyPath), passwords: [])
            } catch {
                return .failure(Skipped(reason: "cannot replace the key of \(path): \(error)"))
            }
        }
        let issued = try authority.reissue(
            leaf, validity(of: old, options), newKey: options.replacesKeys)
        let key = options.replacesKeys ? issued.key : embedded
        var files = [(path, (embedded.isEmpty ? [] : key) + issued.certificateChain)]
        if options.replacesKeys, embedded.isEmpty { files.insert((sibling, key), at: 0) }
        let new = try CertificateDescription.read(pem: issued.certificateChain).first ?? old
        return .success(
            CertificateRenewal(
                path: path, old: old, new: new, keyPath: options.replacesKeys ? keyPath : nil,
                files: files))
    }

    /// Starts a day ago, because clocks differ.
    private static func validity(
        of old: CertificateDescription, _ options: Options
    ) -> ClosedRange<Int64> {
        let now = Int64(time(nil))
        let day = Int64(86400)
        let period = max(1, old.notAfter - old.notBefore)
        let remaining = options.days.map { Int64($0) * day } ?? max(period - day, min(period, day))
        return (now - day)...(now + remaining)
    }

    /// Writes all new files beside the old ones and then renames them, so a full disk or a missing
    /// permission changes nothing. Each file keeps its mode and owner.
    package static func write(_ renewals: [CertificateRenewal]) throws(NetError) {
        let files = renewals.flatMap(\.files)
        defer { for file in files { unlink(PEMFile.temporary(for: file.path)) } }
        for (path, bytes) in files {
            var status = stat()
            guard stat(path, &status) == 0 else {
                throw .tls("cannot read \(path): \(errorText(errno))")
            }
            try PEMFile.stage(bytes, for: path, mode: status.st_mode & 0o777)
            // Only root can keep another user's ownership.
            _ = chown(PEMFile.temporary(for: path), status.st_uid, status.st_gid)
        }
        for file in files { try PEMFile.commit(file.path) }
    }
}
