import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

import com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericFixed;
import org.apache.avro.generic.GenericRecord;
import org.apache.hadoop.conf.Configuration;
import org.apache.parquet.avro.AvroParquetReader;
import org.apache.parquet.io.LocalInputFile;

/** Prints the rows of all Parquet files below a directory as JSON lines, without logical types. */
public class JavaRows {
    public static void main(String[] args) throws Exception {
        var json = new ObjectMapper();
        var conf = new Configuration();
        conf.setBoolean("parquet.avro.add-list-element-records", false);
        for (Path file : Files.walk(Path.of(args[0])).filter(f -> f.toString().endsWith(".parquet")).toList()) {
            try (var rows = AvroParquetReader.<GenericRecord>builder(new LocalInputFile(file))
                    .withDataModel(GenericData.get()).withConf(conf).usePageChecksumVerification().build()) {
                for (GenericRecord row; (row = rows.read()) != null; ) {
                    System.out.write(json.writeValueAsBytes(plain(row)));
                    System.out.println();
                }
            }
        }
    }

    static Object plain(Object value) {
        var members = new TreeMap<String, Object>();
        if (value instanceof GenericRecord record) {
            record.getSchema().getFields().forEach(f -> members.put(f.name(), plain(record.get(f.pos()))));
            return members;
        } else if (value instanceof Map<?, ?> map) {
            map.forEach((k, v) -> members.put(k.toString(), plain(v)));
            return members;
        } else if (value instanceof List<?> list) {
            return list.stream().map(JavaRows::plain).toList();
        } else if (value instanceof GenericFixed fixed) {
            return fixed.bytes();
        } else if (value instanceof ByteBuffer buffer) {
            return new String(Base64.getEncoder().encode(buffer).array());
        }
        return value instanceof CharSequence ? value.toString() : value;
    }
}
