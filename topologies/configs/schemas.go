package configs

// RegistryGuard is the config that protects the topic of the schema registry.
const RegistryGuard = "schema.registry.guard"

const strategyPackage = "io.confluent.kafka.serializers.subject."

var strategies = []string{strategyPackage + "TopicNameStrategy", strategyPackage + "RecordNameStrategy", strategyPackage + "TopicRecordNameStrategy"}

var topicSchemas = Table{
	{Name: "confluent.key.schema.validation", Type: Boolean, Default: "false", Doc: "Whether a key must have the id of a schema of its subject. Null keys pass."},
	{Name: "confluent.key.subject.name.strategy", Type: String, Default: strategies[0], Values: strategies, Doc: "How the subject of a key is named."},
	{Name: "confluent.value.schema.validation", Type: Boolean, Default: "false", Doc: "Whether a value must have the id of a schema of its subject. Tombstones pass."},
	{Name: "confluent.value.subject.name.strategy", Type: String, Default: strategies[0], Values: strategies, Doc: "How the subject of a value is named."},
	{Name: "schema.payload.validation", Type: Boolean, Default: "false",
		Doc: "Whether a key or value whose id is validated must also fit its schema. By itself it turns on the validation of values. Kafka has no such config."},
	{Name: RegistryGuard, Type: Boolean, Default: "false",
		Doc: "Set by the schema registry on its topic, which then cannot be deleted, get partitions or have another cleanup.policy than compact. Kafka has no such config."},
}

// IsOfSchemas reports whether name is a topic config of the schema registry or its validation.
func IsOfSchemas(name string) bool {
	_, ok := topicSchemas.Find(name)
	return ok
}
