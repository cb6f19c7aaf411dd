package jvm

import (
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// WithSafeKafkaDefaults gives Flume's own Kafka source or sink, which a custom class of the client
// makes run, the acks and isolation level of sluice's. Idempotence stays off: Flume's client fails
// where a setting or the broker excludes it.
func WithSafeKafkaDefaults(s topologies.Settings) topologies.Settings {
	class, _ := javaclass.Of(s.Kind())
	native, ok := kinds.Lookup(s.Kind().Category, "kafka")
	if !ok || class.Name != native.Class {
		return s
	}
	asNative := topologies.NewSettings(native, s.Name(), s.Values())
	for _, name := range []string{"kafka.producer.acks", "kafka.consumer.isolation.level"} {
		if _, declared := native.Property(name); declared && asNative.Written(name) == "" {
			s = s.With(name, topologies.Value{Text: asNative.String(name)})
		}
	}
	return s
}
