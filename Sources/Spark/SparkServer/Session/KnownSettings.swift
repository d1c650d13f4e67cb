internal import MillraceBase
internal import SparkConnectors
internal import SparkRuntime

/// Spark's settings: their defaults in each version, and which of them need no warning.
enum KnownSettings {
    /// Settings that change results, with the only value that is implemented.
    static let fixed = [
        "spark.sql.ansi.doubleQuotedIdentifiers": "false",
        "spark.sql.ansi.relationPrecedence": "false",
        "spark.sql.binaryOutputStyle": "HEX_DISCRETE",
        "spark.sql.decimalOperations.allowPrecisionLoss": "true",
        "spark.sql.files.archive.reader.enabled": "false",
        "spark.sql.files.ignoredPathSegmentRegex": "^[._]",
        "spark.sql.function.concatBinaryAsString": "false",
        "spark.sql.function.eltOutputAsString": "false",
        "spark.sql.groupByAliases": "true",
        "spark.sql.groupByOrdinal": "true",
        "spark.sql.jsonGenerator.ignoreNullFields": "true",
        "spark.sql.json.enablePartialResults": "true",
        "spark.sql.legacy.sizeOfNull": "true",
        "spark.sql.mapKeyDedupPolicy": "EXCEPTION",
        "spark.sql.columnNameOfCorruptRecord": "_corrupt_record",
        "spark.sql.orderByOrdinal": "true",
        "spark.sql.parser.escapedStringLiterals": "false",
        "spark.sql.parser.quotedRegexColumnNames": "false",
        "spark.sql.retainGroupColumns": "true",
        "spark.sql.parquet.fieldId.read.enabled": "false",
        "spark.sql.parquet.int96AsTimestamp": "true",
        "spark.sql.parquet.int96TimestampConversion": "false",
        "spark.sql.sources.validatePartitionColumns": "true",
        "spark.sql.streaming.fileSource.schema.forceNullable": "true",
        "spark.sql.streaming.fileStreamSink.ignoreMetadata": "false",
        "spark.sql.streaming.statefulOperator.allowMultiple": "true",
        "spark.sql.timestampType": "TIMESTAMP_LTZ",
        "spark.connect.session.planCompression.threshold": "-1",
        "spark.sql.execution.arrow.useLargeVarTypes": "false",
    ]

    /// The defaults that the client or programs read.
    static let defaults = fixed.merging([
        SessionConfig.timeZoneKey: HostTimeZone.name, SessionConfig.ansiKey: "true",
        "spark.connect.session.planCompression.defaultAlgorithm": "NONE",
        SessionConfig.timeParserKey: "CORRECTED", SessionConfig.base64Key: "true",
        SessionConfig.kafkaServersKey: "auto", SessionConfig.standbysKey: "0",
        "spark.sql.adaptive.enabled": "true",
        "spark.sql.autoBroadcastJoinThreshold": "10485760b",
        "spark.sql.caseSensitive": "false",
        "spark.sql.catalogImplementation": "in-memory",
        "spark.sql.connect.serverStacktrace.enabled": "false",
        "spark.sql.execution.arrow.maxRecordsPerBatch": "10000",
        "spark.sql.execution.arrow.pyspark.enabled": "true",
        "spark.sql.execution.arrow.pyspark.fallback.enabled": "true",
        "spark.sql.execution.arrow.pyspark.selfDestruct.enabled": "false",
        "spark.sql.execution.pandas.convertToArrowArraySafely": "true",
        "spark.sql.execution.pandas.inferPandasDictAsMap": "false",
        "spark.sql.execution.pandas.structHandlingMode": "legacy",
        "spark.sql.execution.pyspark.binaryAsBytes": "true",
        arrowFunctionsKey: "true",
        "spark.sql.execution.pythonUDTF.arrow.enabled": "false",
        SessionConfig.charsetsKey: "true",
        "spark.sql.pyspark.inferNestedDictAsStruct.enabled": "false",
        "spark.sql.pyspark.jvmStacktrace.enabled": "false",
        "spark.sql.pyspark.legacy.inferArrayTypeFromFirstElement.enabled": "false",
        "spark.sql.pyspark.legacy.inferMapTypeFromFirstPair.enabled": "false",
        "spark.sql.repl.eagerEval.enabled": "false",
        "spark.sql.repl.eagerEval.maxNumRows": "20",
        "spark.sql.repl.eagerEval.truncate": "20",
        "spark.sql.session.localRelationBatchOfChunksSizeBytes": "1073741824",
        // Smaller data travels in each plan, so the server need not keep it between requests.
        "spark.sql.session.localRelationCacheThreshold": "8388608",
        "spark.sql.session.localRelationChunkSizeBytes": "16777216",
        "spark.sql.session.localRelationChunkSizeRows": "10000",
        "spark.sql.session.localRelationSizeLimit": "3221225472",
        "spark.sql.shuffle.partitions": "200",
        "spark.sql.sources.default": "parquet",
        "spark.sql.streaming.multipleWatermarkPolicy": "min",
        "spark.sql.streaming.noDataMicroBatches.enabled": "true",
        "spark.sql.streaming.numRecentProgressUpdates": "100",
        "spark.sql.variable.substitute": "true",
    ]) { first, _ in first }

    /// The defaults that differ from Spark 4's, by major version.
    static let earlierDefaults = [
        3: [SessionConfig.ansiKey: "false", arrowFunctionsKey: "false"],
        2: [
            SessionConfig.ansiKey: "false", arrowFunctionsKey: "false",
            SessionConfig.timeParserKey: "LEGACY",
        ],
    ]
    private static let arrowFunctionsKey = "spark.sql.execution.pythonUDF.arrow.enabled"

    private static let otherDefaults: [String: String] = {
        var all = [
            "spark.app.id": "local-\(SystemClock.milliseconds())",
            "spark.sql.warehouse.dir":
                "file:\(SystemFiles.workingDirectory ?? ".")/spark-warehouse",
        ]
        for row in otherRows.split(whereSeparator: \.isWhitespace) {
            let name = row.prefix { $0 != "=" }
            all["spark.sql.\(name)"] = String(row.dropFirst(name.count + 1))
        }
        return all
    }()

    static func defaultValue(of key: String) -> String? { defaults[key] ?? otherDefaults[key] }

    /// The settings that connectors and streaming queries read.
    private static let applied = """
        catalog. defaultCatalog warehouse.dir streaming.checkpointLocation \
        streaming.noDataProgressEventInterval streaming.stopActiveRunOnRestart \
        python.filterPushdown.enabled
        """

    /// The settings that only change how fast Spark runs or what it logs.
    private static let tuning = """
        adaptive. broadcastTimeout cbo. codegen. constraintPropagation.enabled crossJoin.enabled \
        debug. exchange.reuse execution.arrow.enabled execution.arrow.fallback.enabled \
        execution.pyspark.udf. extensions files.maxPartitionBytes files.maxPartitionNum \
        files.minPartitionNum files.openCostInBytes inMemoryColumnarStorage. \
        join.preferSortMergeJoin optimizer. parquet.enableVectorizedReader \
        parquet.filterPushdown shuffle. statistics. streaming.commitProtocolClass \
        streaming.fileSink.log. streaming.fileSource.log. \
        streaming.forceDeleteTempCheckpointLocation streaming.kafka.useDeprecatedOffsetFetching \
        streaming.metricsEnabled streaming.minBatchesToRetain streaming.pollingDelay \
        streaming.stateStore. streaming.stopTimeout streaming.ui. ui.
        """

    /// Without `spark.sql.`. A name that ends with a dot stands for all that start with it.
    private static let names = "\(applied) \(tuning)".split(separator: " ")

    static func contains(_ key: String) -> Bool {
        let name = key.trimmingPrefix("spark.sql.")
        return defaults[key] != nil || FileSession.settingKeys.contains(key)
            || names.contains { $0.hasSuffix(".") ? name.hasPrefix($0) : name == $0 }
    }
}
