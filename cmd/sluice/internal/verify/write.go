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

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/load/checker"
	"github.com/sluicehq/sluice/internal/load/loadgen"
)

const (
	// keyPrefix starts every key. The run and the record's number follow, so that
	// compaction removes no record.
	keyPrefix  = "sluice-verify-"
	sendEvery  = 5 * time.Millisecond
	pendingMax = 30_000 // records that await an acknowledgement, shared out among the partitions
	refusedMax = 100    // a run ends when this many were refused and none acknowledged
)

// history is what a run wrote. A record's stamp has its number, and the run as its transaction.
type history struct {
	run       uint32
	keyPrefix []byte
	began     time.Time
	elapsed   time.Duration
	rate      int
	lastError error

	// These are set when the writer is closed.
	loadgen.Counts
	records    *checker.History
	partitions []loadgen.Partition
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

// writer spreads a steady rate of stamped records over the partitions.
type writer struct {
	options    options
	client     *kgo.Client
	recorder   loadgen.Recorder
	stamped    *loadgen.Writer
	partitions int32
	next       int32        // the partition whose turn it is
	leaders    []leadership // as the producer last knew them; set by close

	mu      sync.Mutex // of elapsed and lastError
	history history
}

func newWriter(o options, partitions int, clientOptions []kgo.Opt) (*writer, error) {
	run := rand.Uint32()
	w := &writer{options: o, partitions: int32(partitions), history: history{
		run: run, keyPrefix: fmt.Appendf(nil, "%s%08x-", keyPrefix, run), began: time.Now(), rate: o.rate,
	}}
	w.stamped = w.recorder.NewWriter(o.records())
	var err error
	w.client, err = kgo.NewClient(slices.Concat(clientOptions, []kgo.Opt{
		kgo.DefaultProduceTopic(o.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(2 * pendingMax),
		kgo.RecordRetries(math.MaxInt32), kgo.UnknownTopicRetries(-1), kgo.RecordDeliveryTimeout(0), kgo.WithLogger(errorLog{w}),
	})...)
	return w, err
}

// send writes until the run's time is over or ctx ends.
func (w *writer) send(ctx context.Context) {
	began := w.history.began
	pacer := loadgen.NewPacer(began, float64(w.options.rate), loadgen.CatchUp)
	for left := w.options.records(); backoff.Sleep(ctx, sendEvery); {
		now := time.Now()
		// A round is bounded, so that a rate beyond this machine does not prolong the run.
		due := pacer.Take(now, min(left, pendingMax))
		left -= due
		for range due {
			if ctx.Err() != nil || !w.sendOne() {
				break // what falls due during an outage is skipped, not sent in a burst afterwards
			}
		}
		w.mu.Lock()
		w.history.elapsed = time.Since(began)
		w.mu.Unlock()
		total := w.recorder.Total()
		allRefused := total.Acknowledged == 0 && total.Refused >= refusedMax
		if allRefused || now.Sub(began) >= w.options.duration() {
			return
		}
	}
}

// sendOne sends a record to the next partition that has room, so that one without a leader
// does not hold up the others. It reports whether there was one.
func (w *writer) sendOne() bool {
	for range w.partitions {
		partition := w.next
		w.next = (w.next + 1) % w.partitions
		if w.recorder.Partition(partition).Pending() < pendingMax/int64(w.partitions) {
			key := strconv.AppendInt(slices.Clip(w.history.keyPrefix), int64(w.stamped.Next()), 10)
			w.stamped.Send(context.Background(), w.client, w.history.run, &kgo.Record{Partition: partition, Key: key}, w.keepError)
			return true
		}
	}
	return false
}

func (w *writer) keepError(err error) {
	if err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.history.lastError = err
	}
}

// flush waits for the outstanding acknowledgements until ctx ends.
func (w *writer) flush(ctx context.Context) {
	_ = w.client.Flush(ctx) // what is left counts as unacknowledged
}

// close stops waiting for the outstanding records and returns the history.
func (w *writer) close() *history {
	w.mu.Lock()
	h := w.history // a copy, without the errors that closing causes
	w.mu.Unlock()
	h.records = w.recorder.Close()
	h.Counts = w.recorder.Total()
	for i := range w.partitions {
		h.partitions = append(h.partitions, w.recorder.Partition(i))
		w.leaders = append(w.leaders, w.leader(i))
	}
	w.client.Close()
	return &h
}

// acknowledgedEnd is the offset after the last acknowledged record of a partition, and a
// leader that is at least as recent as the one that acknowledged it.
func (w *writer) acknowledgedEnd(partition int32) (int64, leadership) {
	end := w.recorder.Partition(partition).End
	if w.leaders != nil {
		return end, w.leaders[partition]
	}
	return end, w.leader(partition)
}

func (w *writer) leader(partition int32) leadership {
	broker, epoch, _ := w.client.PartitionLeader(w.options.topic, partition) // the last one known will do
	return leadership{broker, epoch}
}

func (w *writer) status() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	h, total := &w.history, w.recorder.Total()
	text := fmt.Sprintf("%v of %v: %s acknowledged", h.elapsed.Round(time.Second), w.options.duration(), humanize.Comma(total.Acknowledged))
	if total.Refused > 0 {
		text += fmt.Sprintf(", %s refused", humanize.Comma(total.Refused))
	}
	// Some are always in flight; half a second's worth is a backlog.
	if pending := total.Pending(); pending > min(int64(h.rate), pendingMax)/2 {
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
				l.w.keepError(v)
			}
		case string:
			if message != "produced" {
				continue
			}
			if found := retriedBatch.FindStringSubmatch(v); found != nil {
				l.w.keepError(errors.New(found[1]))
			}
		}
	}
}
