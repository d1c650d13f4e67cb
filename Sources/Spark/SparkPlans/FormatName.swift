/// The short name of a format that a program names by its Java package, as programs for Spark 2 do.
package func shortFormatName(_ name: String) -> String {
    let short = name.trimmingPrefix("com.databricks.spark.").trimmingPrefix("org.apache.spark.sql.")
    return ["avro", "csv", "jdbc", "json", "parquet"].contains(short) ? String(short) : name
}
