package tier

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/scrub"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// scrubSource is the tier of the partitions that this node leads, by their names. It has its own
// scrubber, so that a large or slow store does not hold back that of the disk.
type scrubSource struct {
	cluster *metadata.Cluster
	tier    *tierstore.Tier
}

func (scrubSource) Name() string { return "tier-scrub" }

func (s scrubSource) Logs() (names []string) {
	s.cluster.Replicas().Partitions(func(ref partition.Ref) {
		if ref.Leading() && !ref.Tier().Head().Empty() {
			names = append(names, ref.ID().String())
		}
	})
	return names
}

func (s scrubSource) Find(ctx context.Context, name string) scrub.Log {
	at := strings.LastIndexByte(name, '-')
	index, _ := strconv.ParseInt(name[at+1:], 10, 32) // Logs made the name
	ref, err := s.cluster.Replicas().Partition(partition.ID{Topic: name[:max(at, 0)], Index: int32(index)})
	if err != nil {
		return nil
	}
	return scrubbedLog{ctx, s.tier, ref}
}

type scrubbedLog struct {
	ctx  context.Context
	tier *tierstore.Tier
	ref  partition.Ref
}

func (l scrubbedLog) Next() record.Offset { return l.ref.Tier().Head().End }

func (l scrubbedLog) Scrub(from, to record.Offset, _ int) (record.Offset, int, error) {
	log := l.ref.Tier()
	head := log.Head()
	if max(from, head.Start) >= min(to, head.End) {
		return to, 0, nil
	}
	s, err := l.tier.Reader(l.ctx, log.Partition(), head, nil).Scrub(from, to)
	switch now := log.Head(); {
	case !errors.Is(err, tierstore.ErrDamaged):
	case s.End <= now.Start || s.First >= now.End: // deleted meanwhile
		err = nil
	default:
		err = &persistence.ErrDamaged{Dir: "--tier", Doubts: []persistence.Doubt{{Log: l.ref.ID().String(), First: s.First, Next: s.End, What: err.Error()}}}
	}
	return s.End, int(s.Bytes), err
}

// StartScrub starts the actor "tier-scrub". It returns what stops it, or nil.
func (s *Service) StartScrub() (stop func()) {
	if s == nil || s.ScrubInterval <= 0 {
		return nil
	}
	s.scrubber.Store(scrub.Start(scrub.Options{Source: scrubSource{s.cluster, s.tier}, Store: s.Disk, Log: s.Log, Tree: s.Tree, Interval: s.ScrubInterval, Rate: s.ScrubRate}))
	return s.scrubber.Load().Stop
}

// ScrubStats is zero unless the tier is scrubbed.
func (s *Service) ScrubStats() scrub.Stats {
	if s == nil || s.scrubber.Load() == nil {
		return scrub.Stats{}
	}
	return s.scrubber.Load().Stats()
}

func describeDamage(status *tierapi.TierStatus, all []scrub.Damage) {
	if len(all) > 0 {
		status.Unreadable = true
		tierapi.Warn(status, "the scrub cannot read tiered offsets %d to %d of %s (damaged ranges: %d; docs/kafka/tiered-storage.md#when-the-tier-fails)", all[0].First, all[0].Next-1, all[0].Log, len(all))
	}
}
