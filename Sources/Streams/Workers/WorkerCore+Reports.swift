// What a worker reports and records about its jobs.
extension WorkerCore {
    /// The state of each job that concerns this worker.
    package var states: [String: JobHere] {
        var states: [String: JobHere] = [:]
        for (job, state) in jobs {
            let running = numbers[job]?.count ?? 0
            switch state.entry {
            case .refused(let why):
                states[job] = JobHere(
                    wanted: 0, running: running, restarts: state.restarts, trouble: why,
                    isRefused: true)
            case .accepted(let record):
                let wanted = share(of: record)
                let readiness = state.readiness
                let isReported =
                    isCandidate(for: record) && (record.isBundle || readiness.obstacle != nil)
                guard wanted > 0 || running > 0 || state.finished > 0 || isReported else {
                    continue
                }
                let isPreparing = readiness.phase != .ready && readiness.obstacle == nil
                let runsDriver = numbers[job]?.contains { processes[$0]?.isDriver == true } ?? false
                states[job] = JobHere(
                    wanted: wanted, running: running, restarts: state.restarts,
                    trouble: wanted > 0 ? readiness.preparationFailure ?? state.trouble : nil,
                    isRefused: false,
                    finished: state.finished > 0 ? state.finished : nil,
                    isCrashLooping: state.crashes >= Self.crashLoopLength ? true : nil,
                    hasCrashed: state.crashes > 0 ? true : nil, runsDriver: runsDriver ? true : nil,
                    obstacle: readiness.obstacle, isPreparing: isPreparing ? true : nil)
            }
        }
        return states
    }

    /// The jobs that run a source here that cannot replay, and whose record does not say so yet.
    package var jobsToMarkSticky: [JobRecord] {
        sticky.sorted().compactMap { number in
            guard let process = processes[number], process.killAt == nil,
                case .accepted(let record)? = jobs[process.job]?.entry, record.stickySince == nil
            else { return nil }
            return record
        }
    }

    /// The jobs whose driver runs here, and whose record does not say so yet.
    package var jobsToClaim: [JobRecord] {
        processes.values.filter { $0.isDriver && $0.killAt == nil }.map(\.job).sorted().compactMap {
            guard case .accepted(let record)? = jobs[$0]?.entry else { return nil }
            return record.driver == name ? nil : record
        }
    }

    /// The jobs whose record does not say yet whether this worker can start them.
    package var readinessToRecord: [(record: JobRecord, fitness: WorkerFitness)] {
        jobs.values.compactMap { state in
            guard !isStopping, case .accepted(let record) = state.entry, isCandidate(for: record)
            else { return nil }
            return state.readiness.correction(of: record, for: name, among: workers)
                .map { (record, $0) }
        }
    }

    /// Hashes of executables that a job names.
    package var executablesInUse: Set<String> {
        Set(
            jobs.values.compactMap { state in
                guard case .accepted(let record) = state.entry else { return nil }
                return record.executable
            } + processes.values.map(\.record.executable))
    }
}
