internal import SparkWire

// From catalog.proto.
extension Proto {
    package enum Catalog: Int, ProtoField {
        case currentDatabase = 1, setCurrentDatabase = 2, listDatabases = 3, listTables = 4
        case listFunctions = 5, listColumns = 6, getDatabase = 7, getTable = 8, getFunction = 9
        case databaseExists = 10, tableExists = 11, functionExists = 12, createExternalTable = 13
        case createTable = 14, dropTempView = 15, dropGlobalTempView = 16, recoverPartitions = 17
        case isCached = 18, cacheTable = 19, uncacheTable = 20, clearCache = 21, refreshTable = 22
        case refreshByPath = 23, currentCatalog = 24, setCurrentCatalog = 25, listCatalogs = 26
        case dropTable = 27, dropView = 28, createDatabase = 29, dropDatabase = 30
        case listPartitions = 31, listViews = 32, getTableProperties = 33
        case getCreateTableString = 34, truncateTable = 35, analyzeTable = 36
    }
    package enum SetCurrentDatabase: Int, ProtoField { case dbName = 1 }
    package enum ListDatabases: Int, ProtoField { case pattern = 1 }
    package enum ListTables: Int, ProtoField { case dbName = 1, pattern = 2 }
    package enum ListFunctions: Int, ProtoField { case dbName = 1, pattern = 2 }
    package enum ListViews: Int, ProtoField { case dbName = 1, pattern = 2 }
    package enum ListColumns: Int, ProtoField { case tableName = 1, dbName = 2 }
    package enum GetDatabase: Int, ProtoField { case dbName = 1 }
    package enum GetTable: Int, ProtoField { case tableName = 1, dbName = 2 }
    package enum DatabaseExists: Int, ProtoField { case dbName = 1 }
    package enum TableExists: Int, ProtoField { case tableName = 1, dbName = 2 }
    package enum DropTempView: Int, ProtoField { case viewName = 1 }
    package enum DropGlobalTempView: Int, ProtoField { case viewName = 1 }
    package enum IsCached: Int, ProtoField { case tableName = 1 }
    package enum CacheTable: Int, ProtoField { case tableName = 1, storageLevel = 2 }
    package enum UncacheTable: Int, ProtoField { case tableName = 1 }
    package enum RefreshTable: Int, ProtoField { case tableName = 1 }
    package enum RefreshByPath: Int, ProtoField { case path = 1 }
    package enum SetCurrentCatalog: Int, ProtoField { case catalogName = 1 }
    package enum ListCatalogs: Int, ProtoField { case pattern = 1 }
}
