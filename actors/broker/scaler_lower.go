package broker

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

// sealCheckEvery is how often the record before a seal is looked for while it can disappear.
const sealCheckEvery = 10 * time.Second

type sealID struct {
	place
	generation int32
}

// sealCheck is the last look at the record before a seal.
type sealCheck struct {
	seal record.Offset
	at   time.Time
	// stable: the record was there, and in no open transaction.
	stable bool
}

func (c sealCheck) due(seal record.Offset, compacted bool, now time.Time) bool {
	return c.seal != seal || (compacted || !c.stable) && now.Sub(c.at) >= sealCheckEvery
}

// lowerSeals looks at a partition's seal of each growth.
func (s *scaler) lowerSeals(ctx context.Context, t *controller.Topic, ref partition.Ref, settled bool) {
	index := ref.ID().Index
	for n, g := range t.Generations[:len(t.Generations)-1] {
		switch {
		case int(index) >= len(g.Seals) || g.Seals[index] <= 0 || g.Partitions > t.Generations[n+1].Partitions:
		case ref.LogStart() >= g.Seals[index]:
			s.tell(ctx, t, int32(n), index, 0)
		default:
			s.lowerSeal(ctx, t, ref, int32(n), settled)
		}
	}
}

// lowerSeal keeps a seal right behind a record that consumers are given. If compaction, an abort
// or a restore takes that record, no reader of an idle partition could reach the seal.
func (s *scaler) lowerSeal(ctx context.Context, t *controller.Topic, ref partition.Ref, generation int32, settled bool) {
	id := sealID{place{t.ID, ref.ID().Index}, generation}
	seal := t.Generations[generation].Seals[id.index]
	if !s.checked[id].due(seal, ref.Config().Compact, time.Now()) {
		return
	}
	s.checked[id] = sealCheck{seal, time.Now(), false}
	if hw, err := confirmed(ctx, ref); err != nil || hw < seal && !settled { // a restore may still be filling the log
		return
	}
	stable := ref.LastStable() >= seal
	switch to, err := ref.GivenBefore(seal); {
	case err != nil:
		s.env.Log.Warn("cannot read the record before a seal; retrying", "partition", ref.ID(), "err", err)
	case to < seal:
		s.tell(ctx, t, generation, id.index, to)
	default:
		s.checked[id] = sealCheck{seal, time.Now(), stable}
	}
}
