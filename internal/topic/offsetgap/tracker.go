package offsetgap

import "github.com/sluicehq/sluice/persistence/record"

// UntrackedMin tells where to search in what was stored without a Tracker. The releases that did so
// skipped at least twice as many offsets, so a narrower stretch need not be read.
const UntrackedMin = 1 << 23

// Tracker finds the gaps of a log whose batches it is shown in order. A gap includes the transaction
// markers just before it, because that is where a consumer stands after the last record.
//
// Invariant: no offset in [RecordsEnd, Next) holds a record, and Gaps lie below Next.
type Tracker struct {
	Gaps       List  `json:"list,omitempty"`
	RecordsEnd int64 `json:"recordsEnd"`
	Next       int64 `json:"next"`
}

// Batch takes the next batch into account.
func (t *Tracker) Batch(b record.Batch) {
	t.Skip(b.BaseOffset())
	switch end := b.LastOffset() + 1; {
	case b.Blank(), b.Control() && b.ProducerID() < 0:
		t.Skip(end)
	case b.Control(), b.Count() == 0:
		t.Next = max(t.Next, int64(end))
	default:
		t.Records(end)
	}
}

// Skip notes that the offsets from Next up to end are a gap.
func (t *Tracker) Skip(end record.Offset) {
	if int64(end) > t.Next {
		t.Next = int64(end)
		t.Gaps = t.Gaps.With(Gap{t.RecordsEnd, t.Next})
	}
}

// Records notes that the offsets from Next up to end may hold records.
func (t *Tracker) Records(end record.Offset) {
	if int64(end) > t.Next {
		t.Next = int64(end)
		t.RecordsEnd = t.Next
	}
}

// Clip makes t the Tracker of a log with the offsets [start, end).
func (t *Tracker) Clip(start, end record.Offset) {
	t.Records(end)
	t.Next = int64(end)
	t.RecordsEnd = min(max(t.RecordsEnd, int64(start)), t.Next)
	t.Gaps = t.Gaps.Within(int64(start), t.Next)
}

// Prepend adds what another Tracker knows of the log's earlier offsets.
func (t *Tracker) Prepend(earlier Tracker) {
	earlier.Skip(record.Offset(t.Gaps.Past(earlier.Next))) // a gap may follow its last markers
	t.Gaps = t.Gaps.With(earlier.Gaps...)
	if t.RecordsEnd <= earlier.Next {
		t.RecordsEnd = min(t.RecordsEnd, earlier.RecordsEnd)
	}
}
