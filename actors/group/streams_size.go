package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// What the parts of a streams group take in memory; see size.go.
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
