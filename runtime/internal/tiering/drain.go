package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

// cancelTimeout is how long a stop waits for canceled requests to the store.
const cancelTimeout = 200 * time.Millisecond

// stopState is what the steps of a stop have found. It belongs to the goroutine that stops the node.
type stopState struct {
	// timeout is how long the store may be silent while clients are served.
	timeout time.Duration
	// failure is why the store does not work. No step that keeps clients out uses it then.
	failure      error
	latency      time.Duration // of the last probe
	uploadedAt   time.Time     // when UploadBacklog last ran to its end
	noController bool
	unsaved      string // see catalog.Stop
}

// finalTimeout is how long the store may be silent while clients are kept out.
func (s stopState) finalTimeout() time.Duration { return stuckMax + 2*s.latency }

// slow reports that the few dozen requests of a restore point may need most of --drain. A round of
// uploads before it would then cost the point.
func (s stopState) slow() bool { return s.latency > s.timeout/4 }

// useStore runs work unless the store has failed. It fails by being silent for timeout.
func (s *Service) useStore(ctx context.Context, timeout time.Duration, work func(context.Context) error) error {
	if err := cmp.Or(s.stop.failure, ctx.Err()); err != nil {
		return err
	}
	err := s.store.silence.await(ctx, timeout, work)
	if _, silent := errors.AsType[silentError](err); silent {
		s.stop.failure = err
	}
	return err
}

// BeginDrain says that the node stops. Others that stop too stay until its Drain is done, as it needs their votes.
func (s *Service) BeginDrain(timeout time.Duration) {
	s.stop.timeout = timeout
	s.delivering.Store(true)
	s.draining.Store(true)
}

func (s *Service) uploadsAtStop() bool {
	if s.running() != nil {
		return false
	}
	v := s.view()
	return !v.paused() && (v.usesStore() || s.Backup && v.inUse())
}

// AwaitPeers waits for the sinks of other nodes that stop, and for a controller. Drain would wait
// for both, but with the ports closed.
func (s *Service) AwaitPeers(ctx context.Context) {
	s.delivering.Store(false)
	if !s.uploadsAtStop() {
		return
	}
	s.awaitNone(ctx, func(r PeerReport) bool { return r.Delivering })
	s.checkController(ctx)
}

// lacksController reports that checkController has found none, and none was elected since.
func (s *Service) lacksController() bool {
	return s.stop.noController && s.Broker().Leaders.ControllerNode() < 0
}

func (s *Service) checkController(ctx context.Context) {
	if s.lacksController() {
		return
	}
	connected := s.Broker().WhileConnected()
	soon, cancel := context.WithTimeout(ctx, stuckMax)
	defer cancel()
	defer context.AfterFunc(connected, cancel)()
	err := persist(soon, stuckMax, func() error { return s.controller().CatchUp(soon) })
	s.stop.noController = err != nil
}

// Drain uploads what the store lacks, until ctx ends. The node must take no more records.
func (s *Service) Drain(ctx context.Context) {
	defer s.draining.Store(false)
	if !s.uploadsAtStop() {
		return
	}
	s.Log.Info("uploading the rest to the tier")
	err := controller.ErrNoController
	if !s.lacksController() {
		err = s.useStore(ctx, s.stop.finalTimeout(), s.askForPoint)
	}
	if err != nil {
		if !errors.Is(err, controller.ErrNoController) || s.committedSincePoint() {
			s.stop.unsaved = explain(err)
			s.Log.Warn("stopping without a new restore point", "err", s.stop.unsaved)
		}
		s.uploader.Load().halted.Store(true)
		if err := s.useStore(ctx, s.stop.finalTimeout(), s.uploadAlone); err != nil {
			s.Log.Warn("the tier may lack records of this node; keep its disk", "err", explain(err))
		}
	}
	s.draining.Store(false)
	s.awaitNone(ctx, func(r PeerReport) bool { return r.Draining })
}

func explain(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return "the uploads did not finish within --drain"
	}
	return err.Error()
}

// awaitNone returns when no node that answers is busy, or ctx ends.
func (e *env) awaitNone(ctx context.Context, busy func(PeerReport) bool) {
	for {
		reports, _ := e.askAll(ctx, time.Second, PeerRequest{})
		if !slices.ContainsFunc(slices.Collect(maps.Values(reports)), busy) || !backoff.Sleep(ctx, 3*pollMin) {
			return
		}
	}
}

// askForPoint has the controller make a restore point.
func (s *Service) askForPoint(ctx context.Context) error {
	attempt := func() error {
		_, err := s.askController(ctx, PeerRequest{Point: true})
		return err
	}
	for {
		asked, began := s.view().Controller, time.Now()
		err := persist(ctx, stuckMax, attempt)
		again := s.view().Controller != asked || time.Since(began) >= workTimeout
		if err == nil || ctx.Err() != nil || errors.Is(err, controller.ErrNoController) || !again {
			return err
		}
	}
}

// finalPoint answers askForPoint.
func (s *Service) finalPoint(ctx context.Context) error {
	k, v := s.keeper.Load(), s.view()
	p := k.publisher.Load()
	if p == nil || !v.state.Published || s.Backup && !v.BackedUp() {
		return cmp.Or(k.writes.err(), k.checks.err(), controller.ErrNotController)
	}
	if err := p.points.make(ctx, final); err != nil {
		return err
	}
	return s.guard.confirm(ctx, s.guard.beat) // it has the point's time
}

// committedSincePoint reports whether a group may have offsets on this node that the last point lacks.
func (s *Service) committedSincePoint() (newer bool) {
	s.Broker().Catalog.Partitions(func(ref partition.Ref) {
		if ref.ID().Topic == coordinated.OffsetsTopic {
			_, at, _, err := ref.MaxTimestamp()
			newer = newer || err != nil || at > s.guard.point.Load()
		}
	})
	return newer
}

// uploadAlone uploads the partitions that no other node leads, without a majority.
func (s *Service) uploadAlone(ctx context.Context) error {
	v := s.view()
	if s.verified.Load() != uint64(v.state.current().ID) {
		return errors.New("it has not found the cluster in the store")
	}
	led := s.askLeaders(ctx, PeerRequest{Report: true})
	var refs []partition.Ref
	s.Broker().Catalog.Partitions(func(ref partition.Ref) {
		_, elsewhere := led[place{ref.TopicID(), ref.ID().Index}]
		stored := !controller.InternalTopic(ref.ID().Topic) && !routeOf(ref, v.BackedUp()).exempt(true) && !v.restoring(ref.TopicID())
		if stored && ref.Offline() == nil && (ref.Leading() || !elsewhere) && ref.Tier().Next() < ref.HighWatermark() {
			refs = append(refs, ref)
		}
	})
	failures := make([]error, len(refs))
	_ = task.Each(refs, parallelPartitions, func(i int, ref partition.Ref) error {
		log, limit := ref.Tier(), max(s.UploadBytes/parallelPartitions, minObjectBytes)
		if err := s.tier.ExtendBackup(ctx, log.Partition(), v.backupKey(ref).identity(), log, log.Next(), ref.HighWatermark(), min(limit, tiered.MaxObjectBytes)); err != nil {
			failures[i] = fmt.Errorf("%s: %w", ref.ID(), err)
		}
		return ctx.Err()
	})
	return cmp.Or(cmp.Or(failures...), ctx.Err())
}

// recordStop tells a later restore where the node's logs have ended, so that it knows what it lacks,
// and the state that it cannot rebuild.
func (s *Service) recordStop(ctx context.Context) {
	v := s.view()
	in := v.state.current().ID
	if v.paused() || !v.state.Published || s.verified.Load() != uint64(in) {
		return
	}
	stop := catalog.Stop{Ends: map[controller.TopicID]map[int32]record.Offset{}, Unsaved: s.stop.unsaved}
	states := map[catalog.Partition]partition.SavedState{}
	s.Broker().Catalog.Partitions(func(ref partition.Ref) {
		if ref.Config().Tiering.Enabled && ref.Offline() == nil { // before the end is read, which must cover it
			states[catalog.Partition{Topic: ref.TopicID(), Index: ref.ID().Index}] = ref.Tier().SaveState()
		}
		last, err := ref.Tier().LastRecords()
		if err != nil {
			last.End = ref.LogEnd()
		}
		if head := ref.Tier().Head(); ref.Tier().Enabled() && head.End > head.Start { // the disk may have none of its records
			last.End = max(last.End, head.End)
		}
		if stop.Ends[ref.TopicID()] == nil {
			stop.Ends[ref.TopicID()] = map[int32]record.Offset{}
		}
		stop.Ends[ref.TopicID()][ref.ID().Index] = last.End
	})
	stop.SavedStates = catalog.SaveStates(states, catalog.SavedEntriesMax)
	err := s.useStore(ctx, s.stop.finalTimeout(), func(ctx context.Context) error {
		s.guard.mu.Lock() // or a look would take it for that of an earlier run
		defer s.guard.mu.Unlock()
		s.guard.stopped = true
		s.stamp(&stop)
		return s.catalogs.PutStop(ctx, in, s.Broker().Node(), stop)
	})
	if err != nil {
		s.Log.Warn("cannot record the stop in the tier", "err", explain(err))
	}
}

// stamp ties a stop to this run of the cluster. The node must write no heartbeat after it.
func (e *env) stamp(stop *catalog.Stop) {
	v := e.view()
	stop.At, stop.Sequence, stop.Stored = time.Now().UTC(), v.progress.Sequence, e.storedCatalog.Load()
	stop.Runs = map[int32]uint64{}
	for _, b := range v.Brokers {
		stop.Runs[b.Node] = b.Incarnation
	}
	for _, t := range v.Topics() {
		if !t.Internal && t.Partitions[0].Created >= v.progress.Epoch {
			stop.Unsaved = cmp.Or(stop.Unsaved, "a topic was created after the last catalog")
		}
	}
}
