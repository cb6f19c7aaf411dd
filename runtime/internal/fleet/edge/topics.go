package edge

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/kafka"
)

// topicMaxAge is how long a sink goes by a topic's partitions and configs. The node checks ACLs on each batch.
const topicMaxAge = 10 * time.Second

// maxThrottle lets a host notice that a quota was raised.
const maxThrottle = 5 * time.Minute

// Topics are the cluster's topics for the host's Kafka sinks, which write to them as they do on a node.
type Topics struct {
	// Its methods also tell a sink that it runs on a host, whose disk can be restored without the topics.
	*topicCounts
	link *Link
	// throttledUntil is the end of a quota's delay that was longer than a call may take.
	throttledUntil atomic.Pointer[time.Time]

	mu    sync.Mutex
	known map[string]knownTopic
}

type knownTopic struct {
	fleet.TopicInfo
	conn *conn
	at   time.Time
}

// adjustToClock widens the limits on timestamps by the error of the host's clock, so that the
// sink makes no dead letter of a record that the topic takes.
func (k *knownTopic) adjustToClock() {
	skew := time.Since(time.UnixMilli(k.NowMs)).Round(time.Minute)
	if k.NowMs = 0; skew > 0 && k.TimestampBefore >= 0 {
		k.TimestampBefore += skew
	} else if skew < 0 && k.TimestampAfter >= 0 {
		k.TimestampAfter -= skew
	}
}

// NewTopics returns the topics behind l.
func NewTopics(l *Link, ledger *Ledger) *Topics {
	return &Topics{topicCounts: &ledger.topics, link: l, known: map[string]knownTopic{}}
}

// Here implements producer.Topics.
func (*Topics) Here(servers string) bool { return strings.TrimSpace(servers) == kafka.InsideAddr }

// Feeder implements producer.Topics.
func (t *Topics) Feeder(ctx context.Context) (int64, error) {
	c, err := t.link.current(ctx)
	if err != nil {
		return 0, err
	}
	return c.welcome.FirstProducer + rand.Int64N(fleet.ProducersPerHost), nil
}

// Topic implements producer.Topics.
func (t *Topics) Topic(ctx context.Context, name string) (producer.Topic, error) {
	if err := controller.CheckName(name); err != nil {
		return producer.Topic{}, fmt.Errorf("%w: %w", producer.ErrNoTopic, err)
	}
	if wait := t.throttled(); wait > 0 && !backoff.Sleep(ctx, wait) {
		return producer.Topic{}, ctx.Err()
	}
	c, err := t.link.current(ctx)
	if err != nil {
		return producer.Topic{}, err
	}
	k := t.lookup(name)
	if k.conn != c || time.Since(k.at) > topicMaxAge {
		k = knownTopic{conn: c, at: time.Now()}
		if err := c.callInTurn(ctx, fleet.OpTopic, fleet.Partition{Topic: name}, nil, &k.TopicInfo); fleet.IsRefusal(err) {
			return producer.Topic{}, fmt.Errorf("%w: %w", producer.ErrNoTopic, err)
		} else if err != nil {
			return producer.Topic{}, err
		}
		k.adjustToClock()
		t.mu.Lock()
		t.known[name] = k
		t.mu.Unlock()
	}
	return producer.Topic{ID: k.ID, Partitions: k.Partitions}, nil
}

// throttled is how long the sinks still have to wait.
func (t *Topics) throttled() time.Duration {
	if until := t.throttledUntil.Load(); until != nil {
		return time.Until(*until)
	}
	return 0
}

func (t *Topics) lookup(name string) knownTopic {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.known[name]
}

// Target implements producer.Topics, for a topic that Topic has found.
func (t *Topics) Target(id partition.ID) (producer.Target, error) {
	k := t.lookup(id.Topic)
	return target{t, k.conn, id, k.TopicInfo}, nil
}

// target is a partition over one connection. After a reconnect it differs, so the sink asks again how far it got.
type target struct {
	topics *Topics
	conn   *conn
	id     partition.ID
	info   fleet.TopicInfo
}

func (t target) Config() partition.Config {
	i := t.info
	return partition.Config{MaxMessageBytes: i.MaxMessageBytes, Compact: i.Compact, LogAppendTime: i.LogAppendTime, TimestampBefore: i.TimestampBefore, TimestampAfter: i.TimestampAfter, Schemas: i.Schemas}
}

func (t target) Fed(ctx context.Context, producer int64) (position int64, err error) {
	err = t.conn.callInTurn(ctx, fleet.OpPosition, fleet.Partition{Topic: t.id.Topic, Index: t.id.Index, Producer: producer}, nil, &position)
	return position, err
}

func (t target) Append(a partition.Append) { t.AppendContext(context.Background(), a) }

// AppendContext is Append, which fails if ctx ends before all of the batch has been sent.
func (t target) AppendContext(ctx context.Context, a partition.Append) {
	done := func(err error) { a.Done(partition.Appended{Base: -1, LogAppendTime: -1, LogStart: -1, Err: err}) }
	task.Go(task.Logged(t.topics.link.log, "append", done), func() {
		var throttle time.Duration
		err := t.conn.callInTurn(ctx, fleet.OpAppend, fleet.Partition{Topic: t.id.Topic, Index: t.id.Index, AcksAll: a.All}, a.Batch, &throttle)
		if throttle > 0 {
			t.topics.throttledUntil.Store(new(time.Now().Add(min(throttle, maxThrottle))))
		}
		done(err)
	})
}

const busyAttempts = 10

var whileBusy = backoff.Policy{Min: 50 * time.Millisecond, Max: 2 * time.Second}

// callInTurn is call within fleet.MaxCalls.
func (c *conn) callInTurn(ctx context.Context, op fleet.Op, p fleet.Partition, data []byte, result any) error {
	if err := c.slots.Acquire(ctx); err != nil {
		return err
	}
	defer c.slots.Release()
	return backoff.Retry(ctx, whileBusy.Times(busyAttempts).On(errBusy), func() error { return c.call(ctx, op, p, data, result) })
}

// Registry reads the cluster's built-in schema registry, with the ACLs of the host's principal.
func (t *Topics) Registry() *schema.Client {
	return schema.ReadOnly(func(ctx context.Context, path string) ([]byte, error) {
		var answer schema.Relayed
		c, err := t.link.current(ctx)
		if err == nil {
			err = c.callInTurn(ctx, fleet.OpSchema, fleet.Partition{}, []byte(path), &answer)
		}
		switch path, _, _ := strings.Cut(path, "?"); {
		case answer.Incomplete:
			err = fmt.Errorf("it %w", schema.ErrIncomplete)
		case answer.Forbidden() && (strings.HasSuffix(path, "/subjects") || strings.HasSuffix(path, "/ids")):
			return []byte("[]"), nil // it may read the subjects of its topics, so the id is in none of them
		}
		return answer.Result(err)
	})
}
