package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// What the parts of a group take in memory beside their strings, with their entries in maps
// and timers. BenchmarkStateMemory compares the sums with the heap.
const (
	groupBytes      = 1300
	memberBytes     = 700
	givenIDBytes    = 300 // a member id that is not used yet
	offsetBytes     = 150
	ownerBytes      = 50 // a partition in consumer.owner
	listBytes       = 80 // a topic in a subscription or a partitionSet, a protocol of a member
	setBytes        = 350
	shareStateBytes = 140
	shareBatchBytes = 24
	regexBytes      = 200 // for each byte of the expression
)

// bytes is about the memory that the state takes.
func (s *State) bytes() (n int64) {
	for _, g := range s.groups {
		n += int64(g.bytes())
	}
	return n
}

func (g *Group) bytes() int {
	n := groupBytes + len(g.id) + offsetsBytes(g.offsets)
	for _, set := range g.pending {
		n += setBytes + offsetsBytes(set)
	}
	switch {
	case g.consumer != nil:
		for _, m := range g.consumer.members {
			n += m.bytes()
		}
	case g.streams != nil:
		n += g.streams.bytes()
	case g.share != nil:
		for _, m := range g.share.members {
			n += m.bytes()
		}
		for _, st := range g.share.states {
			n += shareStateBytes + cap(st.Batches)*shareBatchBytes
		}
	default:
		n += len(g.classic.topics) * listBytes
		for _, m := range g.classic.members {
			n += m.bytes() + len(m.assignment)
		}
		for id := range g.classic.given {
			n += givenIDBytes + len(id)
		}
	}
	return n
}

func offsetsBytes(set map[topicPartition]*commit) (n int) {
	for tp, c := range set {
		n += offsetBytes + len(tp.topic) + len(c.metadata)
	}
	return n
}

// bytes leaves out the assignment, which is not the member's to say.
func (m *member) bytes() int {
	n := memberBytes + len(m.id) + len(nullable.OrEmpty(m.instance)) + len(m.clientID)
	for _, p := range m.protocols {
		n += listBytes + len(p.Name) + len(p.Metadata)
	}
	return n
}

func (m *consumerMember) bytes() int {
	n := memberBytes + len(m.ID) + len(nullable.OrEmpty(m.Instance)) + len(nullable.OrEmpty(m.Rack)) + len(m.ClientID)
	n += subscriptionBytes(m.Topics, m.Regex) + subscriptionBytes(m.Matches, "")
	n += m.Target.bytes(4) + m.Assigned.bytes(4+ownerBytes) + m.Revoking.bytes(4+ownerBytes)
	for _, set := range m.Since {
		n += set.bytes(4)
	}
	if m.Classic != nil {
		for _, p := range m.Classic.Protocols {
			n += listBytes + len(p.Name) + len(p.Metadata)
		}
	}
	return n
}

func (m *shareMember) bytes() int {
	return memberBytes + len(m.ID) + len(nullable.OrEmpty(m.Rack)) + len(m.ClientID) + subscriptionBytes(m.Topics, "") + m.Assigned.bytes(4)
}

func subscriptionBytes(topics []string, regex string) int {
	n := len(regex) * regexBytes
	for _, name := range topics {
		n += listBytes + len(name)
	}
	return n
}

func (s partitionSet) bytes(perPartition int) int {
	if len(s) == 0 {
		return 0
	}
	n := setBytes
	for _, list := range s {
		n += listBytes + len(list)*perPartition
	}
	return n
}

// What the parts of a streams group take in memory.
const (
	streamsMemberBytes = 1200
	taskBytes          = 25  // in a map of a member
	heldTaskBytes      = 110 // also in streams.Holders
	// topologyFactor times a topology's encoded size covers it and its layout, with short names too.
	topologyFactor = 12
)

func (c *streamsGroup) bytes() int {
	n := c.topologyBytes * topologyFactor
	for _, m := range c.members {
		n += streamsMemberBytes + len(m.id) + m.bytes()
		n += (len(m.Assigned) + len(m.Revoking)) * heldTaskBytes
		n += (len(m.Target) + len(m.Since) + len(m.offsets) + len(m.endOffsets)) * taskBytes
	}
	if c.waiting { // its members are admitted, and will get these
		for _, tasks := range c.Tasks {
			n += int(tasks) * (heldTaskBytes + 2*taskBytes)
		}
	}
	return n
}

func (d streamsMetadata) bytes() int {
	n := len(nullable.OrEmpty(d.Instance)) + len(nullable.OrEmpty(d.Rack)) + len(d.ClientID) + len(d.Process)
	if d.Endpoint != nil {
		n += len(d.Endpoint.Host)
	}
	for key, text := range d.Tags {
		n += listBytes + len(key) + len(text)
	}
	return n
}

func (s *State) streamsGrowth(r *Request, b *kmsg.StreamsGroupHeartbeatRequest) growth {
	var m *streamsMember
	g := s.group(b.Group)
	exists := g != nil && g.streams != nil
	if exists {
		m = g.streams.members[b.MemberID]
	}
	need := growth{group: b.Group}
	if b.MemberEpoch < joining || m == nil && b.MemberEpoch != joining {
		return need
	}
	if m == nil {
		m = &streamsMember{}
		need.bytes = streamsMemberBytes + len(b.MemberID)
		need.adds = true
		need.assigns = !exists || g.size() == 0
	}
	if !exists {
		need.bytes += len(b.AppendTo(nil)) * topologyFactor
	}
	need.bytes += m.with(r.Client, b).bytes() - m.bytes()
	need.bytes += max(len(b.TaskOffsets)-len(m.offsets), len(b.TaskEndOffsets)-len(m.endOffsets), 0) * 2 * taskBytes
	return need
}
