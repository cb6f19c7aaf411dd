package broker

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/persistence/record"
)

// reassignment is the loop that moves replicas and leaders. Each incarnation is a shepherd.
type reassignment struct {
	loop     *loop
	env      *nodeEnv
	catalog  *Catalog
	leaders  *Leaders
	disks    *DiskMonitor
	balancer *Balancer
}

// shepherd has the partitions that this node leads go where the metadata has
// them: their replicas, and then their leadership. It looks at the metadata and at
// the partitions, and remembers only what it has begun. mu guards the maps, which the
// partitions' callbacks change too.
type shepherd struct {
	owner *reassignment
	in    *supervise.Run

	mu    sync.Mutex
	ways  map[place]way
	since map[place]time.Time // from when on another node should lead
	// briefed are leaderships since whose beginning the node has caught up with the metadata.
	briefed  map[place]briefing
	briefing atomic.Bool
	// transfers are the leadership transfers in progress.
	transfers atomic.Int32
}

// way is a change of replicas that a partition was told of.
type way struct {
	epoch   int32 // of this node's leadership
	at      record.Offset
	nodes   []int32
	settled bool // and the metadata has to be told
	telling bool
}

func (w way) same(other way) bool {
	return w.epoch == other.epoch && w.at == other.at && slices.Equal(w.nodes, other.nodes)
}

// briefing says from which image on a leader knows all that those before it did.
type briefing struct {
	epoch    int32
	metadata record.Offset
}

// Times of the shepherd.
const (
	shepherdEvery = 2 * time.Second
	// preferAfter is how long a node that should lead must have been able to
	// before it does: leaders do not go to and fro. One that leaves its
	// leaderships is not waited for.
	preferAfter = 10 * time.Second
	// transferPause is how long a leadership that was not handed over stays.
	transferPause = 2 * time.Second
	// transfersMax bounds how many leaderships are on their way at a time.
	transfersMax = 128
)

func newShepherd(r *reassignment, in *supervise.Run) *shepherd {
	return &shepherd{owner: r, in: in, ways: map[place]way{}, since: map[place]time.Time{}, briefed: map[place]briefing{}}
}

// reassign is an incarnation of broker/reassignment. It takes up the moves that the
// metadata has in progress, whoever began them.
func (r *reassignment) reassign(in *supervise.Run) {
	s := newShepherd(r, in)
	r.loop.every(in.Ctx, shepherdEvery, func() {
		if r.env.Exchange != nil {
			s.look(in.Ctx)
		}
	})
}

// look looks at every partition that this node leads.
func (s *shepherd) look(ctx context.Context) {
	image := s.owner.catalog.image()
	var settled []controller.Settled
	unbriefed := map[place]int32{}
	for _, t := range *s.owner.catalog.topics.Load() {
		now, ok := image.TopicByID(t.topic.ID)
		if !ok {
			continue
		}
		for n, ref := range t.refs {
			if ref == (partition.Ref{}) || n >= len(now.Partitions) {
				continue
			}
			at := place{now.ID, int32(n)}
			if !ref.Leading() {
				s.forget(at)
				continue
			}
			p := &now.Partitions[n]
			switch epoch := ref.LeaderEpoch(); {
			case p.Target == nil && there(ref, p.Replicas):
				s.arrived(at)
			case !s.knows(image, at, epoch):
				unbriefed[at] = epoch
			case s.send(at, ref, epoch, p):
				settled = append(settled, controller.Settled{Topic: now.ID, Index: int32(n), Replicas: p.Target, At: p.TargetAt})
			}
			s.prefer(image, at, ref, p)
		}
	}
	if len(settled) > 0 {
		s.in.Start(func() { s.tell(ctx, settled) })
	}
	if len(unbriefed) > 0 && s.briefing.CompareAndSwap(false, true) {
		s.in.Start(func() { s.brief(ctx, unbriefed) })
	}
}

// knows says whether image is new enough for who leads with epoch to change the replicas.
// An older one may show a way that the leader before has ended or taken back, and lead to
// nodes that are deleting their logs.
func (s *shepherd) knows(image *controller.Image, at place, epoch int32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, ok := s.briefed[at]
	return ok && b.epoch == epoch && image.Epoch >= b.metadata
}

// brief catches up with the metadata for leaderships with these epochs.
func (s *shepherd) brief(ctx context.Context, epochs map[place]int32) {
	ctx, cancel := context.WithTimeout(ctx, peerMax)
	defer cancel()
	err := s.owner.catalog.Controller().CatchUp(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.briefing.Store(false); err != nil {
		s.owner.env.Log.Debug("reassignment waits for this node to catch up with the metadata", "partitions", len(epochs), "err", err)
		return // the next look tries again
	}
	for at, epoch := range epochs {
		s.briefed[at] = briefing{epoch, s.owner.catalog.image().Epoch}
	}
	s.owner.loop.nudge()
}

// arrived forgets the way of a partition that is where it belongs.
func (s *shepherd) arrived(at place) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.ways, at)
	delete(s.briefed, at)
}

func (s *shepherd) forget(at place) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.ways, at)
	delete(s.since, at)
	delete(s.briefed, at)
}

// send has a partition go to where the metadata has it. It answers true when it is
// there and the metadata has to be told.
func (s *shepherd) send(at place, ref partition.Ref, epoch int32, p *controller.Partition) (settled bool) {
	nodes := controller.WantedReplicas(p)
	w := way{epoch: epoch, at: p.TargetAt, nodes: nodes}
	if !s.begin(at, w) {
		return p.Target != nil && s.toTell(at)
	}
	// No lock is held: a partition that has stopped answers at once.
	ref.Target(numbers[uint64](nodes), func(err error) {
		if err != nil {
			s.done(at, w, err)
			return
		}
		// Logs are deleted on this word: it must not be that of a leader who was replaced.
		ref.Confirm(func(_ record.Offset, err error) { s.done(at, w, err) })
	})
	return false
}

// begin notes that a partition goes the way w; false: it does already.
func (s *shepherd) begin(at place, w way) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if was, begun := s.ways[at]; begun && was.same(w) {
		return false
	}
	s.ways[at] = w
	return true
}

// toTell says that the way of a partition has ended, unless that is being told.
func (s *shepherd) toTell(at place) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.ways[at]
	if !w.settled || w.telling {
		return false
	}
	w.telling = true
	s.ways[at] = w
	return true
}

// done takes note of what became of a way.
func (s *shepherd) done(at place, w way, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	is, ok := s.ways[at]
	if !ok || !is.same(w) {
		return
	}
	if err == nil {
		is.settled = true
		s.ways[at] = is
		s.owner.loop.nudge()
	} else {
		if !errors.Is(err, partition.ErrNotLeader) && !errors.Is(err, partition.ErrSuperseded) {
			s.owner.env.Log.Warn("partition reassignment failed; retrying", "to", brokerid.Map(w.nodes, brokerid.Of), "err", err)
		}
		delete(s.ways, at) // the next look tries again
	}
}

// there says whether the members of a group are these nodes and no others.
func there(ref partition.Ref, nodes []int32) bool {
	s := ref.Status()
	missing := func(node int32) bool { return !slices.Contains(s.Voters, uint64(node)) }
	return len(s.Learners) == 0 && len(s.Voters) == len(nodes) && !slices.ContainsFunc(nodes, missing) && !s.Joint()
}

// tell tells the metadata of partitions that are where they were sent.
func (s *shepherd) tell(ctx context.Context, settled []controller.Settled) {
	ctx, cancel := context.WithTimeout(ctx, peerMax)
	defer cancel()
	_, err := s.owner.catalog.Controller().ReplicasSettled(ctx, settled)
	if err == nil {
		return // what was refused was not wanted any more
	}
	s.owner.env.Log.Debug("cannot report completed reassignments to the controller; retrying", "err", err)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range settled {
		at := place{x.Topic, x.Index}
		if w, ok := s.ways[at]; ok && w.at == x.At {
			w.telling = false
			s.ways[at] = w
		}
	}
}

// prefer hands the leadership of a partition to the node that should have it.
func (s *shepherd) prefer(image *controller.Image, at place, ref partition.Ref, p *controller.Partition) {
	self := s.owner.env.Settings.Node
	want := s.owner.balancer.wantedLeader(image, ref, p)
	able := want != self && want > 0 && slices.Contains(ref.InSync(), uint64(want)) && s.owner.leaders.reachable(want)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !able {
		delete(s.since, at)
		return
	}
	since, waits := s.since[at]
	if !waits {
		since = time.Now()
		s.since[at] = since
	}
	me, _ := image.Broker(self)
	leaves := !me.Live() || s.owner.disks.isFull(self) || p.ThirdVoter() == self
	if waits && since.After(time.Now()) || !leaves && time.Since(since) < s.owner.env.rebalanceDelay() {
		return
	}
	// An upload is what frees a full disk.
	if s.transfers.Load() >= transfersMax || s.owner.disks.isFull(self) && !ref.Tier().Uploads().Drain() {
		return
	}
	s.transfers.Add(1)
	s.since[at] = time.Now().Add(transferPause) // not again at once where it does not work
	ref.Transfer(uint64(want), func(err error) {
		s.transfers.Add(-1)
		s.owner.loop.nudge() // others may have waited
		if err != nil {
			s.owner.env.Log.Debug("leadership transfer failed", "partition", ref.ID(), "to", want, "err", err)
		}
	})
}
