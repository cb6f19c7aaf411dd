package group

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/internal/sim"
)

// plant is a fault that a test plants, to see that the simulation finds it.
type plant uint8

const (
	sound         plant = iota
	answersEarly        // before the log has what they say
	fencesNobody        // whoever commits is taken for the member that may
	forgetsGroups       // a coordinator that begins anew knows of offsets only
)

const (
	simTopic      = "a"
	simPartitions = 4
	simSession    = 6 * sim.Second
)

// cluster is a coordinator with its log, and members that read, in a simulated
// world. Coordinators come and go; what was written when one goes may be in the
// log or not, in order.
type cluster struct {
	*sim.World
	plant plant

	state  *State // nil: nobody coordinates now
	life   int
	ids    int
	wakeAt int64
	log    []Record
	flight []Output // in order; what has records is on its way to the log

	topics  *fakeWorld
	members []*simMember
	acked   map[simPartition]int64  // the last offset whose commit was answered
	owners  map[simOwnership]string // by the generation of a classic group
	commits int
}

type simPartition struct {
	group string
	index int32
}

type simOwnership struct {
	simPartition
	generation int32
}

func newCluster(seed uint64, p plant) *cluster {
	s := &cluster{
		World: sim.New(seed), plant: p, topics: (&fakeWorld{}).clone(),
		acked: map[simPartition]int64{}, owners: map[simOwnership]string{},
	}
	s.topics.topics[simTopic] = Topic{Name: simTopic, ID: TopicID{15: 1}, Partitions: simPartitions}
	s.start()
	return s
}

// start has a new coordinator read the log.
func (s *cluster) start() {
	if s.state != nil {
		return
	}
	s.life++
	s.wakeAt = 0
	config := Defaults()
	config.ConsumerSessionTimeout, config.ConsumerHeartbeatInterval = 6e9, 1e9
	s.state = NewState(config, s.topics, func() string {
		s.ids++
		return fmt.Sprintf("id%d", s.ids)
	})
	s.log = compacted(s.log)
	for _, r := range s.log {
		if version := binary.BigEndian.Uint16(r.Key); s.plant == forgetsGroups && version > offsetKeyVersion {
			continue
		}
		if err := s.state.Replay(r.Key, r.Value, -1); err != nil {
			s.Violate("the log cannot be read: %v", err)
		}
	}
	s.Trace("coordinator %d starts", s.life)
	s.state.Loaded(s.Now())
	s.step(World(s.topics))
}

// compacted is the last record of each key, as compaction leaves a log.
func compacted(log []Record) (kept []Record) {
	last := map[string]int{}
	for i, r := range log {
		last[string(r.Key)] = i
	}
	for i, r := range log {
		if last[string(r.Key)] == i {
			kept = append(kept, r)
		}
	}
	return kept
}

// stop kills the coordinator. Who waits for it hears nothing.
func (s *cluster) stop() {
	if s.state == nil {
		return
	}
	s.Trace("coordinator %d ends", s.life)
	s.state = nil
	for _, out := range s.flight {
		if s.Chance(0.5) {
			break // nor what was written after it
		}
		s.log = append(s.log, out.Records...)
	}
	s.flight = nil
}

// step gives the coordinator an input. Answers wait for all that was written
// before them.
func (s *cluster) step(in any) {
	out := s.state.Step(s.Now(), in)
	if s.plant == answersEarly {
		answer(out)
		out.Answers = nil
	}
	s.flight = append(s.flight, out)
	if len(out.Records) > 0 {
		life := s.life
		s.After(1+s.Pick(30), func() {
			if s.life == life {
				s.written()
			}
		})
	}
	s.release()
	if at, wanted := s.state.Next(); wanted && at != s.wakeAt {
		s.wakeAt = at
		life := s.life
		s.After(at-s.Now(), func() {
			if s.life == life && s.state != nil {
				s.wakeAt = 0
				s.step(Tick{})
			}
		})
	}
}

// written says that the log has the oldest batch that was on its way.
func (s *cluster) written() {
	if len(s.flight) > 0 {
		s.log = append(s.log, s.flight[0].Records...)
		s.flight[0].Records = nil
		s.release()
	}
}

func (s *cluster) release() {
	for len(s.flight) > 0 && len(s.flight[0].Records) == 0 {
		answer(s.flight[0])
		s.flight = s.flight[1:]
	}
}

func answer(out Output) {
	for _, a := range out.Answers {
		a.Request.Done(a.Response)
	}
}

// handle is a request that has come to the coordinator.
func (s *cluster) handle(client string, body kmsg.Request, done func(kmsg.Response)) {
	if s.state == nil {
		done(refuse(body, kerr.NotCoordinator.Code))
		return
	}
	if b, ok := body.(*kmsg.OffsetCommitRequest); ok && s.plant == fencesNobody {
		s.pardon(b)
	}
	s.step(&Request{Client: Client{ID: client, Host: "10.0.0.1"}, Body: body, Done: done})
}

// pardon makes a commit look as if it came from a member of now.
func (s *cluster) pardon(b *kmsg.OffsetCommitRequest) {
	g := s.state.group(b.Group)
	if g == nil {
		return
	}
	if c := g.consumer; c != nil {
		for _, id := range sortedKeys(c.members) {
			b.MemberID, b.Generation = id, c.members[id].Epoch
			return
		}
	}
	if c := g.classic; c != nil {
		for _, id := range sortedKeys(c.members) {
			b.MemberID, b.Generation = id, c.generation
			return
		}
	}
}
