package hosted

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/registry"
)

// ActorName is the writer's path in the actor tree.
const ActorName = "schema-registry"

const (
	// refreshEvery keeps the node's copy ready for an outage.
	refreshEvery = time.Second
	// outsiderEvery is how often a busy writer looks for another registry.
	outsiderEvery = 2 * time.Second
)

// writer is the actor that changes the registry, one request at a time, while this node leads the topic.
type writer struct {
	topic   topic
	replica *replica
	service *supervise.Service
	started sync.Once
	jobs    chan func(*supervise.Run)

	// These belong to the run.
	settled term      // in which no append of unknown outcome is pending
	aloneAt time.Time // when no other registry was seen
	shared  bool      // one was seen, and has not been seen to stop
}

// term is one leadership of the partition.
type term struct {
	ref   partition.Ref
	epoch int32
}

func newWriter(t topic, r *replica) *writer {
	w := &writer{topic: t, replica: r, jobs: make(chan func(*supervise.Run))}
	w.service = supervise.NewService(ActorName, w.run)
	return w
}

func (w *writer) start() {
	w.started.Do(func() {
		if err := w.service.Start(w.topic.Tree, nil); err != nil {
			w.topic.Log.Error("cannot start the schema registry's writer", "err", err)
		}
	})
}

func (w *writer) stop() {
	w.started.Do(func() {})
	w.service.Stop()
}

func (w *writer) run(run *supervise.Run) {
	tick := time.NewTicker(refreshEvery)
	defer tick.Stop()
	loading := run.Work("loading the schemas")
	refresh := func() {
		loading.Begin()
		loading.Attempted(w.refresh(run.Ctx))
	}
	for refresh(); run.Proceed(); {
		select {
		case job := <-w.jobs:
			job(run)
		case <-tick.C:
			refresh()
		case <-run.Ctx.Done():
		}
	}
}

// refresh also records a restore at once: a later leader may be a new node, which knows of none.
func (w *writer) refresh(ctx context.Context) error {
	is := w.topic.metadata()
	if is == nil && w.replica.problem() == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	state, err := w.replica.sync(ctx)
	if err != nil || is == nil || !w.topic.ours() {
		return err
	}
	if origin, err := w.origin(is); err == nil && origin.RestoredMicros > 0 && len(state.TakeOver(origin)) > 0 {
		_, _, _ = w.lead(ctx) // the next tick or write tries again
	}
	return nil
}

// origin counts the node's own restore too: one that begins no generation may still take the
// topic's only replica back.
func (w *writer) origin(is *controller.Topic) (registry.Origin, error) {
	restored, err := w.topic.Store.Restored()
	image := w.topic.Broker().Catalog.Controller().Image()
	return registry.Origin{TopicID: image.ClusterID + "/" + is.ID.String(), RestoredMicros: max(int64(restored.Incarnation), image.RestoredFromTierMicros(), image.Lineage().Current().Micros())}, err
}

// submit returns the answer to q once its records are committed.
func (w *writer) submit(ctx context.Context, q registry.Request, allow func(registry.Access, string) error) ([]byte, error) {
	w.start()
	var body []byte
	done := make(chan error, 1)
	job := func(run *supervise.Run) {
		err := errors.New("its writer has failed")
		defer func() { done <- err }()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(run.Ctx, cancel)()
		body, err = w.change(ctx, q, allow)
	}
	select {
	case w.jobs <- job:
		err := <-done
		return body, err
	case <-ctx.Done():
		return nil, errors.New("its writer is busy or restarting")
	}
}

func (w *writer) change(ctx context.Context, q registry.Request, allow func(registry.Access, string) error) ([]byte, error) {
	t, state, err := w.lead(ctx)
	if err != nil {
		return nil, err
	}
	result, err := state.Serve(q, allow)
	if err != nil || len(result.Records) == 0 {
		return result.Body, err
	}
	_, err = w.commit(ctx, t, result.Records)
	return result.Body, err
}

// lead returns a state with all that can ever precede an append in the term.
func (w *writer) lead(ctx context.Context) (t term, state *registry.State, err error) {
	if t.ref, err = w.topic.led(); err != nil {
		return t, nil, err
	}
	t.epoch = t.ref.LeaderEpoch()
	is := w.topic.metadata()
	if is == nil {
		return t, nil, errNoLeader
	}
	if t.ref.Config().Mirror != partition.NotMirror {
		return t, nil, registry.Refuse(registry.NotPermitted, "Topic %s is a mirror; register at its source, or run sluice link promote", is.Name)
	}
	if err := w.topic.checkFence(); err != nil {
		return t, nil, err
	}
	if err := w.checkAlone(ctx, is); err != nil {
		return t, nil, err
	}
	if err := w.topic.adopt(ctx, is); err != nil {
		return t, nil, err
	}
	if w.settled == t {
		state, err = w.replica.sync(ctx)
	} else {
		state, err = w.commit(ctx, t, []registry.Record{registry.Barrier()})
	}
	if err != nil {
		return t, nil, err
	}
	origin, err := w.origin(is)
	if records := state.TakeOver(origin); err == nil && len(records) > 0 {
		state, err = w.commit(ctx, t, records)
	}
	return t, state, err
}

// commit appends one batch, which the partition refuses in any other term.
func (w *writer) commit(ctx context.Context, t term, records []registry.Record) (*registry.State, error) {
	batch := record.Builder{At: time.Now().UnixMilli()}
	for _, r := range records {
		batch.Add(r.Key, r.Value)
	}
	w.settled = term{}
	if err := await(ctx, func(done func(error)) {
		t.ref.Append(partition.Append{
			Batch: batch.Batch(), Origin: partition.Client, All: true, LeaderEpoch: t.epoch, MarkerCoordinatorEpoch: -1,
			Done: func(a partition.Appended) { done(a.Err) },
		})
	}); err != nil {
		return nil, err
	}
	w.settled = t
	return w.replica.sync(ctx)
}

// checkAlone refuses to write beside Confluent's registry or Karapace,
// which elect their writer in a group of protocol type "sr".
func (w *writer) checkAlone(ctx context.Context, is *controller.Topic) error {
	if time.Since(w.aloneAt) < outsiderEvery {
		return nil
	}
	client, err := w.topic.Kafka.ForNode(kgo.RequestRetries(0))
	if err != nil {
		return err
	}
	defer client.Close()
	// A takeover needs every node's answer. After it, a node that is down must not stop writes.
	takeover := w.shared || !w.topic.ours()
	if !takeover {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Second)
		defer cancel()
	}
	groups, err := coordwait.ListGroups(ctx, client, kmsg.ListGroupsRequest{})
	for _, g := range groups {
		if g.ProtocolType == "sr" && g.State != "Empty" && g.State != "Dead" {
			w.shared = true
			return registry.Refuse(registry.NotPermitted, "Another schema registry, with the group %s, writes to topic %s; stop it, or register there", g.Group, is.Name)
		}
	}
	if err != nil && takeover {
		return fmt.Errorf("look for another registry on topic %s: %w", is.Name, err)
	}
	w.aloneAt, w.shared = time.Now(), false
	return nil
}
