package kafka

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// anyPartition marks an event that names no partition.
const anyPartition = clientprops.AnyPartition

// kafkaRoute says what record an event becomes.
type kafkaRoute struct {
	log             *slog.Logger
	servers, acks   string
	topic           string
	escapes         *escape.Escaper // of the topic; nil: it holds none
	override        bool
	mirrors         bool // the topic that an event was read from overrides topic, too
	topicHeader     string
	originMark      string // of topicHeader
	partitionHeader string
	partition       int32 // anyPartition: none is set
	spread          clientprops.Spread
	timestampHeader string
	sendTime        int64       // ms: when the delivery in progress began
	untimed         bool        // the log has heard that it held no time
	headers         [][2]string // event header, Kafka header
	flumeFormat     bool

	plainTopic, expanded, encoded []byte // memory of event and value
	restorer                      recordfield.Restorer
}

func newKafkaRoute(s topologies.Settings) (*kafkaRoute, error) {
	r := &kafkaRoute{
		servers: s.String("kafka.bootstrap.servers"), acks: s.String("kafka.producer.acks"),
		topic: s.String("kafka.topic"), override: s.Bool("allowTopicOverride"), topicHeader: s.String("topicHeader"),
		partitionHeader: s.String("partitionIdHeader"), partition: anyPartition, timestampHeader: s.String("timestampHeader"),
		flumeFormat: s.Bool("useFlumeEventFormat"),
	}
	r.plainTopic = []byte(r.topic)
	r.mirrors = s.Has("allowTopicOverride") || s.Written("kafka.topic") == ""
	r.originMark = recordfield.OriginMark(r.topicHeader)
	if r.servers == "" {
		s.Fail("kafka.bootstrap.servers", "it is required: a comma-separated list of host:port")
	}
	if s.Has("defaultPartitionId") {
		r.partition = int32(s.Int("defaultPartitionId"))
	}
	for _, name := range s.Keys("header.") {
		r.headers = append(r.headers, [2]string{name, s.String("header." + name)})
	}
	if strings.Contains(r.topic, "%") {
		e, err := escape.NewEscaper(r.topic, escape.EscapeOptions{})
		if err != nil {
			s.Fail("kafka.topic", err.Error())
		}
		r.escapes = e
	} else if err := controller.CheckName(r.topic); err != nil {
		s.Fail(cmp.Or(s.Written("kafka.topic"), "kafka.topic"), err.Error())
	}
	return r, s.Err()
}

// String is all of the route that says where an event goes.
func (r *kafkaRoute) String() string {
	way := fmt.Sprintf("%q %t %q %q %d", r.topic, r.override, r.topicHeader, r.partitionHeader, r.partition)
	if r.spread != clientprops.ByKey {
		way += fmt.Sprintf(" spread %d", r.spread)
	}
	return way
}

// undeliverable is an event that no retry will deliver.
type undeliverable struct{ code, reason string }

func (u *undeliverable) Error() string { return u.reason }

// kafkaEvent is where an event goes. Its bytes are the slab's or the route's.
type kafkaEvent struct {
	topic     []byte
	key       []byte // nil: none
	partition int32  // or anyPartition
	time      int64  // ms: of timestampHeader, else of the record that it was, else when it is sent
}

// event says where record i goes.
func (k *kafkaRoute) event(s *record.Slab, i int, e *kafkaEvent) error {
	*e = kafkaEvent{topic: k.plainTopic, partition: k.partition, time: k.sendTime}
	if named := k.namedTopic(s, i); len(named) > 0 {
		e.topic = named
	} else if k.escapes != nil {
		topic, err := k.escapes.Expand(k.expanded[:0], s, i, time.Now())
		if err != nil {
			return &undeliverable{"topic", err.Error()}
		}
		k.expanded, e.topic = topic, topic
	}
	if key, ok := s.Header(i, "key"); ok {
		e.key = recordfield.NotNull(key)
	}
	if k.partitionHeader != "" {
		if text, ok := s.Header(i, k.partitionHeader); ok {
			n, err := strconv.ParseInt(string(text), 10, 32)
			if err != nil || n < 0 {
				return &undeliverable{"partition", fmt.Sprintf("header %s=%q is not a partition number", k.partitionHeader, text)}
			}
			e.partition = int32(n)
		}
	}
	if at, ok := k.headerTime(s, i); ok {
		e.time = at
	} else if at, ok := recordfield.Timestamp(s, i); ok {
		e.time = at
	}
	return nil
}

// namedTopic is the topic that a header of record i chooses, if any. What the reader of a topic
// has put there says where the event came from: to obey it would write back into the input.
func (k *kafkaRoute) namedTopic(s *record.Slab, i int) []byte {
	if !k.override {
		return nil
	}
	named, _ := s.Header(i, k.topicHeader)
	if origin, _ := s.Header(i, k.originMark); !k.mirrors && bytes.Equal(named, origin) {
		return nil
	}
	return named
}

// headerTime is the time in ms that a header of record i tells. One that cannot
// be read counts as none, as in Flume.
func (k *kafkaRoute) headerTime(s *record.Slab, i int) (ms int64, ok bool) {
	if k.timestampHeader == "" {
		return 0, false
	}
	text, ok := s.Header(i, k.timestampHeader)
	if !ok {
		return 0, false
	}
	if ms, ok := eventtime.Header(text, time.Local); ok && ms >= 0 {
		return ms, true
	}
	if !k.untimed {
		k.untimed = true
		k.log.Warn("timestamp header is not a time since 1970; using the send time for such events", "header", k.timestampHeader, "value", string(text))
	}
	return 0, false
}

// value is that of record i, good until the next call. It is nil for a tombstone.
func (k *kafkaRoute) value(s *record.Slab, i int) []byte {
	value := recordfield.Value(s, i)
	if !k.flumeFormat || value == nil {
		return value
	}
	k.encoded = s.AppendFlumeEventWithout(k.encoded[:0], i, recordfield.IsAdded)
	return k.encoded
}

// recordHeaders are those that record i had in its topic, and those that the settings name.
// They use the memory of scratch and of s.
func (k *kafkaRoute) recordHeaders(scratch []record.RecordHeader, s *record.Slab, i int) []record.RecordHeader {
	headers := k.restorer.AppendHeaders(scratch[:0], s, i)
	restored := len(headers)
	for _, h := range k.headers {
		value, ok := s.Header(i, h[0])
		if !ok {
			continue
		}
		sameName := func(r record.RecordHeader) bool { return r.Name == h[1] }
		same := func(r record.RecordHeader) bool { return sameName(r) && bytes.Equal(r.Value, value) }
		if slices.ContainsFunc(headers[:restored], same) {
			continue
		}
		kept := len(slices.DeleteFunc(headers[:restored], sameName))
		headers = slices.Delete(headers, kept, restored)
		restored = kept
		headers = append(headers, record.RecordHeader{Name: h[1], Value: recordfield.NotNull(value)})
	}
	return headers
}

// record is record i for franz-go, which keeps it for a while.
func (k *kafkaRoute) record(s *record.Slab, i int) (*kgo.Record, error) {
	var e kafkaEvent
	if err := k.event(s, i, &e); err != nil {
		return nil, err
	}
	topic := string(e.topic)
	if err := controller.CheckName(topic); err != nil {
		return nil, &undeliverable{"topic", err.Error()}
	}
	return &kgo.Record{
		Topic: topic, Partition: e.partition, Timestamp: time.UnixMilli(e.time),
		Key: slices.Clone(e.key), Value: slices.Clone(k.value(s, i)),
		Headers: recordfield.CloneHeaders(k.recordHeaders(nil, s, i)),
	}, nil
}

// loopGuard keeps events out of the topic that they were read from. Validation misses such a
// loop where the source and the sink have different addresses for one cluster.
type loopGuard struct {
	// cluster asks for the id of the sink's cluster. It is nil for the node's own, whose addresses
	// the agent has compared.
	cluster func(context.Context) (id string, err error)
	// chosen says that the user has decided where events go. Two clusters can have one id, so
	// there must be such a way out.
	chosen bool

	id     string
	asked  bool // for id
	warned bool
}

// check fails if event i must not be written to topic.
func (g *loopGuard) check(ctx context.Context, route *kafkaRoute, s *record.Slab, i int, topic string) error {
	origin, known := s.Header(i, route.originMark)
	_, fromKafka := s.Header(i, "offset")
	returns := known && string(origin) == topic || !known && fromKafka && route.override && topic != route.topic
	if !returns {
		return nil
	}
	from, known := s.Header(i, recordfield.ClusterMark)
	if !known || g.cluster == nil {
		g.warn(route.log, topic)
		return nil
	}
	if !g.asked {
		id, err := g.cluster(ctx)
		if err != nil {
			return err
		}
		g.id, g.asked = id, true
	}
	switch {
	case string(from) != g.id:
		return nil
	case g.chosen:
		g.warn(route.log, topic)
		return nil
	}
	return fmt.Errorf("events would loop: they were read from topic %s of this cluster (%s); set another kafka.topic, "+
		"or allowTopicOverride = true if two clusters have that id", topic, g.id)
}

func (g *loopGuard) warn(log *slog.Logger, topic string) {
	if !g.warned {
		g.warned = true
		log.Warn("events go to the topic that they were read from, and loop if the cluster is the same too; "+
			"then set another kafka.topic, and allowTopicOverride = false", "topic", topic)
	}
}
