// Package kafkaclient closes the gaps between franz-go and Flume's Java client for the
// Kafka source, sink and channel.
//
// A Consumer is a group member that keeps its place over outages, rebalances, truncated
// partitions and recreated topics. A Monitor tells whether a cluster can be used at all,
// which franz-go, retrying in silence, does not.
package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/kafka/fetchguard"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// Config describes a Consumer.
type Config struct {
	// Options are the client's own; the Consumer adds those for the group and its topics.
	Options []kgo.Opt
	Group   string
	Topics  []string
	// Match, if set, selects the topics instead. One goroutine calls it.
	Match      func(topic string) bool
	Pattern    string // what Match stands for
	AutoCreate bool   // allow.auto.create.topics
	Reset      string // auto.offset.reset
	Log        *slog.Logger
	ZooKeeper  *ZooKeeper // may be nil
	// Trimmed says that the members delete what they have delivered, so that a deleted position is no loss.
	Trimmed bool

	// Checkpoints are positions stored with the records, ahead of the group's offsets.
	// They hold unless somebody else has moved or deleted the group's offset since, or the group is another.
	Checkpoints map[Partition]Position
	// CommitLog is the file that tells this member's commits from others' after a
	// restart. It may be empty.
	CommitLog string
	// State serves a member without a CommitLog, to remember its place in a link's copies. It may be nil.
	State State
	// FirstStart keeps where "latest" was when this reader first ran. It may be nil.
	FirstStart State
	// Compat applies "latest" again at each start, as Flume does.
	Compat bool

	Buffer Buffer // may be nil

	// Optional callbacks.
	OnError           func()                   // a fetch or the group session failed
	OnSkipped         func(fetchguard.Skipped) // a broken batch was left out, and logged
	OnAssigned        func(context.Context, *kgo.Client, map[string][]int32)
	OnRevoked, OnLost func(map[string][]int32)
	// OnGap reports that the offsets [from, to), after the last record so far, have no records.
	// It must not call the Consumer.
	OnGap func(p Partition, from, to int64)

	secured          bool // by TLS or SASL
	defaultAssignors bool
}

// State is a value that outlives a restart.
type State interface {
	Load() (value []byte, found bool, err error)
	// Save takes value over. A crash can leave an earlier value.
	Save(value []byte)
}

// Buffer is where the batches that were handed out wait for more.
type Buffer interface {
	// Suspend lets nothing wait until resume is called. It does not block.
	Suspend() (resume func())
	// Close follows the end of Run's context, and reports whether it has passed anything on.
	Close(ctx context.Context) bool
}

// ConfigOf is the part of a Config that a consumer's settings determine.
func ConfigOf(c *clientprops.Client, log *slog.Logger) Config {
	refused := slices.Contains([]string{"false", "f", "0"}, strings.ToLower(c.Value("allow.auto.create.topics")))
	return Config{
		Options: c.Options, Group: cmp.Or(c.Group, "flume"), AutoCreate: !refused, Reset: c.Value("auto.offset.reset"), Log: log, secured: c.Secured(),
		defaultAssignors: c.Value("partition.assignment.strategy") == "range,cooperative-sticky",
	}
}

// Validate reports why no client can be made of the configuration.
func (c Config) Validate() error {
	return kgo.ValidateOpts(append(slices.Clone(c.Options), kgo.ConsumerGroup(c.Group), kgo.ConsumeTopics(c.Topics...))...)
}

// Consumer reads topics as a member of a group and commits what its caller settles.
// It delivers at least once, and rides out every failure of the cluster.
type Consumer struct {
	cfg     Config
	monitor *Monitor        // set by Run
	running chan struct{}   // closed when monitor is set
	ended   <-chan struct{} // of Run's context
	commits committer
	health  consumerHealth
	session *sessionErrors // of the current client; only Run's goroutine uses the field

	fetchHook fetchHook
	readsCopy atomic.Bool // a link has made one of the topics

	mu           sync.Mutex
	subscription subscription
	order        ordering
	partitions   map[Partition]*progress
	oldOffsets   map[Partition]int64 // from ZooKeeper, until a partition has started at its own
	jumps        []Batch             // to be announced before any more records
	interrupt    context.CancelFunc  // ends the poll in progress
	settled      task.Broadcast      // when nothing is pending any more
}

// leaveTimeout bounds the last commit of a client, and its leaving the group.
const leaveTimeout = 3 * time.Second

// NewConsumer prepares a Consumer, which can be run once. It does not connect.
func NewConsumer(cfg Config) *Consumer {
	c := &Consumer{cfg: cfg, partitions: map[Partition]*progress{}, interrupt: func() {}, running: make(chan struct{})}
	c.subscription.known = make(chan struct{})
	c.health.log = cfg.Log
	c.commits.init(cfg.Group, cfg.CommitLog, cfg.State, cfg.Log)
	for p, at := range cfg.Checkpoints {
		c.partitions[p] = &progress{next: at, settled: Position{Offset: none}}
		c.readsCopy.CompareAndSwap(false, at.Copy != 0)
	}
	return c
}

// Run passes batches of at most limit records to handle, until ctx ends (it then returns
// nil) or handle fails. handle may block; that does not hold up the group. What was
// settled is committed before Run returns.
func (c *Consumer) Run(ctx context.Context, limit int, handle func(Batch) error) error {
	if c.cfg.ZooKeeper.FindsBrokers() {
		if c.retry(ctx, c.findBrokers); ctx.Err() != nil {
			return nil
		}
	}
	options, err := fetchguard.New(c.skipped).Options(c.cfg.Options)
	if err != nil {
		return err
	}
	c.cfg.Options = options
	monitor, err := newMonitor(c.cfg.Options, c.cfg.Log)
	if err != nil {
		return err
	}
	c.ended = ctx.Done()
	c.monitor = monitor
	close(c.running)
	monitor.start(c.probe)
	defer monitor.Close()
	_ = task.Wait(ctx, c.subscription.known)
	c.retry(ctx, c.migrateOffsets)
	for err == nil && ctx.Err() == nil {
		err = c.runClient(ctx, limit, handle)
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (c *Consumer) skipped(s fetchguard.Skipped) {
	s.Log(c.cfg.Log)
	c.health.noteSkipped(s.String())
	if c.cfg.OnSkipped != nil {
		c.cfg.OnSkipped(s)
	}
}

// runClient consumes with one client until the subscription needs another: franz-go
// never adopts the new ID of a recreated topic.
func (c *Consumer) runClient(ctx context.Context, limit int, handle func(Batch) error) error {
	alive, abort := context.WithCancel(context.Background())
	defer abort()
	// A panic on another goroutine, franz-go's too, ends the client and is raised in the caller.
	ctx, crashed := context.WithCancelCause(ctx)
	defer crashed(nil)
	owner := task.Owner(crashed)
	guard := func(callback func(context.Context, *kgo.Client, map[string][]int32)) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
			defer task.Recover(owner)
			callback(ctx, client, partitions)
		}
	}
	resume := func(ctx context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
		defer task.Recover(owner)
		return c.resume(ctx, offsets)
	}
	c.session = &sessionErrors{group: c.cfg.Group, health: &c.health}
	options := append(slices.Clone(c.cfg.Options), kgo.WithContext(alive), kgo.ConsumerGroup(c.cfg.Group), kgo.WithHooks(c.session, &c.fetchHook),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NoResetOffset()), // see resume and reset
		kgo.AdjustFetchOffsetsFn(resume), kgo.OnPartitionsAssigned(guard(c.assigned)), kgo.OnPartitionsRevoked(guard(c.revoked)), kgo.OnPartitionsLost(guard(c.lost)))
	if c.cfg.OnGap != nil {
		options = append(options, kgo.KeepControlRecords())
	}
	if c.cfg.AutoCreate && c.cfg.Match == nil {
		options = append(options, kgo.AllowAutoTopicCreation())
	}
	client, err := kgo.NewClient(append(options, c.assignors()...)...)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	defer abort() // first, so that closing does not wait for a broker
	c.subscribe(client)
	committing, stopCommitting := context.WithCancel(alive)
	var wait sync.WaitGroup
	wait.Go(task.Guard(owner, func() { c.commitLoop(committing, client) }))
	err = c.poll(ctx, client, limit, handle)

	c.unsubscribe()
	if ctx.Err() != nil && c.cfg.Buffer != nil && c.cfg.Buffer.Close(ctx) {
		c.awaitSettledWithin(alive, lastSettleTimeout, nil) // or the next owner reads them again
	}
	c.awaitSettled(ctx)
	deadline := time.AfterFunc(leaveTimeout, abort)
	defer deadline.Stop()
	c.commitOrWarn(alive, client)
	stopCommitting()
	wait.Wait()
	_ = client.LeaveGroupContext(alive) // otherwise the session times out
	if failure, ok := errors.AsType[*task.Failure](context.Cause(ctx)); ok {
		panic(failure)
	}
	return err
}

func (c *Consumer) poll(ctx context.Context, client *kgo.Client, limit int, handle func(Batch) error) error {
	for {
		polling, interrupt := context.WithCancel(ctx)
		c.mu.Lock()
		c.interrupt = interrupt
		stale := c.subscription.stale
		if len(c.jumps) > 0 {
			interrupt()
		}
		c.mu.Unlock()
		if stale || ctx.Err() != nil {
			interrupt()
			return nil
		}
		fetches := client.PollRecords(polling, limit)
		interrupt()
		// Positions move while no rebalance can run. From then on the batches count as
		// handed out, and a later assignment resumes behind them.
		c.checkRegrown(ctx, fetches)
		c.handleErrors(ctx, client, fetches)
		batches := c.collect(fetches)
		client.AllowRebalance()
		for _, b := range batches {
			if ctx.Err() != nil {
				return nil
			}
			if err := handle(b); err != nil {
				return err
			}
		}
	}
}

// collect turns fetches into batches, after the jumps that precede them.
func (c *Consumer) collect(fetches kgo.Fetches) []Batch {
	c.mu.Lock()
	defer c.mu.Unlock()
	var batches []Batch
	fetches.EachPartition(func(f kgo.FetchTopicPartition) {
		if len(f.Records) == 0 || c.progress(Partition{f.Topic, f.Partition}).outdated {
			return
		}
		if c.cfg.OnGap != nil {
			f.Records = c.dropMarkers(Partition{f.Topic, f.Partition}, f.Records)
		}
		if len(f.Records) == 0 {
			return
		}
		partition, first, last := Partition{f.Topic, f.Partition}, f.Records[0], f.Records[len(f.Records)-1]
		p := c.progress(partition)
		if first.Offset < p.next.Offset {
			c.jump(partition, p.next.at(first.Offset, none))
		}
		p.advance(p.next.After(last))
		p.consumed, p.since = true, last.Timestamp.Add(time.Millisecond)
		if now := time.Now(); last.Timestamp.After(now) { // else a reset would skip all that is written until then
			p.since = now
		}
		if f.Err == nil {
			c.health.clear(partition)
		}
		batches = append(batches, Batch{partition, f.Records, p.next, f.HighWatermark})
	})
	batches, c.jumps = append(c.jumps, batches...), nil
	return batches
}

// dropMarkers returns the data records, and reports the offsets after them as a gap. c.mu is held.
func (c *Consumer) dropMarkers(partition Partition, records []*kgo.Record) []*kgo.Record {
	from, to := c.progress(partition).next.Offset, records[len(records)-1].Offset+1
	records = slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Attrs.IsControl() })
	if len(records) > 0 {
		from = records[len(records)-1].Offset + 1
	}
	if from < to {
		c.cfg.OnGap(partition, from, to)
	}
	return records
}

// progress returns the state of a partition. c.mu is held.
func (c *Consumer) progress(partition Partition) *progress {
	p := c.partitions[partition]
	if p == nil {
		p = &progress{next: Position{Offset: none, Epoch: none}, settled: Position{Offset: none}}
		c.partitions[partition] = p
	}
	return p
}

// jump moves a partition and has that announced. The new position is committed when
// the announcement is settled, after the caller has dropped its checkpoints. c.mu is held.
func (c *Consumer) jump(partition Partition, to Position) {
	p := c.progress(partition)
	p.jump(to)
	p.advance(to)
	c.jumps = append(c.jumps, Batch{Partition: partition, Next: to})
	c.interrupt()
}

// Settle says that a batch and all before it in its partition need not be read again.
// Positions other than a batch's Next are ignored. It does not block.
func (c *Consumer) Settle(partition Partition, at Position) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.partitions[partition]
	if p == nil || !p.settle(at) {
		return
	}
	c.commits.wakeUp()
	if len(p.pending) == 0 {
		c.settled.Wake()
	}
}

// Next is the offset after what was handed out of a partition; -1 if that is unknown.
func (c *Consumer) Next(partition Partition) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.progress(partition).next.Offset
}

// Problem is nil while the Consumer can read.
func (c *Consumer) Problem() *health.Problem {
	if p := c.health.problem(); p != nil && !c.isRunning() { // the brokers are not found yet
		return p
	}
	if !task.WaitAtMost(c.running, firstProbeWait) {
		return cmp.Or(c.health.problem(), &health.Problem{Reason: "connecting to Kafka", Since: time.Now()})
	}
	if p := c.monitor.Problem(); p != nil {
		return p
	}
	return c.health.problem()
}
