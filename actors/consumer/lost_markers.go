package consumer

import (
	"github.com/sluicehq/sluice/persistence/record"
)

// stopAtLostMarker ends r before an abort marker that a repair or a restore has dropped. A client
// skips a producer's records until it sees that marker or the response ends, so it would skip
// committed ones too. A response that begins at the marker does not list the transaction.
func (r *Result) stopAtLostMarker() {
	listed := r.Aborted[:0]
	at, files := 0, 0 // Records[:at] and Files[:files] lie before the marker
	for i, a := range r.Aborted {
		for at < len(r.Records) && record.Batch(r.Records[at:]).LastOffset() < a.Last {
			at += record.Batch(r.Records[at:]).Size()
		}
		for files < len(r.Files) && r.Files[files].Last < a.Last {
			files++
		}
		switch b := record.Batch(r.Records[at:]); {
		case len(b) > 0 && b.BaseOffset() == a.Last && b.Control() && b.Count() > 0 && b.ProducerID() == a.Producer:
			listed = append(listed, a)
		case at > 0 || files > 0:
			r.Records, r.Files = r.Records[:at], r.Files[:files]
			r.Aborted = append(listed, r.Aborted[i:]...)
			return
		}
	}
	r.Aborted = listed
}
