package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/internal/security/kdcwait"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

const (
	probeEvery        = 2 * time.Second
	probeEveryFailing = 500 * time.Millisecond
	probeEveryDenied  = 5 * time.Second // each refused login is a line in the broker's audit log
	probeTimeout      = 5 * time.Second
	// firstProbeWait is how long after its start a Monitor lets a status request wait,
	// so that a healthy component is not reported as connecting.
	firstProbeWait = 500 * time.Millisecond
	// stallAfter is how long a write may go unacknowledged before it counts as a problem.
	stallAfter = 15 * time.Second
)

// UnknownTopicRetries is how often a producer asks for a topic that does not exist:
// long enough for a broker to create it, after which the failure is reported.
const UnknownTopicRetries = 8

// Monitor probes a cluster over a connection of its own. It is safe for concurrent use.
type Monitor struct {
	client  *kgo.Client
	servers string
	log     *slog.Logger
	started time.Time
	probed  chan struct{} // closed after the first probe
	stop    context.CancelFunc
	done    chan struct{}

	mu      sync.Mutex
	problem *health.Problem
	writes  map[*write]bool // in progress
}

// write is a write in progress.
type write struct {
	progress func() uint64
	count    uint64    // of progress, at the last probe
	movedAt  time.Time // when count last changed, or the write began
}

// Watch starts a Monitor for a producer with these client options.
func Watch(options []kgo.Opt, log *slog.Logger) (*Monitor, error) {
	m, err := newMonitor(options, log)
	if err != nil {
		return nil, err
	}
	m.start(func(ctx context.Context) error {
		cluster, err := m.describe(ctx, []string{})
		if err != nil {
			return err
		}
		return m.reachAny(ctx, cluster.brokers)
	})
	return m, nil
}

func newMonitor(options []kgo.Opt, log *slog.Logger) (*Monitor, error) {
	client, err := kgo.NewClient(append(slices.Clone(options), kgo.RetryTimeoutFn(func(key int16) time.Duration {
		if key == kmsg.Metadata.Int16() {
			return time.Second // so that the cause is reported, not the probe's timeout
		}
		return probeTimeout
	}))...)
	if err != nil {
		return nil, err
	}
	seeds, _ := client.OptValue(kgo.SeedBrokers).([]string)
	m := &Monitor{
		client: client, servers: strings.Join(seeds, ","), log: log, started: time.Now(),
		probed: make(chan struct{}), done: make(chan struct{}), writes: map[*write]bool{},
	}
	m.problem = &health.Problem{Reason: "connecting to Kafka at " + m.servers, Since: m.started}
	return m, nil
}

// start runs probe at intervals until Close.
func (m *Monitor) start(probe func(context.Context) error) {
	ctx, stop := context.WithCancel(context.Background())
	m.stop = stop
	owner := task.Logged(m.log, "Kafka probe")
	task.Go(owner, func() {
		defer close(m.done)
		probed := sync.OnceFunc(func() { close(m.probed) })
		defer probed()
		failures := 1 // one lost probe is forgiven, except the first
		for {
			err := owner.Try(func() error { return probe(ctx) })
			if ctx.Err() != nil {
				return
			}
			if m.writesMoved() && errors.Is(err, errNoAnswer) {
				err = nil // the probe waits behind them on a slow link
			}
			pause := probeEvery
			if failures++; err == nil {
				failures = 0
			} else if failures > 2 && clientprops.Denied(err) {
				pause = probeEveryDenied
			} else {
				pause = probeEveryFailing
			}
			m.note(err, failures)
			probed()
			if !backoff.Sleep(ctx, pause) {
				return
			}
		}
	})
}

// note records the result of a probe, and logs the start and the end of an outage.
func (m *Monitor) note(err error, failures int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case err == nil:
		if m.problem != nil && m.hasProbed() {
			m.log.Info("Kafka is available again", "servers", m.servers, "after", time.Since(m.problem.Since).Round(time.Second))
		}
		m.problem = nil
	case failures > 1:
		if failures == 2 {
			m.log.Warn("cannot use Kafka; retrying", "err", err)
		}
		m.problem = health.After(m.problem, err, time.Now())
	}
}

func (m *Monitor) hasProbed() bool { return task.Closed(m.probed) }

// Close stops the Monitor.
func (m *Monitor) Close() {
	m.stop()
	m.client.Close()
	<-m.done
}

// Writing notes that a write is in progress until done is called. While the count of progress
// changes, the write is on its way over a slow link.
func (m *Monitor) Writing(progress func() uint64) (done func()) {
	w := &write{progress: progress, count: progress(), movedAt: time.Now()}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writes[w] = true
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.writes, w)
	}
}

// writesMoved reports whether a write has made progress since the last call.
func (m *Monitor) writesMoved() (moved bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for w := range m.writes {
		if count := w.progress(); count != w.count {
			w.count = count
			w.movedAt = time.Now()
			moved = true
		}
	}
	return moved
}

// Problem is nil while the cluster answers and acknowledges writes.
func (m *Monitor) Problem() *health.Problem {
	if !m.hasProbed() {
		task.WaitAtMost(m.probed, time.Until(m.started.Add(firstProbeWait)))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.problem != nil {
		return m.problem
	}
	for w := range m.writes {
		if waited := time.Since(w.movedAt); waited > stallAfter {
			return &health.Problem{Reason: fmt.Sprintf("Kafka at %s has not acknowledged a write for %v; check the topic's leaders and in-sync replicas",
				m.servers, waited.Round(time.Second)), Since: w.movedAt}
		}
	}
	return nil
}

// topicInfo is what a metadata response says of a topic.
type topicInfo struct {
	id       [16]byte        // zero before Kafka 2.8
	leaders  []int32         // one per partition; -1: none
	epochs   map[int32]int32 // leader epochs, by partition
	internal bool
}

// clusterInfo is a metadata response.
type clusterInfo struct {
	id      string
	brokers []int32
	topics  map[string]topicInfo
	errs    map[string]error // why a topic is not in topics
}

// leaders lists the leader of each partition of all topics.
func (c clusterInfo) leaders() (all []int32) {
	for _, t := range c.topics {
		all = append(all, t.leaders...)
	}
	return all
}

// Cluster asks for the cluster's id.
func (m *Monitor) Cluster(ctx context.Context) (string, error) {
	cluster, err := m.describe(ctx, []string{})
	return cluster.id, err
}

// describe asks for the metadata of topics; nil means all. It creates none.
func (m *Monitor) describe(ctx context.Context, topics []string) (clusterInfo, error) {
	return m.metadata(ctx, topics, false)
}

func (m *Monitor) metadata(ctx context.Context, topics []string, autoCreate bool) (clusterInfo, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation = autoCreate
	if topics != nil {
		request.Topics = make([]kmsg.MetadataRequestTopic, len(topics))
		for i := range topics {
			request.Topics[i].Topic = &topics[i]
		}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	response, err := request.RequestWith(ctx, m.client)
	if err != nil {
		return clusterInfo{}, fmt.Errorf("cannot reach Kafka at %s: %w", m.servers, explain(kdcwait.Explain(m.client, err)))
	}
	cluster := clusterInfo{id: nullable.OrEmpty(response.ClusterID), topics: map[string]topicInfo{}, errs: map[string]error{}}
	for _, b := range response.Brokers {
		cluster.brokers = append(cluster.brokers, b.NodeID)
	}
	for _, t := range response.Topics {
		if t.Topic == nil {
			continue
		}
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			cluster.errs[*t.Topic] = explain(err)
			continue
		}
		info := topicInfo{id: t.TopicID, internal: t.IsInternal, epochs: map[int32]int32{}}
		for _, p := range t.Partitions {
			info.leaders = append(info.leaders, p.Leader)
			info.epochs[p.Partition] = p.LeaderEpoch
		}
		cluster.topics[*t.Topic] = info
	}
	return cluster, nil
}

// reachAny checks that one of brokers answers at the address it advertises.
func (m *Monitor) reachAny(ctx context.Context, brokers []int32) error {
	err := errors.New("no partition has a leader")
	for _, id := range slices.Compact(slices.Sorted(slices.Values(brokers))) {
		if id < 0 {
			continue
		}
		request := kmsg.NewPtrMetadataRequest()
		request.Topics = []kmsg.MetadataRequestTopic{}
		limited, cancel := context.WithTimeout(ctx, probeTimeout)
		_, err = m.client.Broker(int(id)).Request(limited, request)
		cancel()
		if err == nil {
			return nil
		}
		if err = kdcwait.Explain(m.client, err); !errors.Is(err, kdcwait.ErrNoTicket) {
			err = fmt.Errorf("broker %d does not answer at its advertised address: %w", id, explain(err))
		}
	}
	return fmt.Errorf("cannot use Kafka at %s: %w", m.servers, err)
}

// findCoordinator checks that a group has a coordinator.
func (m *Monitor) findCoordinator(ctx context.Context, group string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	switch err := kadm.NewClient(m.client).FindGroupCoordinators(ctx, group).Error(); {
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return fmt.Errorf("cannot join group %s: %w", group, explain(err))
	case err != nil:
		return fmt.Errorf("group %s has no coordinator at %s: %w", group, m.servers, explain(err))
	}
	return nil
}

var errNoAnswer = fmt.Errorf("no answer within %v", probeTimeout)

// explain rewords timeouts and security errors.
func explain(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return errNoAnswer
	}
	return clientprops.Explain(err)
}
