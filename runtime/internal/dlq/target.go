package dlq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// target is where a redrive sends letters.
type target interface {
	fmt.Stringer
	batchMax() (letters, bytes int)
	// send returns nil when the letters may be deleted. With an error, failed says which may
	// not; nil is all.
	send(ctx context.Context, letters []deadletter.Letter) (failed []bool, err error)
	close()
}

// isRefusal reports whether err is about the events that were sent, so that others may pass.
func isRefusal(err error) bool {
	return slices.ContainsFunc([]error{source.ErrMasking, channel.ErrTooLarge, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord},
		func(refusal error) bool { return errors.Is(err, refusal) })
}

func (s *Service) target(ctx context.Context, queue deadletter.Name, request admin.DeadLetterRedrive, dial Dial, peers *peerhttp.Network) (target, error) {
	owner, runs := s.agents(queue.Agent)
	if request.Topic == "" && !queue.Source && (!runs || owner.Components.TopicSink(queue.Component) != nil) {
		to := clusterSink{s, peers, queue}
		if _, err := to.deliver(ctx, nil); err == nil {
			return &topicSinkTarget{sink: queue.Component, queue: s.store.Queue(queue), deliver: to.deliver}, nil
		}
	}
	var from source.Ref
	if runs && queue.Source {
		from, runs = owner.Components.Source(queue.Component)
	}
	switch {
	case request.Topic != "" && queue.Source && !request.Unredacted && (!runs || from.Masks()):
		return nil, invalid("the letters of source %s may hold data that its interceptors would mask, and a topic gets them as they are; "+
			"redrive them without a topic, or confirm with --unredacted", queue.Component)
	case request.Topic != "":
		return newTopicTarget(ctx, request.Topic, dial)
	case !runs:
		return nil, invalid("node %s does not run %s of agent %s; deploy it again, placed on that node, wait for its failover, or redrive into a topic (--topic)", s.node, queue.Component, queue.Agent)
	case queue.Source:
		return &sourceTarget{source: from, unredacted: request.Unredacted}, nil
	}
	to, err := owner.Components.RedriveChannel(queue.Component)
	if err != nil {
		return nil, invalid("%w", err)
	}
	return sinkTarget{owner, queue.Component, to}, nil
}

// sinkTarget is the channel of the sink that gave up a letter.
type sinkTarget struct {
	agent   *agent.Agent
	sink    string      // that the queue is named for; a group's letters may be of others
	channel channel.Ref // of that sink
}

func (t sinkTarget) String() string { return "channel " + t.channel.Name() }

// batchMax leaves room for the channel's sources.
func (t sinkTarget) batchMax() (letters, bytes int) {
	return min(batchLetters, max(1, t.channel.Capacity()/2)), batchBytes
}

func (t sinkTarget) close() {}

func (t sinkTarget) send(ctx context.Context, letters []deadletter.Letter) ([]bool, error) {
	sink := cmp.Or(letters[0].Sink, t.sink)
	if !t.agent.Components.InOneGroup(sink, t.sink) {
		sink = t.sink // it has left the group, or was renamed
	}
	return nil, t.agent.Components.RedriveToSink(ctx, sink, letters)
}

// sourceTarget is the interceptors, selector and channels of a source.
type sourceTarget struct {
	source     source.Ref
	unredacted bool
	redriver   *source.Redriver // made on first use, as it may start a JVM
}

func (t *sourceTarget) String() string { return "the interceptors of source " + t.source.Name() }

func (t *sourceTarget) batchMax() (letters, bytes int) { return batchLetters, batchBytes }

func (t *sourceTarget) close() {
	if t.redriver != nil {
		t.redriver.Close()
	}
}

func (t *sourceTarget) send(ctx context.Context, letters []deadletter.Letter) (_ []bool, err error) {
	if t.redriver == nil {
		if t.redriver, err = t.source.Redriver(ctx); err != nil {
			return nil, err
		}
		t.redriver.Unredacted = t.unredacted
	}
	return nil, t.redriver.Send(letters)
}

// topicTarget is a topic of the node's cluster.
type topicTarget struct {
	topic       string
	client      *kgo.Client
	closeClient func()
}

const (
	produceTimeout = 30 * time.Second
	// recordMax leaves it to the topic to say what is too large.
	recordMax = 64 << 20
)

func newTopicTarget(ctx context.Context, topic string, dial Dial) (target, error) {
	client, err := dial(kgo.RecordDeliveryTimeout(produceTimeout), kgo.ProducerBatchMaxBytes(recordMax), kgo.ProducerLinger(0))
	if err != nil {
		return nil, err
	}
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	response, err := request.RequestWith(ctx, client)
	if err == nil && len(response.Topics) == 1 {
		err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
	}
	if err == nil {
		return &topicTarget{topic, client, sync.OnceFunc(client.Close)}, nil
	}
	client.Close()
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, notFound("there is no topic %.250q; create it with sluice topic create", topic)
	}
	return nil, fmt.Errorf("topic %.250q: %w", topic, err)
}

func (t *topicTarget) String() string { return "topic " + t.topic }

func (t *topicTarget) batchMax() (letters, bytes int) { return batchLetters, batchBytes }

func (t *topicTarget) close() { t.closeClient() }

func (t *topicTarget) send(ctx context.Context, letters []deadletter.Letter) ([]bool, error) {
	defer context.AfterFunc(ctx, t.closeClient)() // an idempotent producer gives up nothing that it has sent
	records, index := make([]*kgo.Record, len(letters)), map[*kgo.Record]int{}
	for i := range letters {
		records[i] = t.record(&letters[i])
		index[records[i]] = i
	}
	failed := make([]bool, len(letters))
	var err error
	for _, result := range t.client.ProduceSync(ctx, records...) {
		if result.Err != nil {
			failed[index[result.Record]] = true
			if err == nil || isRefusal(err) {
				err = fmt.Errorf("produce to %s: %w", t.topic, result.Err)
			}
		}
	}
	return failed, err
}

// record takes its key from the header "key", as the Kafka sink does.
func (t *topicTarget) record(l *deadletter.Letter) *kgo.Record {
	event := deadletter.Batch([]deadletter.Letter{*l})
	defer event.Release()
	r := &kgo.Record{Topic: t.topic}
	r.Value, r.Headers = channel.RecordOf(event, 0)
	restored := r.Headers
	for _, key := range slices.Sorted(maps.Keys(l.Headers)) {
		if key == "key" {
			r.Key = l.Header(key)
		}
		isRestored := slices.ContainsFunc(restored, func(h kgo.RecordHeader) bool { return h.Key == key })
		if !isRestored && !channel.DescribesRecord(key) {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: key, Value: l.Header(key)})
		}
	}
	r.Headers = append(r.Headers, kgo.RecordHeader{Key: deadletter.RedriveHeader, Value: l.RedriveMark()})
	return r
}
