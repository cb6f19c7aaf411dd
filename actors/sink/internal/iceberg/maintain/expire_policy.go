package maintain

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/internal/period"
)

const (
	// expirySlack is the share by which a limit is exceeded before snapshots expire, so that one commit expires many.
	expirySlack = 0.2
	maxExpired  = 1000 // by one commit
)

// retention says which snapshots of a branch stay: the newest minCount, and those within both other limits.
type retention struct {
	minCount, maxCount, maxAgeMs int64
}

// retentionOf lets a table's own age limit replace both of the sink's.
func retentionOf(properties map[string]string, maxSnapshots int) (retention, error) {
	const ageProperty = "history.expire.max-snapshot-age-ms"
	r := retention{minCount: 1, maxCount: int64(maxSnapshots), maxAgeMs: period.SnapshotAge.Duration().Milliseconds()}
	if _, hasAge := properties[ageProperty]; hasAge || maxSnapshots <= 0 {
		r.maxCount = math.MaxInt64
	}
	for name, limit := range map[string]*int64{ageProperty: &r.maxAgeMs, "history.expire.min-snapshots-to-keep": &r.minCount} {
		if text, ok := properties[name]; ok {
			n, err := strconv.ParseInt(text, 10, 64)
			if err != nil || n < 0 {
				return r, fmt.Errorf("the table's property %s is %.40q; set it to a whole number", name, text)
			}
			*limit = n
		}
	}
	return r, nil
}

// of returns the retention of a branch or a tag.
func (r retention) of(ref catalog.Ref) retention {
	if ref.Type == "tag" {
		return retention{}
	}
	if ref.MinSnapshotsToKeep != nil {
		r.minCount = int64(*ref.MinSnapshotsToKeep)
	}
	if ref.MaxSnapshotAgeMs != nil {
		r.maxCount, r.maxAgeMs = math.MaxInt64, *ref.MaxSnapshotAgeMs
	}
	return r
}

// keeps decides on a snapshot that has depth newer ones on its branch.
func (r retention) keeps(s *catalog.Snapshot, depth int64, now time.Time, slack float64) bool {
	within := func(value, limit int64) bool { return float64(value) < float64(limit)*(1+slack) }
	return depth < max(r.minCount, 1) || within(depth, r.maxCount) && within(now.UnixMilli()-s.TimestampMs, r.maxAgeMs)
}

// expiring is a snapshot that nothing keeps.
type expiring struct {
	*catalog.Snapshot
	abandoned bool // no branch or tag descends from it
}

// due returns the snapshots to expire now, the oldest first.
func (r retention) due(m *catalog.Metadata, now time.Time) []expiring {
	if len(r.unkept(m, now, expirySlack)) == 0 {
		return nil
	}
	due := r.unkept(m, now, 0)
	slices.SortStableFunc(due, func(a, b expiring) int { return cmp.Compare(a.SequenceNumber, b.SequenceNumber) })
	return due[:min(len(due), maxExpired)]
}

func (r retention) unkept(m *catalog.Metadata, now time.Time, slack float64) (unkept []expiring) {
	byID := make(map[int64]*catalog.Snapshot, len(m.Snapshots))
	for i := range m.Snapshots {
		byID[m.Snapshots[i].ID] = &m.Snapshots[i]
	}
	kept := make(map[int64]bool, len(byID)) // has the ancestors of all references
	for _, ref := range m.Refs {
		s := byID[ref.SnapshotID]
		for depth := int64(0); s != nil && depth < int64(len(byID)); depth++ { // which ends a cycle
			kept[s.ID] = kept[s.ID] || r.of(ref).keeps(s, depth, now, slack)
			if s.ParentID == nil {
				break
			}
			s = byID[*s.ParentID]
		}
	}
	// A snapshot on no branch may be waiting to be published, so only its age counts.
	byAge := retention{maxCount: math.MaxInt64, maxAgeMs: r.maxAgeMs}
	for i := range m.Snapshots {
		s := &m.Snapshots[i]
		if keep, reached := kept[s.ID]; !keep && (reached || !byAge.keeps(s, 1, now, slack)) {
			unkept = append(unkept, expiring{s, !reached})
		}
	}
	return unkept
}
