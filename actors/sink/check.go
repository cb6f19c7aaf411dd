package sink

import (
	"log/slog"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// checkers read the settings of a sink as its maker does, and touch nothing.
var checkers = map[string]func(topologies.Settings, Env) error{
	"avro":      func(s topologies.Settings, env Env) error { _, err := readAvroSettings(s, env); return err },
	"file_roll": func(s topologies.Settings, env Env) error { _, _, err := readFileRoll(s, env); return err },
	"hdfs":      func(s topologies.Settings, env Env) error { _, err := readHDFSSettings(s, env); return err },
	"http":      func(s topologies.Settings, env Env) error { _, err := readHTTPSettings(s, env); return err },
	"kafka":     func(s topologies.Settings, _ Env) error { _, _, err := readKafka(s); return err },
	"logger":    func(s topologies.Settings, env Env) error { _, err := newLogger(s, env); return err },
	"null":      func(s topologies.Settings, env Env) error { _, err := newNull(s, env); return err },
	"thrift":    func(s topologies.Settings, env Env) error { _, _, err := readThriftSettings(s, env); return err },
}

// Check says why a sink with these settings could never start. What else it finds
// stands in the Failures of s.
func Check(s topologies.Settings, compat bool) error {
	kind := s.Kind()
	if kind == nil || checkers[kind.Name] == nil {
		return nil
	}
	return checkers[kind.Name](s, Env{Log: slog.New(slog.DiscardHandler), Compat: compat, Counters: new(Counters)})
}

// CheckGroup is Check for what lets the sinks of a group take turns.
func CheckGroup(processor string, s topologies.Settings, sinks []string, compat bool) error {
	_, err := newProcessor(processor, s, sinks, compat)
	return err
}

// readKafka is where the events of a Kafka sink go, and its client's settings.
func readKafka(s topologies.Settings) (*kafkaRoute, *clientprops.Client, error) {
	route, err := newKafkaRoute(s)
	if err != nil {
		return nil, nil, err
	}
	c, err := clientprops.Of(clientprops.Producer, s, "kafka.producer.",
		clientprops.Setting{Name: "bootstrap.servers", Value: route.servers},
		clientprops.Setting{Name: "acks", Value: route.acks})
	if err == nil && c.TransactionalID != "" {
		s.Fail("kafka.producer.transactional.id", "the sink commits by itself; leave it out")
		err = s.Err()
	}
	return route, c, err
}
