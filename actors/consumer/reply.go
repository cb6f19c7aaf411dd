package consumer

import (
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Read returns a result for each of Parts, and sets Told on those that belong in
// the response. It may block on the disk. Call it at most once.
func (r *Reply) Read() []Result {
	results := r.fetch.Read()
	r.context.settle(results)
	for i := range results {
		r.read.records += results[i].read.records
		r.read.bytes += results[i].read.bytes
	}
	return results
}

// Held is the memory that Read has taken, in bytes.
func (r *Reply) Held() int { return r.fetch.Held() }

// Release gives Parts back. Call it before the client has the response, or the
// client's next request may find the session busy.
func (r *Reply) Release() {
	if !r.released {
		r.released = true
		r.owner.actor.Send(released{r})
	}
}

// Free is Release, and gives the records back too. Every reply must be freed, but
// not from Handler.Ready.
func (r *Reply) Free() {
	r.fetch.Free()
	r.Release()
}

// traffic counts what was read for a client.
type traffic struct{ records, bytes int64 }

func (t *traffic) add(batches []byte) {
	t.bytes += int64(len(batches))
	for len(batches) > 0 {
		b, rest, err := record.Split(batches)
		if err != nil {
			return
		}
		t.records += int64(b.Count())
		batches = rest
	}
}

// ZeroCopy lets the Read that follows leave large batches in their segment files, as
// Result.Files. They are valid until Free.
func (r *Reply) ZeroCopy() { r.fetch.files = new(persistence.FileBatches) }

// LimitCopied bounds the bytes that Read returns in Result.Records, as Limit does for all of them.
func (r *Reply) LimitCopied(maxBytes int) { r.fetch.copyMax = max(maxBytes, 1) }

func bytesInFiles(results []Result) (n int) {
	for i := range results {
		n += results[i].Size() - len(results[i].Records)
	}
	return n
}

// Size is the number of bytes in Records and Files.
func (r *Result) Size() int {
	n := len(r.Records)
	for i := range r.Files {
		n += r.Files[i].Size()
	}
	return n
}

// last is the last offset in Records and Files.
func (r *Result) last() record.Offset {
	last := lastOffset(r.Records)
	if n := len(r.Files); n > 0 {
		return max(last, r.Files[n-1].Last)
	}
	return last
}

func (t *traffic) addFiles(batches []persistence.FileBatch) {
	for i := range batches {
		t.records += int64(batches[i].Records)
		t.bytes += int64(batches[i].Size())
	}
}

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
