import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.apache.spark.sql.*;

/**
 * Runs each line of stdin in Spark. The answer is a JSON object for each row, or "!" and the
 * error, and then an empty line. A time has its type in front, so that it differs from text.
 * The first argument is a directory for Spark's files and for the Iceberg catalog "iceberg". Each
 * further one is NAME=LOCATION, another catalog: the URL of a REST catalog, with ,ID:SECRET if it
 * requires OAuth2, or else a directory of tables.
 */
public class Sql {
  public static void main(String[] args) throws IOException {
    var spark = SparkSession.builder().master("local[1]").config(Map.<String, Object>ofEntries(
        Map.entry("spark.ui.enabled", false),
        Map.entry("spark.log.level", "OFF"),
        Map.entry("spark.driver.host", "127.0.0.1"),
        Map.entry("spark.driver.bindAddress", "127.0.0.1"),
        Map.entry("spark.local.dir", args[0]),
        Map.entry("spark.sql.warehouse.dir", args[0] + "/warehouse"),
        Map.entry("spark.sql.shuffle.partitions", 1),
        Map.entry("spark.sql.session.timeZone", "UTC"),
        Map.entry("spark.sql.datetime.java8API.enabled", true),
        Map.entry("spark.sql.codegen.wholeStage", false),
        Map.entry("spark.sql.parquet.outputTimestampType", "TIMESTAMP_MICROS"),
        Map.entry("spark.sql.extensions", "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions"),
        Map.entry("spark.sql.catalog.iceberg", "org.apache.iceberg.spark.SparkCatalog"),
        Map.entry("spark.sql.catalog.iceberg.type", "hadoop"),
        Map.entry("spark.sql.catalog.iceberg.warehouse", args[0] + "/iceberg"))).getOrCreate();
    for (int i = 1; i < args.length; i++) addCatalog(spark.conf(), args[i].split("[=,]"));
    var times = Map.of(
        "timestampFormat", "'timestamp 'yyyy-MM-dd'T'HH:mm:ss.SSSSSSXXX",
        "timestampNTZFormat", "'timestamp 'yyyy-MM-dd'T'HH:mm:ss.SSSSSS",
        "dateFormat", "'date 'yyyy-MM-dd");
    var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var out = new PrintWriter(System.out, false, StandardCharsets.UTF_8);
    for (String line; (line = in.readLine()) != null; out.println(), out.flush()) {
      try {
        var rows = spark.sql(line);
        if (rows.columns().length > 0) {
          rows.select(functions.to_json(functions.struct("*"), times)).collectAsList().forEach(row -> out.println(row.getString(0)));
        }
      } catch (Throwable e) {
        var cause = e;
        while (cause.getCause() != null) cause = cause.getCause();
        out.println(("!" + e + (cause == e ? "" : ": " + cause)).replace('\n', ' '));
      }
    }
    System.exit(0);
  }

  static void addCatalog(RuntimeConfig conf, String[] parts) {
    var key = "spark.sql.catalog." + parts[0];
    var rest = parts[1].startsWith("http");
    conf.set(key, "org.apache.iceberg.spark.SparkCatalog");
    conf.set(key + ".cache-enabled", false); // others write to these tables
    conf.set(key + ".type", rest ? "rest" : "hadoop");
    conf.set(key + (rest ? ".uri" : ".warehouse"), parts[1]);
    if (parts.length > 2) conf.set(key + ".credential", parts[2]);
  }
}
