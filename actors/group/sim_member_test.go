package group

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/internal/sim"
)

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// simMember is a consumer: of a classic group, or of one whose coordinator
// assigns (KIP-848). It begins each partition where the group has committed, and
// commits a little more now and then.
type simMember struct {
	s     *cluster
	group string
	name  string
	newer bool // KIP-848

	id    string
	epoch int32           // or generation; 0: it has to join
	owned map[int32]int64 // the position in each partition; -1: not known yet
	// told is when the coordinator last took it for a member.
	told   int64
	asleep bool // the process stands still; what it has sent goes on
	gone   bool
}

func (s *cluster) member(group string, newer bool) *simMember {
	m := &simMember{s: s, group: group, newer: newer, name: fmt.Sprintf("%s-m%d", group, len(s.members))}
	s.members = append(s.members, m)
	if m.newer {
		m.id = m.name
	}
	m.later(1, m.turn)
	m.later(1, m.read)
	return m
}

// later does something when the member is awake.
func (m *simMember) later(d int64, do func()) {
	m.s.After(d, func() {
		switch {
		case m.gone:
		case m.asleep:
			m.later(500, do)
		default:
			do()
		}
	})
}

// ask asks the coordinator, and once more when its connection breaks with the
// coordinator. An answer that comes while the member sleeps is there when it awakes.
func (m *simMember) ask(body kmsg.Request, then func(kmsg.Response)) {
	s, answered := m.s, false
	var send func()
	send = func() {
		life := s.life
		s.Deliver(func() {
			s.handle(m.name, body, func(r kmsg.Response) {
				s.Deliver(func() {
					if !answered {
						answered = true
						m.later(0, func() { then(r) })
					}
				})
			})
		})
		var watch func()
		watch = func() {
			switch {
			case answered:
			case s.state == nil || s.life != life:
				send()
			default:
				s.After(200, watch)
			}
		}
		s.After(200, watch)
	}
	send()
}

// turn is what a member does about being one, again and again.
func (m *simMember) turn() {
	switch {
	case m.newer:
		m.beat()
	case m.epoch == 0:
		m.join()
	default:
		m.heartbeat()
	}
}

// lose gives up all partitions, and has the member join anew.
func (m *simMember) lose() {
	m.owned, m.epoch = nil, 0
	m.later(20+m.s.Pick(100), m.turn)
}

// own takes partitions, gives up the others, and says whether anything changes.
func (m *simMember) own(list []int32) bool {
	now, gained := map[int32]int64{}, []int32{}
	for _, p := range list {
		at, had := m.owned[p]
		if !had {
			at = -1
			gained = append(gained, p)
			m.check(p)
		}
		now[p] = at
	}
	if len(gained) == 0 && len(now) == len(m.owned) {
		return false
	}
	m.owned = now
	m.s.Trace("%s has %v with epoch %d", m.name, list, m.epoch)
	for _, p := range gained {
		m.fetch(p)
	}
	return true
}

// certain says that the member cannot have been taken for dead: what it knows
// is less than a session old.
func (m *simMember) certain() bool { return !m.gone && m.told+simSession-200 > m.s.Now() }

// check looks whether somebody else has the partition, though both are members.
func (m *simMember) check(p int32) {
	s := m.s
	for _, o := range s.members {
		if _, has := o.owned[p]; has && o != m && o.group == m.group && o.certain() && m.certain() {
			s.Violate("C9: %s is given partition %d, which %s has", m.name, p, o.name)
		}
	}
	if !m.newer {
		at := simOwnership{simPartition{m.group, p}, m.epoch}
		if other, taken := s.owners[at]; taken && other != m.id {
			s.Violate("C9: partition %d is given to %s and to %s in generation %d", p, other, m.id, m.epoch)
		}
		s.owners[at] = m.id
	}
}

// fetch finds out where the group is in a partition.
func (m *simMember) fetch(p int32) {
	b := kmsg.NewPtrOffsetFetchRequest()
	b.Version = 8
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group, g.Topics = m.group, []kmsg.OffsetFetchRequestGroupTopic{{Topic: simTopic, Partitions: []int32{p}}}
	b.Groups = append(b.Groups, g)
	known := m.s.acked[simPartition{m.group, p}]
	m.ask(b, func(r kmsg.Response) {
		g := r.(*kmsg.OffsetFetchResponse).Groups[0]
		if at, has := m.owned[p]; !has || at >= 0 {
			return
		}
		if g.ErrorCode != 0 {
			m.s.Trace("%s is not told its offset in %d: %v", m.name, p, kerr.ErrorForCode(g.ErrorCode))
			m.later(50, func() {
				if at, has := m.owned[p]; has && at < 0 {
					m.fetch(p)
				}
			})
			return
		}
		at := max(0, g.Topics[0].Partitions[0].Offset)
		if at < known {
			m.s.Violate("C9: %s is told offset %d of partition %d, and %d was committed", m.name, at, p, known)
		}
		m.owned[p] = at
	})
}

// read goes on in every partition, and commits.
func (m *simMember) read() {
	m.later(100+m.s.Pick(400), m.read)
	for _, p := range slices.Sorted(maps.Keys(m.owned)) {
		if m.owned[p] < 0 {
			continue
		}
		m.owned[p] += 1 + m.s.Pick(3)
		m.commit(p, m.owned[p])
	}
}

func (m *simMember) commit(p int32, offset int64) {
	b := kmsg.NewPtrOffsetCommitRequest()
	b.Version, b.Group, b.MemberID, b.Generation = 9, m.group, m.id, m.epoch
	b.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: simTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p, Offset: offset, LeaderEpoch: -1}}}}
	// Once: a commit that is repeated may come behind the one that follows it.
	m.s.Deliver(func() {
		m.s.handle(m.name, b, func(r kmsg.Response) {
			if r.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode == 0 {
				at := simPartition{m.group, p}
				m.s.acked[at] = max(m.s.acked[at], offset)
				m.s.commits++
			}
		})
	})
}

// leave ends the member, with a word or without.
func (m *simMember) leave(kindly bool) {
	m.s.Trace("%s leaves, kindly %v", m.name, kindly)
	m.gone = true
	if !kindly || m.id == "" {
		return
	}
	if m.newer {
		b := m.beatRequest()
		b.MemberEpoch = -1
		m.s.Deliver(func() { m.s.handle(m.name, b, func(kmsg.Response) {}) })
		return
	}
	b := kmsg.NewPtrLeaveGroupRequest()
	b.Version, b.Group, b.Members = 4, m.group, []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}
	m.s.Deliver(func() { m.s.handle(m.name, b, func(kmsg.Response) {}) })
}

func (m *simMember) join() {
	b := kmsg.NewPtrJoinGroupRequest()
	b.Version, b.Group, b.MemberID, b.ProtocolType = 9, m.group, m.id, "consumer"
	b.SessionTimeoutMillis, b.RebalanceTimeoutMillis = int32(simSession), int32(simSession)
	meta := kmsg.NewConsumerMemberMetadata()
	meta.Topics = []string{simTopic}
	b.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "simple", Metadata: meta.AppendTo(nil)}}
	m.ask(b, func(r kmsg.Response) {
		resp := r.(*kmsg.JoinGroupResponse)
		switch resp.ErrorCode {
		case 0:
			m.id, m.epoch = resp.MemberID, resp.Generation
			m.sync(resp)
			return
		case kerr.MemberIDRequired.Code:
			m.id = resp.MemberID
		case kerr.UnknownMemberID.Code:
			m.id = ""
		}
		m.later(50, m.join)
	})
}

// sync hands out the partitions, or asks for its own.
func (m *simMember) sync(joined *kmsg.JoinGroupResponse) {
	b := kmsg.NewPtrSyncGroupRequest()
	b.Version, b.Group, b.MemberID, b.Generation = 5, m.group, m.id, m.epoch
	b.ProtocolType, b.Protocol = joined.ProtocolType, joined.Protocol
	if joined.LeaderID == m.id {
		shares := make([][]byte, len(joined.Members))
		for p := range simPartitions {
			shares[p%len(shares)] = append(shares[p%len(shares)], byte(p))
		}
		for i, other := range joined.Members {
			b.GroupAssignment = append(b.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: other.MemberID, MemberAssignment: shares[i]})
		}
	}
	sent := m.s.Now()
	m.ask(b, func(r kmsg.Response) {
		resp := r.(*kmsg.SyncGroupResponse)
		if resp.ErrorCode != 0 {
			m.refused(resp.ErrorCode)
			return
		}
		m.told = sent
		var list []int32
		for _, p := range resp.MemberAssignment {
			list = append(list, int32(p))
		}
		m.own(list)
		m.later(sim.Second, m.turn)
	})
}

func (m *simMember) heartbeat() {
	b := kmsg.NewPtrHeartbeatRequest()
	b.Version, b.Group, b.MemberID, b.Generation = 4, m.group, m.id, m.epoch
	sent := m.s.Now()
	m.ask(b, func(r kmsg.Response) {
		if code := r.(*kmsg.HeartbeatResponse).ErrorCode; code != 0 {
			m.refused(code)
			return
		}
		m.told = sent
		m.later(sim.Second, m.turn)
	})
}

// refused is what a member of a classic group does about an error.
func (m *simMember) refused(code int16) {
	switch code {
	case kerr.UnknownMemberID.Code:
		m.id = ""
		m.lose()
	case kerr.RebalanceInProgress.Code, kerr.IllegalGeneration.Code:
		m.lose()
	default: // the coordinator is not there; the membership is what it was
		m.later(100, m.turn)
	}
}

func (m *simMember) beatRequest() *kmsg.ConsumerGroupHeartbeatRequest {
	b := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	b.Version, b.Group, b.MemberID, b.MemberEpoch, b.RebalanceTimeoutMillis = 1, m.group, m.id, m.epoch, int32(simSession)
	b.SubscribedTopicNames = []string{simTopic}
	t := kmsg.NewConsumerGroupHeartbeatRequestTopic()
	t.TopicID, t.Partitions = m.s.topics.topics[simTopic].ID, slices.Sorted(maps.Keys(m.owned))
	b.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if len(t.Partitions) > 0 {
		b.Topics = append(b.Topics, t)
	}
	return b
}

// beat is a heartbeat of KIP-848: what the member has, for what it should have.
func (m *simMember) beat() {
	sent := m.s.Now()
	m.ask(m.beatRequest(), func(r kmsg.Response) {
		resp := r.(*kmsg.ConsumerGroupHeartbeatResponse)
		switch resp.ErrorCode {
		case 0:
		case kerr.UnknownMemberID.Code, kerr.FencedMemberEpoch.Code:
			m.lose()
			return
		default:
			m.later(100, m.turn)
			return
		}
		m.told, m.epoch = sent, resp.MemberEpoch
		wait := sim.Second
		if resp.Assignment != nil {
			var list []int32
			for _, t := range resp.Assignment.Topics {
				list = append(list, t.Partitions...)
			}
			if m.own(list) {
				wait = 10 // it says at once what it has now
			}
		}
		m.later(wait, m.turn)
	})
}
