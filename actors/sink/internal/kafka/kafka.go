// Package kafka is the kafka sink: it writes to a Kafka cluster through franz-go, or
// to the topics of its own cluster without a socket.
package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// kafka writes events to topics of a Kafka cluster through franz-go. A batch
// counts when every record of it is acknowledged or refused for good; otherwise
// all of it comes again.
type kafka struct {
	route   *kafkaRoute
	writer  *clientprops.Writer
	monitor *kafkaclient.Monitor
	env     api.Env
	loops   loopWarning
}

// New makes a kafka sink. topics is nil on a node without a broker.
func New(s topologies.Settings, env api.Env, topics Topics) (api.Sink, error) {
	route, c, err := readKafka(s)
	if err != nil || env.ValidateOnly {
		return nil, err
	}
	if env.VerifyOnly {
		return newVerifier(route, c), nil
	}
	route.log, route.spread = env.Log, c.Spread
	for _, r := range c.Remarks {
		env.Log.Warn("kafka setting", "remark", r)
	}
	if topics != nil && !c.Secured() && topics.Here(strings.Join(c.Servers, ",")) {
		return newKafkaHere(route, s.String("kafka.producer.compression.type"), s.String("kafka.producer.client.id"), env, topics)
	}
	c.Through(nil)
	c.Options = append(c.Options, kgo.RecordPartitioner(c.Partitioner()), kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(kafkaclient.UnknownTopicRetries))
	writer, err := c.Writer()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Name(), err)
	}
	monitor, err := kafkaclient.Watch(c.Options, env.Log)
	if err != nil {
		writer.Close()
		return nil, fmt.Errorf("%s: %w", s.Name(), err)
	}
	env.Counters.ConnectionCreated.Add(1)
	return &kafka{route: route, writer: writer, monitor: monitor, env: env}, nil
}

func (k *kafka) Problem() *api.Problem { return (*api.Problem)(k.monitor.Problem()) }

// Abandon lets go of the connections of a sink whose run has failed.
func (k *kafka) Abandon() { _ = k.Close() }

// Deliver writes batch and waits until each record is acknowledged, or known to
// be one that the cluster never takes.
func (k *kafka) Deliver(ctx context.Context, batch *api.Batch) error {
	type event struct {
		slab *record.Slab
		i    int
	}
	k.route.sendTime = k.env.Faults.Now().UnixMilli()
	records, events := make([]*kgo.Record, 0, batch.Len()), make([]event, 0, batch.Len())
	err := batch.Each(func(s *record.Slab, i int) error {
		r, err := k.route.record(s, i)
		if never, ok := errors.AsType[*undeliverable](err); ok {
			k.env.DeadLetter(s, i, never.code, never.reason)
			return nil
		}
		if err == nil {
			k.loops.warn(k.route, k.env, s, i, r.Topic)
			records, events = append(records, r), append(events, event{s, i})
		}
		return err
	})
	if err != nil {
		return err
	}
	written := k.monitor.Writing(k.writer.Progress)
	failed := k.writer.Write(ctx, records)
	written()
	for r, err := range failed {
		if clientprops.Refusal(err) == "" {
			return fmt.Errorf("produce to %s: %w", r.Topic, clientprops.Explain(err))
		}
	}
	if len(failed) == 0 {
		return nil
	}
	for i, r := range records {
		if err := failed[r]; err != nil {
			k.env.DeadLetter(events[i].slab, events[i].i, clientprops.Refusal(err), fmt.Sprintf("produce to %s: %v", r.Topic, err))
		}
	}
	return nil
}

// Close ends the writer; nothing is on its way between two calls of Deliver.
func (k *kafka) Close() error {
	k.monitor.Close()
	k.writer.Close()
	k.env.Counters.ConnectionClosed.Add(1)
	return nil
}

// loopWarning tells once of Flume's documented trap: a Kafka source writes the
// header that this sink obeys, and events go round in circles.
type loopWarning bool

func (given *loopWarning) warn(route *kafkaRoute, env api.Env, s *record.Slab, i int, topic string) {
	if bool(*given) || !route.override || topic == route.topic {
		return
	}
	if _, offset := s.Header(i, "offset"); offset {
		*given = true
		env.Log.Warn("events loop back to the topic that a Kafka source read them from; set allowTopicOverride = false, or the source's setTopicHeader = false",
			slog.String("topic", topic))
	}
}

// anyPartition marks an event that names no partition.
const anyPartition = clientprops.AnyPartition

// kafkaRoute says what record an event becomes.
type kafkaRoute struct {
	log             *slog.Logger
	servers, acks   string
	topic           string
	escapes         *escape.Escaper // of the topic; nil: it holds none
	override        bool
	topicHeader     string
	partitionHeader string
	partition       int32 // anyPartition: none is set
	spread          clientprops.Spread
	timestampHeader string
	sendTime        int64       // ms: when the delivery in progress began
	untimed         bool        // the log has heard that it held no time
	headers         [][2]string // event header, Kafka header
	flumeFormat     bool

	plainTopic, expanded, encoded []byte // memory of event and value
}

func newKafkaRoute(s topologies.Settings) (*kafkaRoute, error) {
	r := &kafkaRoute{
		servers: s.String("kafka.bootstrap.servers"), acks: s.String("kafka.producer.acks"),
		topic: s.String("kafka.topic"), override: s.Bool("allowTopicOverride"), topicHeader: s.String("topicHeader"),
		partitionHeader: s.String("partitionIdHeader"), partition: anyPartition, timestampHeader: s.String("timestampHeader"),
		flumeFormat: s.Bool("useFlumeEventFormat"),
	}
	r.plainTopic = []byte(r.topic)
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
	time      int64  // ms: of timestampHeader, else when it is sent
}

// event says where record i goes.
func (k *kafkaRoute) event(s *record.Slab, i int, e *kafkaEvent) error {
	*e = kafkaEvent{topic: k.plainTopic, partition: k.partition, time: k.sendTime}
	if named, ok := s.Header(i, k.topicHeader); ok && k.override && len(named) > 0 {
		e.topic = named
	} else if k.escapes != nil {
		topic, err := k.escapes.Expand(k.expanded[:0], s, i, time.Now())
		if err != nil {
			return &undeliverable{"topic", err.Error()}
		}
		k.expanded, e.topic = topic, topic
	}
	if key, ok := s.Header(i, "key"); ok {
		if e.key = key; key == nil {
			e.key = []byte{}
		}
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
	}
	return nil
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

// value is that of record i, good until the next call.
func (k *kafkaRoute) value(s *record.Slab, i int) []byte {
	if !k.flumeFormat {
		return s.Body(i)
	}
	k.encoded = s.AppendFlumeEvent(k.encoded[:0], i)
	return k.encoded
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
	r := &kgo.Record{
		Topic: topic, Partition: e.partition, Timestamp: time.UnixMilli(e.time),
		Key: slices.Clone(e.key), Value: slices.Clone(k.value(s, i)),
	}
	for _, h := range k.headers {
		if v, ok := s.Header(i, h[0]); ok {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: h[1], Value: slices.Clone(v)})
		}
	}
	return r, nil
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
		s.Fail("kafka.producer.transactional.id", "the sink does not use Kafka transactions; remove this property")
		err = s.Err()
	}
	return route, c, err
}
