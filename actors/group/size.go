package group

import "github.com/sluicehq/sluice/internal/kafka/nullable"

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
