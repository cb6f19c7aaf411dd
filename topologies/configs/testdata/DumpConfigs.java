// Prints kafka-4.4.0.tsv: kind, name, type, default, valid values, static or dynamic.
//
//   java -cp 'kafka/libs/*' DumpConfigs.java > kafka-4.4.0.tsv
import java.util.*;
import java.util.stream.Collectors;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.server.config.AbstractKafkaConfig;
import org.apache.kafka.server.config.DynamicBrokerConfig;

public class DumpConfigs {
    public static void main(String[] args) throws Exception {
        var broker = keys("org.apache.kafka.server.config.DynamicConfig$Broker");
        broker.putAll(AbstractKafkaConfig.CONFIG_DEF.configKeys());
        print("broker", broker);
        print("group", keys("org.apache.kafka.coordinator.group.GroupConfig"));
        print("topic", keys("org.apache.kafka.storage.internals.log.LogConfig", "CONFIG"));
    }

    // keys are those of the named ConfigDef fields of a class, or of all of them.
    static Map<String, ConfigDef.ConfigKey> keys(String type, String... fields) throws Exception {
        var keys = new TreeMap<String, ConfigDef.ConfigKey>();
        for (var field : Class.forName(type).getDeclaredFields()) {
            if (ConfigDef.class.isAssignableFrom(field.getType()) && (fields.length == 0 || List.of(fields).contains(field.getName()))) {
                field.setAccessible(true);
                keys.putAll(((ConfigDef) field.get(null)).configKeys());
            }
        }
        return keys;
    }

    static void print(String kind, Map<String, ConfigDef.ConfigKey> keys) {
        for (var key : keys.values()) {
            boolean dynamic = !kind.equals("broker") || DynamicBrokerConfig.ALL_DYNAMIC_CONFIGS.contains(key.name);
            System.out.println(String.join("\t", kind, key.name, key.type.toString().toLowerCase(), text(key.defaultValue),
                Objects.toString(key.validator, ""), dynamic ? "dynamic" : "static"));
        }
    }

    static String text(Object value) {
        if (value == null || value == ConfigDef.NO_DEFAULT_VALUE) return "";
        if (value instanceof List<?> list) return list.stream().map(String::valueOf).collect(Collectors.joining(","));
        return value instanceof Class<?> type ? type.getName() : value.toString();
    }
}
