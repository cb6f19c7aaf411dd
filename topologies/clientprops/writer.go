package clientprops

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/client/stall"
)

const (
	batchLeast     = 512       // bytes: no batch of franz-go has a lower bound
	batchSmall     = 16_384    // bytes: batch.size of Kafka's producer
	recordStandard = 1_048_576 // bytes: max.request.size of Kafka's producer
)

// Writer writes records of up to max.request.size, those of a partition in order.
// It makes large batches until a topic refuses one as too large. From then on those for
// that topic are as small as those of Kafka's producer: a batch has at most batch.size
// bytes, and a larger record travels alone, where franz-go has one bound for both.
type Writer struct {
	// Client is for what else is asked of the cluster, and for transactions. A
	// transaction is that of one client: in it one bound holds for batches and
	// records, and what is refused is not tried again.
	Client *kgo.Client

	// Log, if set, hears when the writer goes on without idempotence.
	Log *slog.Logger

	transactional bool
	batch         int           // bytes: a larger record travels alone
	small         int           // what batch is for a topic that refused one
	record        int           // bytes: a larger one is refused
	limit         time.Duration // for an acknowledgement; 0: none
	block         time.Duration // for the first answer of the cluster; 0: none
	reached       atomic.Bool   // the cluster has answered
	progress      progress

	mu       sync.Mutex
	options  []kgo.Opt
	optional bool                // idempotence is on only by default
	narrowed map[string]int      // by topic that refused a batch: what batch is there
	clients  map[int]*kgo.Client // by the bound of their batches; made when first needed
	closed   bool
}

// Writer makes a writer of a producer's settings.
func (c *Client) Writer() (*Writer, error) {
	w := &Writer{transactional: c.TransactionalID != "", narrowed: map[string]int{}, clients: map[int]*kgo.Client{}}
	w.optional = c.idempotentByDefault
	w.small = max(batchLeast, c.bytes("batch.size", batchSmall))
	w.batch = max(batchMax, w.small)
	w.record = max(batchLeast, c.bytes("max.request.size", max(recordStandard, w.batch)))
	w.batch, w.small = min(w.batch, w.record), min(w.small, w.record)
	w.limit, _ = c.Span("delivery.timeout.ms")
	w.block, _ = c.Span("max.block.ms")
	// The limit counts from the last progress, where franz-go's would also end a slow write that advances.
	w.options = append(append(w.options, c.Options...), kgo.RecordDeliveryTimeout(0), kgo.WithHooks(&w.progress))
	if c.values["acks"] == "0" {
		w.options = append(w.options, produceByName())
	}
	if w.transactional {
		w.batch = math.MaxInt32
	} else {
		// As in Java, max.request.size bounds a record, not the framing around it.
		w.options = append(w.options, kgo.BrokerMaxWriteBytes(int32(c.bytes("max.request.size", max(w.record, frameDefault))+2*requestHead)))
		// Also what may have arrived is given up in time, as by Kafka's producer.
		w.options = append(w.options, kgo.AllowIdempotentProduceCancellation())
	}
	var err error
	w.Client, err = w.client(w.batch)
	return w, err
}

// client is the one whose batches have at most so many bytes.
func (w *Writer) client(bound int) (*kgo.Client, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if made := w.clients[bound]; made != nil {
		return made, nil
	}
	if w.closed {
		return nil, kgo.ErrClientClosed
	}
	// All of a write lies there before any of it is sent: a partition that refused
	// the beginning would take what is added later.
	options := append(w.options[:len(w.options):len(w.options)], kgo.ManualFlushing(), kgo.MaxBufferedRecords(math.MaxInt32))
	if !w.transactional {
		options = append(options, kgo.ProducerBatchMaxBytes(int32(bound)))
	}
	client, err := kgo.NewClient(options...)
	if err == nil {
		w.clients[bound] = client
	}
	return client, err
}

// Close ends the clients; what is not acknowledged by then has failed.
func (w *Writer) Close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	w.Client.Close() // it may have been retired
	for _, client := range w.clients {
		if client != w.Client {
			client.Close()
		}
	}
}

// Write returns when it is known of every record whether it is in its topic, and
// answers why those that are not failed. Where Refusal blames the record, no other
// try will do better. After any other error what had not been sent is not sent any
// more, and what was sent may be there.
//
// Several may write at the same time. Records behind a refused one may be in the
// topic twice.
func (w *Writer) Write(ctx context.Context, records []*kgo.Record) map[*kgo.Record]error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	defer w.progress.begin(records)()
	d := &delivery{Writer: w, ctx: ctx, stop: stop, failed: map[*kgo.Record]error{}}
	if err := w.awaitCluster(ctx); err != nil {
		stop(err)
	}
	d.write(records)
	return d.failed
}

// timeoutError is an error that says that it is a timeout, as those of package net do.
type timeoutError string

func (e timeoutError) Error() string { return string(e) }
func (timeoutError) Timeout() bool   { return true }

var errUnacknowledged error = timeoutError("not acknowledged in time (delivery.timeout.ms): a broker may be down or out of disk space, or the partition short of in-sync replicas")

// Refusal is what a cluster has against a record that it will never take, in a
// word; "" where err is not the fault of the record.
func Refusal(err error) string {
	switch {
	case errors.Is(err, kerr.InvalidTopicException):
		return "topic"
	case errors.Is(err, kerr.MessageTooLarge), errors.Is(err, kerr.RecordListTooLarge):
		return "size"
	case errors.Is(err, kerr.InvalidTimestamp):
		return "timestamp"
	case errors.Is(err, kerr.InvalidRecord): // such as one without a key for a compacted topic
		return "record"
	}
	return ""
}

// delivery is one Write.
type delivery struct {
	*Writer
	ctx     context.Context
	stop    context.CancelCauseFunc
	failed  map[*kgo.Record]error
	renewed bool // a client was replaced for it; that happens once
}

// write writes records, those of a topic in order: those that may go by one client go
// together, and are acknowledged before the next are sent.
func (d *delivery) write(records []*kgo.Record) {
	for len(records) > 0 && d.ctx.Err() == nil {
		now, later, bound := d.part(records)
		client, err := d.client(bound)
		if err != nil {
			d.stop(err)
			break
		}
		if !d.produce(client, now) && !d.recoverIdempotence(client, now) {
			d.retry(d.refused(d.recoverTopics(client, now), bound))
		}
		records = later
	}
	for _, r := range records {
		d.failed[r] = context.Cause(d.ctx)
	}
}

// part takes those out of records that may go now, in batches with the bound of the
// first. In each topic what is behind one with another bound is for later.
func (w *Writer) part(records []*kgo.Record) (now, later []*kgo.Record, bound int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	bound = w.bound(records[0])
	now = make([]*kgo.Record, 0, len(records))
	waits := map[string]bool{}
	for _, r := range records {
		if waits[r.Topic] || w.bound(r) != bound {
			waits[r.Topic] = true
			later = append(later, r)
		} else {
			now = append(now, r)
		}
	}
	return now, later, bound
}

// bound is that of the batches that r may be in, of few that there are. Two records
// that are too large for a batch do not fit into one of theirs. mu is held.
func (w *Writer) bound(r *kgo.Record) int {
	n, batch := size(r), w.batchFor(r.Topic)
	if n <= batch {
		return batch
	}
	step := 1 << (bits.Len(uint(n-1)) - 2)
	return min((n+step-1)/step*step, w.record)
}

// batchFor is how many bytes a batch for topic may have. mu is held.
func (w *Writer) batchFor(topic string) int {
	if n, ok := w.narrowed[topic]; ok {
		return n
	}
	return w.batch
}

// size is the most that a batch with r alone has, in bytes.
func size(r *kgo.Record) int {
	n := 128 + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += 10 + len(h.Key) + len(h.Value)
	}
	return n
}

// produce writes records, all of them before any is sent, and answers whether every
// one is acknowledged.
func (d *delivery) produce(client *kgo.Client, records []*kgo.Record) bool {
	// Not Flush alone says when they are settled: it waits for those of others, too.
	settled, settle := context.WithCancel(context.Background())
	defer settle()
	var acknowledged atomic.Uint64
	ctx, stop := stall.WithProgress(d.ctx, cmp.Or(d.limit, math.MaxInt64), errUnacknowledged, func() uint64 { return acknowledged.Load() + d.Progress() })
	defer stop()
	left, all := len(records), true
	answered := func(r *kgo.Record, err error) { // called for one at a time
		if err != nil {
			d.failed[r], all = err, false
		} else {
			delete(d.failed, r)
			acknowledged.Add(1)
		}
		if left--; left == 0 {
			settle()
		}
	}
	for _, r := range records {
		r.Context = ctx // not that of an earlier try
		client.Produce(ctx, r, answered)
	}
	_ = client.Flush(settled)
	<-settled.Done()
	if !all && ctx.Err() != nil {
		d.stop(context.Cause(ctx))
	}
	return all
}

// refused are those of records that go again, as they were not refused alone: for
// the sake of one a cluster refuses all that are in a batch with it, and all behind
// them. A failure that is no refusal ends the delivery.
func (d *delivery) refused(records []*kgo.Record, bound int) (again []*kgo.Record) {
	type partition struct {
		topic string
		id    int32
	}
	behind := map[partition]bool{}
	for _, r := range records {
		at, err := partition{r.Topic, r.Partition}, d.failed[r]
		switch why := Refusal(err); {
		case err == nil, why == "topic", why != "" && (len(records) == 1 || d.transactional):
		case why == "":
			d.stop(err)
			d.failed[r] = context.Cause(d.ctx)
		default:
			behind[at] = true
			if why == "size" {
				d.narrow(r.Topic, bound)
			}
		}
		if behind[at] {
			again = append(again, r)
		}
	}
	return again
}

// narrow makes batches for topic small from now on: it refused one with this bound.
func (w *Writer) narrow(topic string, bound int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	small := w.small
	if bound <= small {
		small = min(small, batchSmall)
	}
	w.narrowed[topic] = min(w.batchFor(topic), small)
}

// retry writes refused records in halves, until one that is refused is alone.
func (d *delivery) retry(records []*kgo.Record) {
	half := len(records) / 2
	d.write(records[:half])
	d.write(records[half:])
}
