import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.File;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.apache.spark.sql.catalyst.InternalRow;
import org.apache.spark.sql.catalyst.expressions.Cast;
import org.apache.spark.sql.catalyst.expressions.Expression;
import org.apache.spark.sql.catalyst.expressions.Literal;
import org.apache.spark.sql.catalyst.expressions.Nondeterministic;
import org.apache.spark.sql.catalyst.optimizer.ComputeCurrentTime;
import org.apache.spark.sql.catalyst.optimizer.ReplaceExpressions;
import org.apache.spark.sql.catalyst.plans.logical.LogicalPlan;
import org.apache.spark.sql.classic.SparkSession;
import org.apache.spark.sql.types.DataType;
import org.apache.spark.sql.types.DataTypes;
import org.apache.spark.unsafe.types.UTF8String;
import scala.Option;

/** Evaluates the requests of engines.py on Spark, and writes a line of JSON for each expression. */
public class Evaluator {
    public record Request(Map<String, String> settings, String source, List<String> expressions) {}

    static final ObjectMapper json = new ObjectMapper();
    static SparkSession spark;

    public static void main(String[] paths) throws Exception {
        spark = SparkSession.builder().master("local[1]")
            .config("spark.ui.enabled", false)
            .config("spark.log.level", "OFF")
            .config("spark.sql.adaptive.enabled", false)
            .config("spark.sql.alwaysInlineCommonExpr", true)
            .config("spark.sql.codegen.factoryMode", "NO_CODEGEN")
            .config("spark.sql.codegen.wholeStage", false)
            .config("spark.sql.shuffle.partitions", 1)
            .config("spark.sql.timeType.enabled", true)
            .getOrCreate();

        try (var output = new PrintStream(paths[1], "UTF-8")) {
            for (var request : json.readValue(new File(paths[0]), Request[].class)) {
                request.settings.forEach((key, value) -> spark.conf().set(key, value));
                for (var result : evaluate(request.expressions, request.source)) {
                    output.println(json.writeValueAsString(result));
                }
            }
        } finally {
            spark.stop();
        }
    }

    /** Divides a query that fails until the failing expressions are alone. */
    static List<List<String>> evaluate(List<String> expressions, String source) {
        var results = new ArrayList<List<String>>();
        var stage = "invalid";
        try {
            var query = spark.sql("SELECT " + String.join(" AS c, ", expressions) + " AS c" + source).queryExecution();
            stage = "error";

            if (source.isEmpty() && !expressions.stream().allMatch(text -> text.startsWith("current_"))) {
                LogicalPlan plan = ComputeCurrentTime.apply(ReplaceExpressions.apply(query.analyzed()));
                for (int index = 0; index < expressions.size(); index++) {
                    // Only the optimizer knows the session's names.
                    var text = expressions.get(index);
                    results.add(text.startsWith("current_")
                        ? evaluate(List.of(text), source).get(0) : interpret(plan.expressions().apply(index)));
                }
                return results;
            }

            var rows = query.executedPlan().executeCollect();
            for (var field : query.analyzed().schema().fields()) {
                var values = new ArrayList<Object>();
                for (var row : rows) values.add(row.get(results.size(), field.dataType()));
                results.add(describe(field.dataType(), values));
            }
            return results;
        } catch (Exception | AssertionError error) {
            if (expressions.size() == 1) return List.of(List.of(stage, error.toString()));

            results.clear();
            int step = (expressions.size() + 7) / 8;
            for (int start = 0; start < expressions.size(); start += step) {
                results.addAll(evaluate(expressions.subList(start, Math.min(start + step, expressions.size())), source));
            }
            return results;
        }
    }

    /** Computes a constant as Spark's optimizer does, without a job. */
    static List<String> interpret(Expression expression) {
        try {
            expression.foreach(part -> {
                if (part instanceof Nondeterministic random) random.initialize(0);
                return null;
            });

            var values = new ArrayList<Object>();
            values.add(expression.eval(InternalRow.empty()));
            return describe(expression.dataType(), values);
        } catch (Exception | AssertionError | OutOfMemoryError error) {
            return List.of("error", error.toString());
        }
    }

    static List<String> describe(DataType type, List<Object> values) {
        var result = new ArrayList<>(List.of("value", type.catalogString()));
        var settings = spark.sessionState().conf();
        for (var value : values) {
            var cast = new Cast(new Literal(value, type), DataTypes.StringType, Option.apply(settings.sessionLocalTimeZone()));
            var text = (UTF8String) cast.eval(null);
            result.add(text == null ? null : HexFormat.of().formatHex(text.getBytes()));
        }
        return result;
    }
}
