package verify

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/checker"
)

const (
	// keyPrefix starts every key. The run and the record's number follow, so that
	// compaction removes no record.
	keyPrefix  = "sluice-verify-"
	sendEvery  = 5 * time.Millisecond
	pendingMax = 30_000 // records that await an acknowledgement, shared out among the partitions
	refusedMax = 100    // a run ends when this many were refused and none acknowledged
)

// What checker.Sent.Offset holds in place of an offset.
const (
	notAcknowledged = -1
	offsetUnknown   = -2 // acknowledged as a duplicate that the broker no longer locates
)

// history is what a run wrote. A record's stamp has its index in sent, and the run as its transaction.
type history struct {
	run          uint32
	keyPrefix    []byte
	began        time.Time
	elapsed      time.Duration
	rate         int
	sent         []checker.Sent
	partitions   []partitionHistory
	acknowledged int64
	refused      int64
	slowest      time.Duration // from sending a record to its acknowledgement
	lastError    error
}

type partitionHistory struct {
	sent, acknowledged, pending int64
	first, end                  int64      // the acknowledged offsets are in [first, end)
	leader                      leadership // as the producer last knew it; set by close
}

// owns reports whether this run wrote r, even if its key or its value is damaged.
func (h *history) owns(r *kgo.Record) bool {
	if bytes.HasPrefix(r.Key, h.keyPrefix) {
		return true
	}
	stamp, err := checker.ParseStamp(r.Value)
	return err == nil && stamp.Txn == h.run
}

// age is at least the time since a record was sent: none is sent ahead of the rate.
func (h *history) age(seq int) time.Duration {
	return time.Since(h.began) - time.Duration(seq)*time.Second/time.Duration(h.rate)
}

// writer sends stamped records at a steady rate and records the acknowledgements.
type writer struct {
	options options
	client  *kgo.Client
	next    int // the partition whose turn it is

	mu      sync.Mutex
	history history
	closed  bool // history no longer changes
}

func newWriter(o options, partitions int, clientOptions []kgo.Opt) (*writer, error) {
	run := rand.Uint32()
	w := &writer{options: o, history: history{
		run: run, keyPrefix: fmt.Appendf(nil, "%s%08x-", keyPrefix, run), began: time.Now(), rate: o.rate,
		sent: make([]checker.Sent, 0, o.records()), partitions: slices.Repeat([]partitionHistory{{first: math.MaxInt64}}, partitions),
	}}
	var err error
	w.client, err = kgo.NewClient(slices.Concat(clientOptions, []kgo.Opt{
		kgo.DefaultProduceTopic(o.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(2 * pendingMax),
		kgo.RecordRetries(math.MaxInt32), kgo.UnknownTopicRetries(-1), kgo.RecordDeliveryTimeout(0), kgo.WithLogger(errorLog{w}),
	})...)
	return w, err
}

// send writes until the run's time is over or ctx ends.
func (w *writer) send(ctx context.Context) {
	began, total := w.history.began, w.options.records()
	for turns := 0; pause(ctx, sendEvery); {
		elapsed := time.Since(began)
		// A round is bounded, so that a rate beyond this machine does not prolong the run.
		due := min(total, int(elapsed.Seconds()*float64(w.options.rate))+1, turns+pendingMax)
		for ; turns < due && ctx.Err() == nil; turns++ {
			if !w.sendOne() {
				turns = due // what falls due during an outage is skipped, not sent in a burst afterwards
				break
			}
		}
		w.mu.Lock()
		w.history.elapsed = time.Since(began)
		allRefused := w.history.acknowledged == 0 && w.history.refused >= refusedMax
		w.mu.Unlock()
		if allRefused || elapsed >= w.options.duration() {
			return
		}
	}
}

// sendOne sends a record to the next partition that has room, so that one without a leader
// does not hold up the others. It reports whether there was one.
func (w *writer) sendOne() bool {
	seq, partition, ok := w.reserve()
	if !ok {
		return false
	}
	sentAt := time.Now()
	w.client.Produce(context.Background(), &kgo.Record{
		Partition: partition,
		Key:       strconv.AppendInt(slices.Clip(w.history.keyPrefix), int64(seq), 10),
		Value:     checker.Stamp{Txn: w.history.run, Seq: uint64(seq)}.Append(make([]byte, 0, 224)),
	}, func(r *kgo.Record, err error) { w.answered(seq, r.Offset, time.Since(sentAt), err) })
	return true
}

func (w *writer) reserve() (seq int, partition int32, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h := &w.history
	for range h.partitions {
		partition, w.next = int32(w.next), (w.next+1)%len(h.partitions)
		if p := &h.partitions[partition]; p.pending < pendingMax/int64(len(h.partitions)) {
			p.sent++
			p.pending++
			h.sent = append(h.sent, checker.Sent{Txn: h.run, Partition: partition, Offset: notAcknowledged})
			return len(h.sent) - 1, partition, true
		}
	}
	return 0, 0, false
}

func (w *writer) answered(seq int, offset int64, took time.Duration, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return
	}
	h := &w.history
	p := &h.partitions[h.sent[seq].Partition]
	p.pending--
	if err != nil {
		h.refused++
		h.lastError = err
		return
	}
	h.acknowledged++
	p.acknowledged++
	h.slowest = max(h.slowest, took)
	if offset < 0 {
		h.sent[seq].Offset = offsetUnknown
		return
	}
	h.sent[seq].Offset = offset
	p.first, p.end = min(p.first, offset), max(p.end, offset+1)
}

// flush waits for the outstanding acknowledgements until ctx ends.
func (w *writer) flush(ctx context.Context) {
	_ = w.client.Flush(ctx) // what is left counts as unacknowledged
}

// close stops waiting for the outstanding records and returns the history.
func (w *writer) close() *history {
	w.mu.Lock()
	closed := w.closed
	w.closed = true
	w.mu.Unlock()
	if !closed {
		for i := range w.history.partitions {
			p := &w.history.partitions[i]
			p.leader = w.leader(int32(i))
		}
		w.client.Close()
	}
	return &w.history
}

// acknowledgedEnd is the offset after the last acknowledged record of a partition, and a
// leader that is at least as recent as the one that acknowledged it.
func (w *writer) acknowledgedEnd(partition int32) (int64, leadership) {
	w.mu.Lock()
	p, closed := w.history.partitions[partition], w.closed
	w.mu.Unlock()
	if closed {
		return p.end, p.leader
	}
	return p.end, w.leader(partition)
}

func (w *writer) leader(partition int32) leadership {
	broker, epoch, _ := w.client.PartitionLeader(w.options.topic, partition) // the last one known will do
	return leadership{broker, epoch}
}

func (w *writer) status() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	h := &w.history
	text := fmt.Sprintf("%v of %v: %s acknowledged", h.elapsed.Round(time.Second), w.options.duration(), humanize.Comma(h.acknowledged))
	if h.refused > 0 {
		text += fmt.Sprintf(", %s refused", humanize.Comma(h.refused))
	}
	// Some are always in flight; half a second's worth is a backlog.
	if pending := int64(len(h.sent)) - h.acknowledged - h.refused; pending > min(int64(h.rate), pendingMax)/2 {
		text += fmt.Sprintf(", %s waiting for the cluster", humanize.Comma(pending))
	}
	return text
}

// errorLog keeps the producer's last error. A record that is retried for ever is never
// told why, and only the client's log knows.
type errorLog struct{ w *writer }

// retriedBatch finds the broker's error in the client's summary of a produce response.
var retriedBatch = regexp.MustCompile(`retrying@-?\d+,\d+\((.*?)\)}`)

func (errorLog) Level() kgo.LogLevel { return kgo.LogLevelDebug }

func (l errorLog) Log(level kgo.LogLevel, message string, keyvals ...any) {
	for _, v := range keyvals {
		switch v := v.(type) {
		case error:
			if level != kgo.LogLevelDebug && !errors.Is(v, context.Canceled) {
				l.keep(v)
			}
		case string:
			if message != "produced" {
				continue
			}
			if found := retriedBatch.FindStringSubmatch(v); found != nil {
				l.keep(errors.New(found[1]))
			}
		}
	}
}

func (l errorLog) keep(err error) {
	l.w.mu.Lock()
	defer l.w.mu.Unlock()
	if !l.w.closed {
		l.w.history.lastError = err
	}
}
