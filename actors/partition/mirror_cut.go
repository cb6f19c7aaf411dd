package partition

import (
	"slices"

	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// TopicCuts has, by partition, what an old primary wrote after its standby had stopped copying. They
// come with the metadata, so they hold alike for every replica, and for tiered records.
type TopicCuts map[int32]partitionlog.Cuts

// cuts returns the partition's. It must not be called with stateMu held.
func (s *shared) cuts() partitionlog.Cuts {
	all := s.config.Load().Cuts
	if all == nil {
		return nil
	}
	// A partition that has lost its log may give out those offsets again, in later epochs.
	reused := func(c partitionlog.Cut) bool { return s.epochAt(c.To-1) > c.Epoch }
	return slices.DeleteFunc(slices.Clone((*all)[s.id.Index]), reused)
}

// appendBlank appends a batch without records that moves a reader towards to.
func appendBlank(buf []byte, from, to record.Offset) []byte {
	return append(buf, record.Blank(from, min(to, from+record.BlankMax), -1)...)
}

// CompactedTo is the offset below which this replica has compacted its log.
func (m MirrorRef) CompactedTo() record.Offset {
	if log := m.p.log.Load(); log != nil {
		return log.Rewritten()
	}
	return 0
}
