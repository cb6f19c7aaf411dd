package consumer

import "github.com/sluicehq/sluice/persistence/record"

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
