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
)

// Load writes stamped records one by one, without transactions, by idempotent
// producers that wait for every replica that counts. In the history each record
// is a transaction of its own: committed when it was acknowledged.
type Load struct {
	w      Workload
	cancel context.CancelFunc
	stop   chan struct{} // no further record is sent

	partitions atomic.Int32
	acked      atomic.Int64
	history    History
	writing    sync.WaitGroup
	reading    sync.WaitGroup
	live       [][]Violation

	mu   sync.Mutex
	acks map[int32]*pulse
	errs []string // of records that were not acknowledged
}

// pulse is when a partition acknowledged.
type pulse struct {
	last time.Time
	sent time.Time     // when the newest of those records was sent
	gap  time.Duration // the longest since the last mark
	at   time.Time     // when it ended
	end  int64         // the offset behind the last record that it has acknowledged
}

// inFlightMax is how many records of a writer are on their way at most.
const inFlightMax = 32

// StartLoad starts the writers of w, each with a record every so often, and
// clients that watch for what goes back.
func StartLoad(ctx context.Context, w Workload, every time.Duration) (*Load, error) {
	ctx, cancel := context.WithCancel(ctx)
	l := &Load{w: w, cancel: cancel, stop: make(chan struct{}), acks: map[int32]*pulse{}, live: make([][]Violation, 3)}
	l.partitions.Store(w.Partitions)
	for i, level := range []kgo.IsolationLevel{kgo.ReadUncommitted(), kgo.ReadCommitted()} {
		l.reading.Go(func() { l.live[i] = follow(ctx, w, level) })
	}
	l.reading.Go(func() { l.live[2] = l.watchEnds(ctx, max(askEvery, 2*every)) })
	for i := range w.Writers {
		client, err := kgo.NewClient(append([]kgo.Opt{
			kgo.SeedBrokers(w.Seeds...), kgo.ClientID(fmt.Sprintf("load-%d", i)), kgo.DefaultProduceTopic(w.Topic),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.RequiredAcks(kgo.AllISRAcks()),
			kgo.RequestRetries(1 << 20), kgo.RecordRetries(1 << 20), kgo.RetryTimeout(w.Timeout), kgo.UnknownTopicRetries(1 << 20),
		}, w.Options...)...)
		if err != nil {
			cancel()
			return nil, err
		}
		writer := &Writer{}
		l.history.Writers = append(l.history.Writers, writer)
		l.writing.Go(func() {
			defer client.Close()
			l.write(ctx, client, uint32(i), writer, every)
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

// write sends until it is told to stop, and then waits for every answer.
func (l *Load) write(ctx context.Context, client *kgo.Client, n uint32, writer *Writer, every time.Duration) {
	rnd := rand.New(rand.NewPCG(l.w.Seed, uint64(n)))
	tick := time.NewTicker(every)
	defer tick.Stop()
	room := make(chan struct{}, inFlightMax)
	var mu sync.Mutex // of writer
	for seq := uint32(0); ; seq++ {
		select {
		case <-tick.C:
		case <-l.stop:
			client.Flush(ctx)
			return
		case <-ctx.Done():
			return
		}
		select {
		case room <- struct{}{}:
		case <-ctx.Done():
			return
		}
		to := rnd.Int32N(l.partitions.Load())
		mu.Lock()
		writer.Sent = append(writer.Sent, Sent{Txn: seq, Partition: to, Offset: -1})
		writer.Txns = append(writer.Txns, Txn{First: uint64(seq), Records: 1, Outcome: Unknown})
		mu.Unlock()
		value := Stamp{Writer: n, Txn: seq, Seq: uint64(seq)}.Append(nil)
		sent := time.Now()
		client.Produce(ctx, &kgo.Record{Partition: to, Value: value, Headers: ballast(rnd)}, func(r *kgo.Record, err error) {
			<-room
			if err != nil {
				l.failed(n, seq, err)
				return
			}
			mu.Lock()
			writer.Sent[seq].Offset, writer.Txns[seq].Outcome = r.Offset, Committed
			mu.Unlock()
			l.note(to, r.Offset, sent)
		})
	}
}

// note counts an acknowledgement of a partition.
func (l *Load) note(partition int32, offset int64, sent time.Time) {
	now := time.Now()
	l.acked.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.acks[partition]
	if p == nil {
		p = &pulse{last: now}
		l.acks[partition] = p
	}
	if gap := now.Sub(p.last); gap > p.gap {
		p.gap, p.at = gap, now
	}
	p.last, p.end = now, max(p.end, offset+1)
	if sent.After(p.sent) {
		p.sent = sent
	}
}

const askEvery = 200 * time.Millisecond

// watchEnds asks where the partitions end, until ctx does. No answer may lie before
// what was acknowledged when the question was put (C6).
func (l *Load) watchEnds(ctx context.Context, every time.Duration) []Violation {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(l.w.Seeds...), kgo.ClientID("check-ends")}, l.w.Options...)...)
	if err != nil {
		return []Violation{{Rule: "C6", What: fmt.Sprintf("nobody asks for the ends: %v", err)}}
	}
	defer client.Close()
	for {
		select {
		case <-time.After(every):
		case <-ctx.Done():
			return nil
		}
		acked := l.ends()
		told, _ := kadm.NewClient(client).ListEndOffsets(ctx, l.w.Topic) // to refuse is allowed
		for partition, end := range acked {
			if o, ok := told.Lookup(l.w.Topic, partition); ok && o.Err == nil && o.Offset < end {
				return []Violation{{Rule: "C6", What: fmt.Sprintf("partition %d is said to end at %d, after %d was acknowledged", partition, o.Offset, end-1)}}
			}
		}
	}
}

func (l *Load) ends() map[int32]int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	ends := map[int32]int64{}
	for n, p := range l.acks {
		ends[n] = p.end
	}
	return ends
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
func (l *Load) Acked() int64 { return l.acked.Load() }

// Grow says that the topic has more partitions: they get records from now on.
func (l *Load) Grow(partitions int32) { l.partitions.Store(partitions) }

// Mark begins a stretch for Gap.
func (l *Load) Mark() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	for _, p := range l.acks {
		p.gap, p.last = 0, now
	}
}

// Gap is the longest time since the mark in which a partition acknowledged
// nothing, and which that was.
func (l *Load) Gap() (longest time.Duration, partition int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for n, p := range l.acks {
		if gap := max(p.gap, time.Since(p.last)); gap > longest {
			longest, partition = gap, n
		}
	}
	return longest, partition
}

// Silent are the partitions that have acknowledged nothing that was sent since then. What was
// on its way may be answered by a leader that is gone by now.
func (l *Load) Silent(since time.Time) (silent []int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for n := range l.partitions.Load() {
		if p := l.acks[n]; p == nil || p.sent.Before(since) {
			silent = append(silent, n)
		}
	}
	return silent
}

// Stop ends the writers, waits for what is on its way until ctx ends, and
// returns what was done.
func (l *Load) Stop(ctx context.Context) (*History, error) {
	close(l.stop)
	done := make(chan struct{})
	go func() {
		defer close(done)
		l.writing.Wait()
	}()
	var err error
	select {
	case <-done:
	case <-ctx.Done():
		err = fmt.Errorf("records are still on their way: %w", ctx.Err())
	}
	l.cancel()
	<-done
	l.reading.Wait()
	for _, v := range l.live {
		l.history.Live = append(l.history.Live, v...)
	}
	return &l.history, err
}
