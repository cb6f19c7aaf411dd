package partition

import (
	"context"

	"github.com/sluicehq/sluice/internal/tiered"
)

// A partition that has lost all its replicas may have a copy in the store, whose records need their
// old offsets. So its first leader makes no offset gap, and commits a Head with Refilling instead.
// Until a later Head clears that, the log is a mirror of the store and serves no client, whoever
// leads it and however often it restarts.

// beginRefill implements replica.Config.Refill.
func (c *core) beginRefill(term uint64, stored func() bool) []byte {
	if stored == nil || !stored() {
		return nil
	}
	c.refillTerm = term
	return tiered.Head{Term: uint32(term), Sequence: 1, Refilling: true}.Append(nil)
}

// refillProposed reports that the Head of beginRefill is not committed yet.
func (c *core) refillProposed() bool {
	return c.refillTerm == c.term && uint64(c.tierHead().Term) < c.term
}

func (s *shared) refilling() bool {
	h := s.head.Load()
	return h != nil && h.Refilling
}

// mirrorMode says whose batches the log takes.
func (s *shared) mirrorMode() MirrorMode {
	if s.refilling() {
		return MirrorCopying
	}
	return s.config.Load().Mirror
}

// EndRefill lets a partition whose Head has Refilling serve clients. It leaves any other alone.
func (m MirrorRef) EndRefill(ctx context.Context) error {
	head := m.Tier().Head()
	if !head.Refilling {
		return nil
	}
	head.Refilling = false
	_, err := m.Tier().Commit(ctx, uint32(m.Epoch)+1, head)
	return err
}
