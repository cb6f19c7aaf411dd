package check

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/load/checker"
	"github.com/sluicehq/sluice/internal/load/loadgen"
)

// Load writes stamped records one by one, without transactions, by idempotent
// producers that wait for every replica that counts. In the history each record
// is a transaction of its own: committed when it was acknowledged.
type Load struct {
	w            Workload
	cancel       context.CancelFunc
	stopSending  context.CancelFunc
	stopWatching func() []checker.Violation
	endsWatched  chan []checker.Violation

	partitions atomic.Int32
	recorder   loadgen.Recorder
	writing    sync.WaitGroup

	mu   sync.Mutex
	errs []string // of records that were not acknowledged
}

// inFlightMax is how many records of a writer are on their way at most.
const inFlightMax = 32

// StartLoad starts the writers of w, each with a record every so often, and
// clients that watch for what goes back.
func StartLoad(ctx context.Context, w Workload, every time.Duration) (*Load, error) {
	ctx, cancel := context.WithCancel(ctx)
	sending, stopSending := context.WithCancel(ctx)
	l := &Load{w: w, cancel: cancel, stopSending: stopSending, stopWatching: watch(ctx, w), endsWatched: make(chan []checker.Violation, 1)}
	l.partitions.Store(w.Partitions)
	go func() { l.endsWatched <- l.watchEnds(ctx, max(askEvery, 2*every)) }()
	for i := range w.Writers {
		client, err := kgo.NewClient(w.options(fmt.Sprintf("load-%d", i), kgo.RequiredAcks(kgo.AllISRAcks()),
			kgo.RequestRetries(1<<20), kgo.RecordRetries(1<<20), kgo.RetryTimeout(w.Timeout), kgo.UnknownTopicRetries(1<<20))...)
		if err != nil {
			cancel()
			return nil, err
		}
		writer := l.recorder.NewWriter(0)
		l.writing.Go(func() {
			defer client.Close()
			l.write(ctx, sending, client, uint32(i), writer, every)
		})
	}
	return l, nil
}

// ballast makes one record in 200 large, with bytes that do not compress: a broker
// may store such in another way than small ones.
func ballast(rnd *rand.Rand) []kgo.RecordHeader {
	if rnd.IntN(200) != 0 {
		return nil
	}
	noise := make([]byte, 20_000+rnd.IntN(80_000))
	rand.NewChaCha8([32]byte{byte(rnd.Uint32()), byte(rnd.Uint32())}).Read(noise)
	return []kgo.RecordHeader{{Key: "ballast", Value: noise}}
}

// write sends until sending ends, and then waits for every answer.
func (l *Load) write(ctx, sending context.Context, client *kgo.Client, n uint32, writer *loadgen.Writer, every time.Duration) {
	rnd := rand.New(rand.NewPCG(l.w.Seed, uint64(n)))
	room := make(chan struct{}, inFlightMax)
	pacer := loadgen.NewPacer(time.Now(), 1/every.Seconds(), 1)
	for seq := uint32(0); pacer.Wait(sending); seq++ {
		select {
		case room <- struct{}{}:
		case <-ctx.Done():
			return
		}
		record := &kgo.Record{Partition: rnd.Int32N(l.partitions.Load()), Headers: ballast(rnd)}
		writer.Send(ctx, client, seq, record, func(err error) {
			<-room
			if err != nil {
				l.failed(n, seq, err)
			}
		})
	}
	client.Flush(ctx)
}

const askEvery = 200 * time.Millisecond

// watchEnds asks where the partitions end, until ctx does. No answer may lie before
// what was acknowledged when the question was put (C6).
func (l *Load) watchEnds(ctx context.Context, every time.Duration) []checker.Violation {
	client, err := kgo.NewClient(l.w.options("check-ends")...)
	if err != nil {
		return []checker.Violation{{Rule: "C6", What: fmt.Sprintf("nobody asks for the ends: %v", err)}}
	}
	defer client.Close()
	for backoff.Sleep(ctx, every) {
		acked := map[int32]int64{}
		for n := range l.partitions.Load() {
			if p := l.recorder.Partition(n); p.Acknowledged > 0 {
				acked[n] = p.End
			}
		}
		told, _ := kadm.NewClient(client).ListEndOffsets(ctx, l.w.Topic) // to refuse is allowed
		for partition, end := range acked {
			if o, ok := told.Lookup(l.w.Topic, partition); ok && o.Err == nil && o.Offset < end {
				return []checker.Violation{{Rule: "C6", What: fmt.Sprintf("partition %d is said to end at %d, after %d was acknowledged", partition, o.Offset, end-1)}}
			}
		}
	}
	return nil
}

// errsMax is how many errors of records are kept.
const errsMax = 20

func (l *Load) failed(writer, seq uint32, err error) {
	// The second is a client that does not know of a partition yet: the record
	// never left it.
	if errors.Is(err, context.Canceled) || strings.Contains(err.Error(), "invalid record partitioning choice") {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.errs) < errsMax {
		l.errs = append(l.errs, fmt.Sprintf("writer %d record %d: %v", writer, seq, err))
	}
}

// Errors are what writers were told of records that were not acknowledged.
func (l *Load) Errors() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.errs)
}

// Acked is how many records were acknowledged.
func (l *Load) Acked() int64 { return l.recorder.Total().Acknowledged }

// Grow says that the topic has more partitions: they get records from now on.
func (l *Load) Grow(partitions int32) { l.partitions.Store(partitions) }

// Mark begins a stretch for Gap.
func (l *Load) Mark() { l.recorder.Mark() }

// Gap is the longest time since the mark in which a partition acknowledged
// nothing, and which that was.
func (l *Load) Gap() (longest time.Duration, partition int32) {
	for n := range l.partitions.Load() {
		if gap := l.recorder.Partition(n).Gap(); gap > longest {
			longest, partition = gap, n
		}
	}
	return longest, partition
}

// Silent are the partitions that have acknowledged nothing that was sent since then. What was
// on its way may be answered by a leader that is gone by now.
func (l *Load) Silent(since time.Time) (silent []int32) {
	for n := range l.partitions.Load() {
		if p := l.recorder.Partition(n); p.Acknowledged == 0 || p.NewestSent.Before(since) {
			silent = append(silent, n)
		}
	}
	return silent
}

// Stop ends the writers, waits for what is on its way until ctx ends, and
// returns what was done.
func (l *Load) Stop(ctx context.Context) (*checker.History, error) {
	l.stopSending()
	inTime := context.AfterFunc(ctx, l.cancel)
	l.writing.Wait()
	var err error
	if !inTime() {
		err = fmt.Errorf("records are still on their way: %w", ctx.Err())
	}
	l.cancel()
	h := l.recorder.Close()
	h.Live = append(l.stopWatching(), <-l.endsWatched...)
	for _, writer := range h.Writers {
		for seq, sent := range writer.Sent {
			t := checker.Txn{First: uint64(seq), Records: 1, Outcome: checker.Committed}
			if sent.Offset == loadgen.NotAcknowledged {
				t.Outcome = checker.Unknown
			}
			writer.Txns = append(writer.Txns, t)
		}
	}
	return h, err
}
