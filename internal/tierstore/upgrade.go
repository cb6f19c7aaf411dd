package tierstore

import (
	"cmp"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/persistence/record"
)

// An earlier release may have written a manifest without Last, Peak, Gaps and Trimmed, or dropped
// them when it replaced one. This file has what stands in for them. A zero Trimmed needs nothing.

// last is Last, or what the objects tell of it.
func (m *Manifest) last() BatchID {
	if m.Last != nil {
		return *m.Last
	}
	return BatchID{End: summarize(m.extents()).End}
}

// peak is Peak, or a bound on it: no minute can have had more records than the whole log.
func (m *Manifest) peak() lineage.Peak {
	return cmp.Or(m.Peak, lineage.PeakOf(int64(max(m.End, m.HighWatermark))))
}

// TrackGaps returns t continued to the end of the tier. It takes the gaps from the manifest, and loads
// only blocks that may hold one which that does not list. After an error, t is as far as it got.
func (r Reader) TrackGaps(t offsetgap.Tracker) (offsetgap.Tracker, error) {
	m, err := r.manifest()
	if err != nil {
		return t, err
	}
	start, end := max(m.Start, r.head.Start), min(m.End, r.head.End)
	listed := m.Gaps
	listed.Clip(start, end)
	t.Records(start)
	explained := func(s Span) bool {
		t.Skip(s.First) // no object has those offsets
		if listed.Gaps.Count(t.Next, int64(s.End)) >= offsetgap.UntrackedMin {
			return false
		}
		t.Records(s.End)
		return true
	}
	err = r.eachBatch(selection{record.Offset(t.Next), end, explained}, func(b record.Batch) bool {
		t.Batch(b)
		return true
	})
	if err != nil {
		return t, err
	}
	t.Skip(end)
	t.Clip(start, end)
	t.Gaps = t.Gaps.With(listed.Gaps...)
	t.RecordsEnd = min(t.RecordsEnd, listed.RecordsEnd)
	return t, nil
}
