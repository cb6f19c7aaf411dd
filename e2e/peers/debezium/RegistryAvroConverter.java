import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.utils.converter.avro.AvroData;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.HashMap;
import java.util.Map;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.errors.DataException;
import org.apache.kafka.connect.storage.Converter;

/**
 * Stands in for Confluent's AvroConverter, which is not on Maven Central. Apicurio's AvroData
 * makes the schema and the datum; this class registers the schema and writes its id.
 */
public class RegistryAvroConverter implements Converter {
  private final AvroData data = new AvroData(100);
  private final ObjectMapper json = new ObjectMapper();
  private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  private final Map<String, Integer> ids = new HashMap<>();
  private String url, suffix;

  @Override
  public void configure(Map<String, ?> config, boolean isKey) {
    url = (String) config.get("schema.registry.url");
    suffix = isKey ? "-key" : "-value";
  }

  @Override
  public byte[] fromConnectData(String topic, Schema schema, Object value) {
    if (value == null) return null;
    var avro = data.fromConnectSchema(schema);
    var out = new ByteArrayOutputStream();
    try {
      out.write(0);
      new DataOutputStream(out).writeInt(register(topic + suffix, avro.toString()));
      new GenericDatumWriter<>(avro).write(data.fromConnectData(schema, value), EncoderFactory.get().directBinaryEncoder(out, null));
    } catch (IOException | InterruptedException e) {
      throw new DataException(e);
    }
    return out.toByteArray();
  }

  private int register(String subject, String schema) throws IOException, InterruptedException {
    if (!ids.containsKey(subject + schema)) {
      var request = HttpRequest.newBuilder(URI.create(url + "/subjects/" + subject + "/versions")).header("Content-Type", "application/json")
          .POST(HttpRequest.BodyPublishers.ofString(json.writeValueAsString(Map.of("schema", schema))));
      var response = http.send(request.build(), HttpResponse.BodyHandlers.ofString());
      if (response.statusCode() != 200) throw new IOException("register " + schema + ": " + response.body());
      ids.put(subject + schema, json.readTree(response.body()).get("id").asInt());
    }
    return ids.get(subject + schema);
  }

  @Override
  public SchemaAndValue toConnectData(String topic, byte[] value) {
    throw new UnsupportedOperationException("for sources only");
  }
}
