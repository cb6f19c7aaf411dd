package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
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
		if !errors.Is(err, controller.ErrNoController) { // without a majority, no offset was committed either
			s.unsaved = err.Error()
			s.Log.Warn("stopping without a new restore point; keep the disks", "err", err)
		}
		if waitsFor := s.uploadLed(ctx); waitsFor != "" {
			s.Log.Warn("the tier lacks records of this node; keep its disk", "why", waitsFor)
		}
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

// uploadLed uploads the partitions that this node still leads, and says which it could not.
func (s *Service) uploadLed(ctx context.Context) (waitsFor string) {
	for u := s.uploader.Load(); ; {
		var demands []demand
		waitsFor = ""
		for _, r := range u.reports(true) {
			t, exists := s.view().TopicByID(r.Topic)
			if !exists || r.Exempt || r.Stored >= r.End {
				continue
			}
			waitsFor = fmt.Sprintf("%s-%d: %s", t.Name, r.Index, cmp.Or(r.Failure, "--drain was too short"))
			if r.Failure == "" {
				demands = append(demands, demand{place: r.place, To: r.End, Final: true})
			}
		}
		u.demand(demands)
		if len(demands) == 0 || sleep(ctx, pollMin) != nil {
			return waitsFor
		}
	}
}

// recordStop tells a later restore where the node's logs have ended, so that it knows what it lacks.
func (s *Service) recordStop() {
	v := s.view()
	in := v.state.current().ID
	if v.paused() || !v.state.Published || s.verified.Load() != uint64(in) {
		return
	}
	stop := catalog.Stop{At: time.Now().UTC(), Ends: map[controller.TopicID]map[int32]record.Offset{}, Unsaved: s.unsaved}
	s.Broker().Partitions(func(ref partition.Ref) {
		last, err := ref.Tier().LastRecords()
		if err != nil {
			last.End = ref.LogEnd()
		}
		if stop.Ends[ref.TopicID()] == nil {
			stop.Ends[ref.TopicID()] = map[int32]record.Offset{}
		}
		stop.Ends[ref.TopicID()][ref.ID().Index] = last.End
	})
	s.within(context.Background(), stuckMax, func(ctx context.Context) {
		s.guard.mu.Lock() // or a look would take it for that of an earlier run
		defer s.guard.mu.Unlock()
		s.guard.stopped = true
		if err := s.catalogs.PutStop(ctx, in, s.Broker().Node(), stop); err != nil {
			s.Log.Warn("cannot record the stop in the tier", "err", err)
		}
	})
}
