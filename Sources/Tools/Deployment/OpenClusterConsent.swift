internal import MillraceBase
package import Server

/// Records that the operator wants a cluster without authentication.
extension ClusterInventory {
    private var consentFile: String { "\(directory)/insecure.txt" }

    /// Whether the cluster is secure, or open because of `--insecure`.
    package var hasChosenSecurity: Bool { isSecure || SystemFiles.text(of: consentFile) != nil }

    package func acceptOpenAccess() throws(CommandError) {
        guard !hasChosenSecurity else { return }
        try LocalFiles.write(
            "Because of --insecure, millrace cluster deploy accepts that this cluster is open.\n",
            to: consentFile)
    }
}
