// Package kafka is the kafka sink: it writes to a Kafka cluster through franz-go, or
// to the topics of its own cluster without a socket.
package kafka

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/sink/api"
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
	loops   loopGuard
}

// New makes a kafka sink. topics is nil on a node without a broker.
func New(s topologies.Settings, env api.Env, topics producer.Topics) (api.Sink, error) {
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
	writer.Log = env.Log
	monitor, err := kafkaclient.Watch(c.Options, env.Log)
	if err != nil {
		writer.Close()
		return nil, fmt.Errorf("%s: %w", s.Name(), err)
	}
	env.Counters.ConnectionCreated.Add(1)
	loops := loopGuard{cluster: monitor.Cluster, chosen: env.Compat || s.Has("allowTopicOverride")}
	return &kafka{route: route, writer: writer, monitor: monitor, env: env, loops: loops}, nil
}

func (k *kafka) Problem() *api.Problem { return k.monitor.Problem() }

// Abandon lets go of the connections of a sink whose run has failed.
func (k *kafka) Abandon() { _ = k.Close() }

// Deliver writes batch and waits until each record is acknowledged, or known to
// be one that the cluster never takes.
func (k *kafka) Deliver(ctx context.Context, batch *api.Batch) error {
	type event struct {
		slab *record.Slab
		i    int
	}
	k.route.sendTime = k.env.Internal.Faults.Now().UnixMilli()
	records, events := make([]*kgo.Record, 0, batch.Len()), make([]event, 0, batch.Len())
	err := batch.Each(func(s *record.Slab, i int) error {
		r, err := k.route.record(s, i)
		if never, ok := errors.AsType[*undeliverable](err); ok {
			k.env.DeadLetter(s, i, never.code, never.reason)
			return nil
		}
		if err != nil {
			return err
		}
		records, events = append(records, r), append(events, event{s, i})
		return k.loops.check(ctx, k.route, s, i, r.Topic)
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
