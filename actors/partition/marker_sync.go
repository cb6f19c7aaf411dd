package partition

import (
	"slices"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// overrideFlush has w wait for one fsync where the flush policy is too lazy for it. Each replica fsyncs a
// marker: a coordinator never repeats one that was acknowledged, so after a power cut nothing would end its transaction.
func (a *Actor) overrideFlush(w *replica.Write) {
	lazy := a.log.Load().Lazy()
	w.Strict = w.Strict || lazy && a.Strict // the policy always has a faster way than a strict write
	w.Fsync = hasMarker(w)                  // the records before it need their segment's fsync anyway
}

func hasMarker(w *replica.Write) bool {
	return slices.ContainsFunc(w.Appends, func(a persistence.Append) bool {
		return a.Count > 0 && len(a.Payload) >= record.HeaderSize && record.Batch(a.Payload).Control()
	})
}
