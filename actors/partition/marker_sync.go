package partition

import (
	"slices"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// needsFsync reports that the flush policy is too lazy for w. Each replica fsyncs a marker: a coordinator
// never repeats one that was acknowledged, so after a power cut nothing would end its transaction.
func (a *Actor) needsFsync(w *replica.Write) bool {
	return a.log.Load().Lazy() && (a.Strict || hasMarker(w)) // the policy always has a faster way than a strict write
}

func hasMarker(w *replica.Write) bool {
	return slices.ContainsFunc(w.Appends, func(a persistence.Append) bool {
		return a.Count > 0 && len(a.Payload) >= record.HeaderSize && record.Batch(a.Payload).Control()
	})
}
