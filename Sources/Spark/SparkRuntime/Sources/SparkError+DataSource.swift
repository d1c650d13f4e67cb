package import SQLPython
package import SparkWire

extension SparkError {
    package init(_ error: DataSourceError) {
        let kind: Kind =
            switch error.kind {
            case .analysis: .analysis
            case .argument: .illegalArgument
            case .parse: .parse
            case .unsupported: .unsupported
            case .python: .python
            case .runtime: .runtime
            }
        self.init(kind, error.description)
    }
}
