internal import SQLLanguage

// Follows columns through temporary views, so that `df.a` also names a column of `df`'s view.
extension Frame {
    /// A column of a step.
    struct Place {
        var frame: Frame
        var column: Int

        /// This column and all that it copies, also through views.
        var lineage: [Place] { Array(sequence(first: self, next: \.source)) }

        private var source: Place? {
            guard !frame.inputs.isEmpty else { return frame.columns[column].viewSource }
            return frame.source(of: column).map { Place(frame: $0.frame, column: $0.column) }
        }

        func isSame(as other: Place) -> Bool {
            frame.planID != nil && frame.planID == other.frame.planID && column == other.column
        }
    }
}

extension Analysis {
    /// A table or a query, with the `viewSource` of its columns.
    func linkedToViews(_ frame: Frame) -> Frame {
        guard !viewFrames.isEmpty, frame.inputs.isEmpty else { return frame }

        var columns = frame.columns
        for index in columns.indices {
            guard let place = viewSource(of: index, in: frame.relation),
                settings.folded(place.frame.name(place.column))
                    == settings.folded(frame.name(index))
            else { continue }
            columns[index].viewSource = place
        }
        return Frame(frame.relation, columns: columns)
    }

    private func viewSource(of column: Int, in relation: Relation) -> Frame.Place? {
        if let view = viewFrames[relation] {
            let hasHidden = view.columns.count != relation.fields.count
            return Frame.Place(frame: view, column: hasHidden ? view.visible[column] : column)
        }
        guard let input = relation.inputs.first else { return nil }

        let width = input.fields.count
        let source: Int?
        switch relation.kind {
        case .project(let expressions): source = expressions[column].columnIndex
        case .aggregate(let keys, _): source = keys.dropFirst(column).first
        case .join(let join) where join.kind.hasRightColumns && column >= width:
            return viewSource(of: column - width, in: relation.inputs[1])
        case .filter, .sort, .over, .rank, .tableFunction, .join, .union, .spark(.partitioning):
            source = column < width ? column : nil
        default: source = nil
        }
        return source.flatMap { viewSource(of: $0, in: input) }
    }
}
