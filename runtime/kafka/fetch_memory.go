package kafka

import (
	"bytes"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// fetchScarce is what is copied at once where little memory is left.
	fetchScarce = 256 << 10
	// fetchShare: one fetch copies at most this fraction of the free fetch memory.
	fetchShare = 8
	// chargedWaitMax bounds the long poll of a request that holds pool memory.
	chargedWaitMax = 5 * time.Second
)

// pollWait is how long r may wait for records if its client asks for millis.
func (r *request) pollWait(millis int32) time.Duration {
	wait := time.Duration(max(millis, 0)) * time.Millisecond
	if end := r.client.expires; !end.IsZero() { // it would get records that were written after its session
		wait = min(wait, max(time.Until(end), 0))
	}
	if r.charged > connAllowance {
		return min(wait, chargedWaitMax)
	}
	return wait
}

// reserve waits for the memory of the read, whose copies it limits to what can be
// spared. It returns false if the connection ends first.
func (f *fetch) reserve() bool {
	wanted, batch := 0, 0
	for i := range f.reply.Wants {
		if w := &f.reply.Wants[i]; w.Err == nil && !w.Elsewhere && w.From < w.Ref.HighWatermark() {
			wanted += w.MaxBytes
			batch = max(batch, w.Ref.FirstBatchBound(w.From))
		}
	}
	pool := f.handler.memory.fetch.Stats()
	limit := max(min(wanted, f.handler.maxBytes, int(pool.Limit-pool.Used)/fetchShare), fetchScarce)
	f.reply.LimitCopied(limit)
	if batch == 0 {
		return true
	}
	// Buffers are rounded up, and the first batch is whole whatever the limit.
	return f.request.reserved.Wait(int64(max(2*limit, batch)), f.request.conn.gone)
}

// reserveShare is share.Request.Reserve.
func (r *request) reserveShare(bytes int) bool {
	r.reserved.Release()
	return r.reserved.Wait(int64(bytes), r.conn.gone)
}

// answerShare answers a ShareFetch or a ShareAcknowledge, so that the records in
// it can be spilled.
func (h *fetchHandler) answerShare(r *request, resp kmsg.Response) {
	fetched, ok := resp.(*kmsg.ShareFetchResponse)
	if ok {
		h.countShareFetch(fetched)
	}
	size := int(used(resp).bytes)
	if !ok || size < takeBelow {
		r.answer(resp)
		return
	}
	reply := &shareReply{encoded: r.encode(resp, size+takeBelow)}
	r.reserved.Resize(int64(cap(reply.encoded)))
	rest := reply.encoded
	for _, t := range fetched.Topics {
		topic, _ := h.image().TopicByID(t.TopicID)
		for _, p := range t.Partitions {
			log, err := h.partition(topic, p.Partition)
			at := bytes.Index(rest, p.Records)
			if err != nil || at < 0 || len(p.Records) == 0 {
				continue
			}
			end := at + len(p.Records)
			reply.pieces = append(reply.pieces, piece{large: rest[:at]}, piece{large: rest[at:end], log: log})
			rest = rest[end:]
		}
	}
	reply.pieces = append(reply.pieces, piece{large: rest})
	r.answerLate(reply)
}

// shareReply is an encoded ShareFetch response, cut where its records lie.
type shareReply struct {
	encoded []byte
	pieces  []piece
}

func (s *shareReply) write(out *output) {
	for _, p := range s.pieces {
		out.takeRecords(p.large, p.log)
	}
}

func (s *shareReply) free() { record.PutBuffer(s.encoded) }

// takeRecords is take for whole batches that can be read from log again.
func (o *output) takeRecords(b []byte, log partition.Ref) {
	o.take(b)
	if len(b) >= takeBelow && log != (partition.Ref{}) {
		o.pieces[len(o.pieces)-1].log, o.spillable = log, true
	}
}
