package tier

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
	"github.com/sluicehq/sluice/runtime/internal/tier/watched"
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
func (s stopState) finalTimeout() time.Duration { return retry.StuckMax + 2*s.latency }

// slow reports that the few dozen requests of a restore point may need most of --drain. A round of
// uploads before it would then cost the point.
func (s stopState) slow() bool { return s.latency > s.timeout/4 }

// useStore runs work unless the store has failed. It fails by being silent for timeout.
func (s *Service) useStore(ctx context.Context, timeout time.Duration, work func(context.Context) error) error {
	if err := cmp.Or(s.stop.failure, ctx.Err()); err != nil {
		return err
	}
	err := s.store.Silence.Await(ctx, timeout, work)
	if _, silent := errors.AsType[watched.SilentError](err); silent {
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
	v := s.cluster.View()
	return !v.Paused() && (v.UsesStore() || s.Backup && v.InUse())
}

// AwaitPeers waits for the sinks of other nodes that stop, and for a controller. Drain would wait
// for both, but with the ports closed.
func (s *Service) AwaitPeers(ctx context.Context) {
	s.delivering.Store(false)
	if !s.uploadsAtStop() {
		return
	}
	s.peers.AwaitNone(ctx, func(r peer.Report) bool { return r.Delivering })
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
	connected := s.Broker().Watchdog.WhileConnected()
	soon, cancel := context.WithTimeout(ctx, retry.StuckMax)
	defer cancel()
	defer context.AfterFunc(connected, cancel)()
	err := backoff.Retry(soon, retry.For(retry.StuckMax), func() error { return s.cluster.Controller().CatchUp(soon) })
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
		s.uploader.Load().Halt()
		if err := s.useStore(ctx, s.stop.finalTimeout(), s.uploader.Load().UploadAlone); err != nil {
			s.Log.Warn("the tier may lack records of this node; keep its disk", "err", explain(err))
		}
	}
	s.draining.Store(false)
	s.peers.AwaitNone(ctx, func(r peer.Report) bool { return r.Draining })
}

func explain(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return "the uploads did not finish within --drain"
	}
	return err.Error()
}

// askForPoint has the controller make a restore point.
func (s *Service) askForPoint(ctx context.Context) error {
	attempt := func() error {
		_, err := s.peers.AskController(ctx, peer.Request{Point: true})
		return err
	}
	for {
		asked, began := s.cluster.View().Controller, time.Now()
		err := backoff.Retry(ctx, retry.For(retry.StuckMax), attempt)
		again := s.cluster.View().Controller != asked || time.Since(began) >= peer.WorkTimeout
		if err == nil || ctx.Err() != nil || errors.Is(err, controller.ErrNoController) || !again {
			return err
		}
	}
}

// committedSincePoint reports whether a group may have offsets on this node that the last point lacks.
func (s *Service) committedSincePoint() (newer bool) {
	s.cluster.Replicas().Partitions(func(ref partition.Ref) {
		if ref.ID().Topic == coordinated.OffsetsTopic {
			_, at, _, err := ref.MaxTimestamp()
			newer = newer || err != nil || at > s.guard.Point.Load()
		}
	})
	return newer
}

// recordStop tells a later restore where the node's logs have ended, so that it knows what it lacks,
// and the state that it cannot rebuild.
func (s *Service) recordStop(ctx context.Context) {
	v := s.cluster.View()
	in := v.State.Current().ID
	if v.Paused() || !v.State.Published || !s.guard.Verified(v) {
		return
	}
	stop := catalog.Stop{Ends: map[controller.TopicID]map[int32]record.Offset{}, Unsaved: s.stop.unsaved}
	states := map[catalog.Partition]partition.SavedState{}
	s.cluster.Replicas().Partitions(func(ref partition.Ref) {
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
	err := s.useStore(ctx, s.stop.finalTimeout(), func(ctx context.Context) error { return s.guard.PutStop(ctx, in, stop) })
	if err != nil {
		s.Log.Warn("cannot record the stop in the tier", "err", explain(err))
	}
}

// backlogAge is how soon after one UploadBacklog another has nothing to add.
const backlogAge = time.Second

// UploadBacklog finds out whether the store works, and has the cluster's records
// uploaded. The node still serves, so that Drain keeps clients out for the last records only.
func (s *Service) UploadBacklog(ctx context.Context) {
	if ctx.Err() != nil || !s.uploadsAtStop() || time.Since(s.stop.uploadedAt) < backlogAge {
		return
	}
	s.checkController(ctx)
	s.checkStore(ctx)
	if s.stop.failure == nil && !s.stop.slow() {
		_ = s.useStore(ctx, s.stop.timeout, s.uploader.Load().AwaitBacklog) // Drain reports what is missing
		_ = s.useStore(ctx, s.stop.timeout, s.uploader.Load().AwaitDeletedLogs)
	}
	if ctx.Err() == nil {
		s.stop.uploadedAt = time.Now()
	}
}

// checkStore sets or clears the stop's failure. If ctx ends first, the earlier result stands.
func (s *Service) checkStore(ctx context.Context) {
	began, probe := time.Now(), s.probe()
	_ = backoff.Retry(ctx, retry.For(min(retry.StuckMax, s.stop.timeout)), func() error {
		asked := time.Now()
		switch err := s.store.Silence.Await(ctx, s.stop.timeout, probe); {
		case err == nil, errors.Is(err, retry.ErrPaused), s.store.Silence.WrittenSince(began):
			s.stop.failure, s.stop.latency = nil, time.Since(asked)
		case ctx.Err() == nil:
			s.stop.failure = err
		default:
			s.stop.latency = time.Since(asked)
		}
		return s.stop.failure
	})
}

// probe returns a request to the store: a heartbeat if this node may write one, or else a read.
// Without a majority a heartbeat would wait for the catalog's writer, which waits for the metadata.
func (s *Service) probe() func(context.Context) error {
	if v := s.cluster.View(); v.State.Published && s.guard.Leads(v) && !s.stop.noController {
		return func(ctx context.Context) error {
			return s.guard.Confirm(ctx, s.guard.Beat)
		}
	}
	return func(ctx context.Context) error {
		_, err := s.catalogs.Incarnations(ctx)
		return err
	}
}
