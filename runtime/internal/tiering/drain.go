package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

// drainMin is the time that uploads get when the sinks have used up all of --drain.
const drainMin = 2 * time.Second

// BeginDrain says that the node stops. Others that stop too stay until its Drain is done, as it needs their votes.
func (s *Service) BeginDrain() {
	if s != nil {
		s.draining.Store(true)
	}
}

// Drain uploads what the store lacks, until ctx ends. The node must take no more records.
func (s *Service) Drain(ctx context.Context) {
	if s.running() != nil {
		return
	}
	defer s.draining.Store(false)
	if v := s.view(); v.paused() || !v.usesStore() && (!s.Backup || !v.inUse()) {
		return
	}
	if end, ok := ctx.Deadline(); ok && time.Until(end) < drainMin {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), drainMin)
		defer cancel()
	}
	s.Log.Info("uploading the rest to the tier")
	if err := s.askForPoint(ctx); err != nil {
		if !errors.Is(err, controller.ErrNoController) || s.committedSincePoint() {
			s.unsaved = err.Error()
			s.Log.Warn("stopping without a new restore point", "err", err)
		}
		s.uploader.Load().halted.Store(true)
		s.within(ctx, math.MaxInt64, func(ctx context.Context) {
			if err := s.uploadAlone(ctx); err != nil {
				s.Log.Warn("the tier lacks records of this node; keep its disk", "err", err)
			}
		})
	}
	s.draining.Store(false)
	for s.othersDrain(ctx) && sleep(ctx, 3*pollMin) == nil {
	}
}

func (s *Service) othersDrain(ctx context.Context) bool {
	reports, _ := s.askAll(ctx, time.Second, PeerRequest{})
	return slices.ContainsFunc(slices.Collect(maps.Values(reports)), func(r PeerReport) bool { return r.Draining })
}

// askForPoint has the controller make a restore point.
func (s *Service) askForPoint(ctx context.Context) error {
	attempt := func() error {
		soon, cancel := context.WithTimeout(ctx, stuckMax)
		defer cancel()
		v, err := s.freshView(soon)
		if err != nil {
			return controller.ErrNoController
		}
		to, err := s.Peers.Find(strconv.Itoa(int(v.Controller)))
		if err == nil {
			_, err = s.Peers.Read(ctx, to, PeerRequest{Point: true}.encode())
		}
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
	return s.guard.confirm(ctx, func(seen observation) error { return s.guard.beat(ctx, seen) }) // it has the point's time
}

// committedSincePoint reports whether a group may have offsets on this node that the last point lacks.
func (s *Service) committedSincePoint() (newer bool) {
	s.Broker().Partitions(func(ref partition.Ref) {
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
	s.Broker().Partitions(func(ref partition.Ref) {
		_, elsewhere := led[place{ref.TopicID(), ref.ID().Index}]
		stored := !controller.InternalTopic(ref.ID().Topic) && !routeOf(ref, v.BackedUp()).exempt(true) && !v.restoring(ref.TopicID())
		if stored && (ref.Leading() || !elsewhere) && ref.Tier().Next() < ref.HighWatermark() {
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
// and how far edge hosts had written.
func (s *Service) recordStop() {
	v := s.view()
	in := v.state.current().ID
	if v.paused() || !v.state.Published || s.verified.Load() != uint64(in) {
		return
	}
	stop := catalog.Stop{At: time.Now().UTC(), Ends: map[controller.TopicID]map[int32]record.Offset{}, Unsaved: s.unsaved}
	var hosts []placedHost
	s.Broker().Partitions(func(ref partition.Ref) {
		if ref.Config().Tiering.Enabled { // before the end is read, which must cover them
			for _, h := range ref.Tier().HostPositions() {
				hosts = append(hosts, placedHost{place{ref.TopicID(), ref.ID().Index}, h})
			}
		}
		last, err := ref.Tier().LastRecords()
		if err != nil {
			last.End = ref.LogEnd()
		}
		if stop.Ends[ref.TopicID()] == nil {
			stop.Ends[ref.TopicID()] = map[int32]record.Offset{}
		}
		stop.Ends[ref.TopicID()][ref.ID().Index] = last.End
	})
	saveHosts(&stop, hosts, hostPositionsMax)
	s.within(context.Background(), stuckMax, func(ctx context.Context) {
		s.guard.mu.Lock() // or a look would take it for that of an earlier run
		defer s.guard.mu.Unlock()
		s.guard.stopped = true
		if err := s.catalogs.PutStop(ctx, in, s.Broker().Node(), stop); err != nil {
			s.Log.Warn("cannot record the stop in the tier", "err", err)
		}
	})
}
