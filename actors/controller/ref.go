package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// Ref is the controller as others see it, on any node: what is to be changed is
// sent to the node that leads. Its requests wait for the answer, so Receive must
// not call them.
type Ref struct {
	system *actor.ActorSystem
	pid    *actor.PID
	shared *shared
	node   int32
}

// shared is what others read of the controller without asking it.
type shared struct {
	image atomic.Pointer[Image]
	log   atomic.Pointer[Log]
	lease atomic.Pointer[time.Time] // until when this node holds it
	// What the node says of itself where a registration does not; the sequence is
	// that of the start.
	store                 string
	incarnation, sequence uint64
	diskFull              func(node int32) bool // Env.DiskFull
	hasTier               bool

	mu       sync.Mutex
	watchers []*watcher
	changed  task.Broadcast // with each image
	// registered is what this node has told of itself last.
	registered *Broker
}

type watcher struct{ fn func(*Image) }

func (s *shared) publish(i *Image) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.image.Store(i)
	s.changed.Wake()
	for _, w := range s.watchers {
		w.fn(i)
	}
}

// await returns when the image of this node has what was appended below epoch.
func (s *shared) await(ctx context.Context, epoch record.Offset) error {
	if s.changed.UntilLocked(ctx, &s.mu, func() bool { return s.image.Load().Epoch >= epoch }) != nil {
		return fmt.Errorf("the change is committed, but this node has not applied it yet: %w", context.Cause(ctx))
	}
	return nil
}

// Image is the metadata now.
func (r Ref) Image() *Image { return r.shared.image.Load() }

// Forget forgets the metadata: it was that of an old copy. Those who watch hear of the
// next image, whatever its epoch.
func (r Ref) Forget() {
	if r.shared != nil {
		r.shared.image.Store(emptyImage())
	}
}

// Watch calls fn with the image of now, and then with each new one in order,
// until stop is called. fn must not block, nor watch or stop.
func (r Ref) Watch(fn func(*Image)) (stop func()) {
	s, w := r.shared, &watcher{fn}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watchers = append(s.watchers, w)
	fn(s.image.Load())
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.watchers = slices.DeleteFunc(slices.Clone(s.watchers), func(o *watcher) bool { return o == w })
	}
}

// Leased says whether this node may believe that nobody else runs the agents
// that are assigned to it.
func (r Ref) Leased() bool {
	until := r.shared.lease.Load()
	return until != nil && time.Now().Before(*until)
}

// Bounds of a request.
const (
	// askMax bounds one whose caller sets no deadline.
	askMax = 30 * time.Second
	// farMax is how long the answer of another node is waited for before it is
	// asked again: what crosses nodes may be lost.
	farMax = 5 * time.Second
)

// askBackoff is the wait after no controller could answer.
var askBackoff = backoff.Policy{Min: 20 * time.Millisecond, Max: 500 * time.Millisecond}

// ask has the node that leads change the metadata, whichever that is, and
// returns when this node knows of the change.
func (r Ref) ask(ctx context.Context, request any) ([]Result, error) {
	ctx, cancel := context.WithTimeout(ctx, askMax)
	defer cancel()
	c, err := r.change(ctx, request)
	if err == nil {
		if err = r.shared.await(ctx, c.Epoch); err != nil && r.shared.diskFull != nil && r.shared.diskFull(r.node) {
			err = fmt.Errorf("%w; the disk of node %d is full: delete or trim a topic, or free space on its volume", err, brokerid.Of(r.node))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("change the metadata: %w", err)
	}
	return c.Results, nil
}

func (r Ref) change(ctx context.Context, request any) (Changed, error) {
	for attempt := 0; ; attempt++ {
		c, err := r.try(ctx, request)
		if err == nil {
			return c, nil
		}
		switch {
		case c.Err == nil && ctx.Err() != nil, !retriable(err):
			return c, err
		case !errors.Is(err, ErrNotController) && !errors.Is(err, ErrNoController):
			request = again(request) // it may have been done
		}
		if askBackoff.Wait(ctx, attempt) != nil {
			return c, fmt.Errorf("%w: %w: %w", ErrNoController, context.Cause(ctx), err)
		}
	}
}

// retriable says whether somebody else, or later, may do what was not done.
func retriable(err error) bool {
	for _, known := range []error{ErrNotController, ErrNoController, ErrOutcomeUnknown, ask.ErrGone, context.DeadlineExceeded} {
		if errors.Is(err, known) {
			return true
		}
	}
	return false
}

// try asks whoever leads now, once.
func (r Ref) try(ctx context.Context, request any) (Changed, error) {
	if r.shared == nil { // of a node that has hardly begun
		return Changed{Err: ErrNoController}, ErrNoController
	}
	leader, _ := (*r.shared.log.Load()).Leader()
	pid := r.pid
	switch leader {
	case 0:
		return Changed{Err: ErrNoController}, ErrNoController
	case r.node:
	default:
		pid = actor.NewPID(strconv.Itoa(int(leader)), r.pid.Id)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, farMax)
		defer cancel()
	}
	c, err := ask.For[Changed](ctx, r.system, pid, request)
	if err == nil {
		err = c.Err
	}
	return c, err
}

// again is a request that was asked before, and may have been done.
func again(request any) any {
	switch q := request.(type) {
	case CreateTopics:
		q.Again.Again = true
		return q
	case DeleteTopics:
		q.Again.Again = true
		return q
	case AlterUsers:
		q.Again.Again = true
		return q
	case CreatePartitions:
		q.Again.Again = true
		return q
	}
	return request // twice is as good as once
}

// CatchUp returns when Image has every change that was made before the call, on whichever node.
func (r Ref) CatchUp(ctx context.Context) error {
	return r.one(ctx, MoveReplicas{}) // any request that changes nothing does that
}

// CreateTopics makes topics, each on its own: the results are in the order of
// the request, and err says that nothing was made.
func (r Ref) CreateTopics(ctx context.Context, topics []NewTopic, validateOnly bool) ([]Result, error) {
	topics = slices.Clone(topics)
	for n := range topics {
		if topics[n].ID.IsZero() {
			topics[n].ID = newID()
		}
	}
	if err := useTiering(ctx, r, validateOnly, topics, CreateTopics{Topics: topics, ValidateOnly: true}); err != nil {
		return nil, err
	}
	return r.ask(ctx, CreateTopics{Topics: topics, ValidateOnly: validateOnly})
}

// DeleteTopics deletes topics with their records. A result has no topic where an
// earlier try had deleted it, whose answer was lost.
func (r Ref) DeleteTopics(ctx context.Context, topics []TopicRef) ([]Result, error) {
	topics = slices.Clone(topics)
	for n := range topics {
		if t, ok := r.Image().Topic(topics[n].Name); ok {
			topics[n].Was = t.ID
		}
	}
	return r.ask(ctx, DeleteTopics{Topics: topics})
}

// CreatePartitions gives topics more partitions.
func (r Ref) CreatePartitions(ctx context.Context, topics []MorePartitions, validateOnly bool) ([]Result, error) {
	return r.ask(ctx, CreatePartitions{Topics: topics, ValidateOnly: validateOnly})
}

// MoveReplicas puts partitions on other brokers.
func (r Ref) MoveReplicas(ctx context.Context, partitions []Placement) ([]Result, error) {
	return r.ask(ctx, MoveReplicas{partitions})
}

// AlterConfigs changes configs of topics, brokers and groups.
func (r Ref) AlterConfigs(ctx context.Context, resources []Alteration, validateOnly bool) ([]Result, error) {
	if err := useTiering(ctx, r, validateOnly, resources, AlterConfigs{resources, true}); err != nil {
		return nil, err
	}
	return r.ask(ctx, AlterConfigs{resources, validateOnly})
}

// AlterQuotas changes quotas.
func (r Ref) AlterQuotas(ctx context.Context, quotas []QuotaAlteration, validateOnly bool) ([]Result, error) {
	return r.ask(ctx, AlterQuotas{quotas, validateOnly})
}

// AlterACLs creates and deletes ACLs.
func (r Ref) AlterACLs(ctx context.Context, q AlterACLs) ([]Result, error) { return r.ask(ctx, q) }

// AlterUsers changes SCRAM credentials.
func (r Ref) AlterUsers(ctx context.Context, q AlterUsers) ([]Result, error) { return r.ask(ctx, q) }

// UpdateFeatures finalizes features at other levels, all of them or none.
func (r Ref) UpdateFeatures(ctx context.Context, features []FeatureLevel, validateOnly bool) ([]Result, error) {
	if err := r.pinStreamsVersion(ctx, features, validateOnly); err != nil {
		return nil, err
	}
	return r.ask(ctx, UpdateFeatures{features, validateOnly})
}

// AllocateProducerIDs hands out a block of producer ids that nobody else gets,
// not even after a crash.
func (r Ref) AllocateProducerIDs(ctx context.Context) (first int64, n int, err error) {
	ctx, cancel := context.WithTimeout(ctx, askMax)
	defer cancel()
	c, err := r.change(ctx, AllocateProducers{}) // ask would also wait for this node's disk, which may be stalled
	if err != nil {
		return 0, 0, fmt.Errorf("allocate producer ids: %w", err)
	}
	return c.Results[0].First, c.Results[0].Count, nil
}

// SkipProducerIDs keeps the ids below next out of all later blocks.
func (r Ref) SkipProducerIDs(ctx context.Context, next int64) error {
	return r.one(ctx, AllocateProducers{From: next})
}

// RegisterBroker tells that a node is there. stale: its store is an old copy of
// what it once was. That is said only once, and may come with an error.
func (r Ref) RegisterBroker(ctx context.Context, b Broker) (stale bool, err error) {
	b.Store, b.Incarnation = cmp.Or(b.Store, r.shared.store), cmp.Or(b.Incarnation, r.shared.incarnation)
	b.Sequence = cmp.Or(b.Sequence, r.shared.sequence)
	r.shared.mu.Lock()
	r.shared.registered = &b
	r.shared.mu.Unlock()
	results, err := r.ask(ctx, RegisterBroker{b, release.Current})
	switch {
	case err != nil:
		return false, err
	case len(results) == 0:
		return false, nil
	case results[0].Err != nil:
		return results[0].Stale, results[0].Err
	}
	return results[0].Stale, r.recordFeatures(ctx)
}

// Drain has a node hand over what it leads. See Drain, the message.
func (r Ref) Drain(ctx context.Context, d Drain) error { return r.one(ctx, d) }

// ReplicasSettled tells that partitions are where they were sent.
func (r Ref) ReplicasSettled(ctx context.Context, partitions []Settled) ([]Result, error) {
	return r.ask(ctx, ReplicasSettled{partitions})
}

// ScaleReplicas gives all partitions of topics so many replicas.
func (r Ref) ScaleReplicas(ctx context.Context, topics []ReplicaCount) ([]Result, error) {
	return r.ask(ctx, ScaleReplicas{topics})
}

// Balance spreads replicas and leaders evenly. The results are what moves.
func (r Ref) Balance(ctx context.Context, validateOnly bool) ([]Result, error) {
	results, err := r.ask(ctx, Balance{validateOnly})
	if len(results) == 1 && results[0].Err != nil {
		return nil, results[0].Err
	}
	return results, err
}

// PartitionSealed tells where a generation of an ordered topic ends in a partition.
func (r Ref) PartitionSealed(ctx context.Context, s PartitionSealed) error { return r.one(ctx, s) }

// PartitionsRead tells that everybody has read what a topic is to lose.
func (r Ref) PartitionsRead(ctx context.Context, topic TopicID) error {
	return r.one(ctx, PartitionsRead{topic})
}

// Deploy keeps a deployment; one without a text forgets the topology.
func (r Ref) Deploy(ctx context.Context, d Deployment) (*Deployment, error) {
	return r.deploy(ctx, DeployTopology{Deployment: d})
}

// Rollback deploys a version from the history of a topology again.
func (r Ref) Rollback(ctx context.Context, d Deployment, version int) (*Deployment, error) {
	return r.deploy(ctx, DeployTopology{Deployment: d, Rollback: version})
}

// RollbackIf is Rollback on the condition of [DeployTopology.IfVersion].
func (r Ref) RollbackIf(ctx context.Context, d Deployment, version, ifVersion int) (*Deployment, error) {
	return r.deploy(ctx, DeployTopology{Deployment: d, Rollback: version, IfVersion: ifVersion})
}

func (r Ref) deploy(ctx context.Context, q DeployTopology) (*Deployment, error) {
	results, err := r.ask(ctx, q)
	if err = FirstError(results, err); err != nil {
		return nil, err
	}
	return results[0].Deployment, nil
}

// AgentReleased tells that this node has stopped an instance that moved.
func (r Ref) AgentReleased(ctx context.Context, a AgentReleased) error { return r.one(ctx, a) }

// ScaleSink says how many instances of a sink run.
func (r Ref) ScaleSink(ctx context.Context, s ScaleSink) error { return r.one(ctx, s) }

// one asks for a change of one part.
func (r Ref) one(ctx context.Context, request any) error {
	results, err := r.ask(ctx, request)
	if err == nil && len(results) > 0 {
		err = results[0].Err
	}
	return err
}

// Peer tells whether this node hears of another one. It does not wait.
func (r Ref) Peer(node int32, up bool) { r.system.Root.Send(r.pid, Peer{node, up}) }

// FirstError is the error of a request, or else that of its first part that failed.
func FirstError(results []Result, err error) error {
	for _, r := range results {
		err = cmp.Or(err, r.Err)
	}
	return err
}

// WrittenAt returns the timestamp, in Unix milliseconds, of the change that led to the image with
// that epoch; 0 if the log does not have it. An old copy of the metadata reaches the same epochs
// as its original, but at other times.
func (r Ref) WrittenAt(epoch record.Offset) (int64, error) {
	log := *r.shared.log.Load()
	if start, end := log.Bounds(); epoch <= start || epoch > end {
		return 0, nil
	}
	data, err := log.Read(epoch-1, nil)
	if err != nil {
		return 0, fmt.Errorf("read the metadata at %d: %w", epoch-1, err)
	}
	batch, _, err := record.Split(data)
	if err != nil {
		return 0, fmt.Errorf("read the metadata at %d: %w", epoch-1, err)
	}
	return batch.MaxTimestamp(), nil
}
