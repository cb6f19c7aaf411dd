package partitionlog_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"runtime/metrics"
	"syscall"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/topic/logcleaner"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// storedLog is a log in a store, with its state.
type storedLog struct {
	*persistence.Log
	t     testing.TB
	store *persistence.Store
	state *partitionlog.State
}

func newStoredLog(t testing.TB) *storedLog { return newStoredLogWith(t, 1<<20) }

func newStoredLogWith(t testing.TB, minFree int64) *storedLog {
	store, err := persistence.Open(t.TempDir(), persistence.Options{Log: slog.New(slog.DiscardHandler), MinFree: minFree, SkipChild: true})
	check(t, err)
	t.Cleanup(func() { check(t, store.Close()) })
	log, err := store.OpenLog("table", persistence.LogOptions{})
	check(t, err)
	return &storedLog{log, t, store, partitionlog.New()}
}

func (l *storedLog) add(batches ...record.Batch) {
	w := &persistence.Write{}
	for _, b := range batches {
		w.Appends = append(w.Appends, persistence.Append{Log: l.Log, Count: b.Count(), Payload: b})
	}
	check(l.t, l.store.Do(w))
	for _, b := range batches {
		l.state.Commit(b.BaseOffset(), b, 0)
	}
}

// compact runs a pass over all but the last record, and returns what the log then holds.
func (l *storedLog) compact(c partitionlog.Compaction, now int64) []byte {
	r := partitionlog.Range{Dirty: l.Rewritten(), To: l.Next() - 1, LearnTo: l.Next()}
	pass, err := c.Prepare(l.t.Context(), l.Log, r, l.state.Producer, l.state.Aborted(0, r.To), now)
	check(l.t, err)
	l.state.DropAborted(pass.Gone)
	check(l.t, pass.Finish())
	left, err := l.ReadBatches(0, l.Next(), 1<<30, nil)
	check(l.t, err)
	return left
}

func slotOf(t testing.TB, memoryBytes int64) (*logcleaner.Pool, *logcleaner.Slot) {
	pool := logcleaner.NewPool(func(string) string { return "" }, membudget.NewPool(memoryBytes))
	slot, err := pool.Acquire(t.Context())
	check(t, err)
	return pool, slot
}

// transactions are committed and aborted ones over 5,000 keys, with tombstones and null keys.
func transactions(random *rand.Rand, firstProducer int64) (batches []record.Batch) {
	for id := firstProducer; id < firstProducer+60; id++ {
		var records []pair
		for range 1 + random.IntN(200) {
			format := []string{"k%d=a", "k%d=b", "k%d", "=%d"}[random.IntN(4)]
			records = append(records, pairOf(fmt.Sprintf(format, random.IntN(5000)), 1))
		}
		marker := partitionlog.AppendMarker(nil, id, 0, partitionlog.Marker{Commit: random.IntN(4) > 0}, 1)
		batches = append(batches, batchOf(from{id: id, txn: true}, records...), marker)
	}
	return append(batches, batchOf(nobody, pairOf("k1=last", 1)))
}

func TestAPassThatSpillsLeavesWhatOneInMemoryDoes(t *testing.T) {
	small, large, random := newStoredLog(t), newStoredLog(t), rand.New(rand.NewPCG(1, 1))
	for round := range int64(4) {
		batches := transactions(random, 100*round)
		small.add(batches...)
		large.add(batches...)
		pool, slot := slotOf(t, 1)
		got := small.compact(partitionlog.Compaction{MapBytes: 1, Slot: slot, Store: small.store}, 10+round)
		if want := large.compact(partitionlog.Compaction{}, 10+round); !bytes.Equal(got, want) {
			t.Fatalf("pass %d leaves %d bytes that differ from the %d wanted", round, len(got), len(want))
		}
		if io := pool.Stats().Bytes; io.SpillWritten == 0 || io.Written != int64(len(got)-len(batches[len(batches)-1])) {
			t.Errorf("pass %d leaves %d bytes, and counted %+v", round, len(got), io)
		}
	}
}

func TestWithoutRoomToSpillAPassEndsWhereTheMapIsFull(t *testing.T) {
	l, full := newStoredLog(t), newStoredLog(t).store
	full.SimulateFullDisk(true)
	l.add(transactions(rand.New(rand.NewPCG(1, 1)), 0)...)
	l.compact(partitionlog.Compaction{MapBytes: 1, Store: full}, 10)
	if to := l.Rewritten(); to == 0 || to > l.Next()/2 {
		t.Errorf("compacted up to offset %d of %d, want a part", to, l.Next())
	}
}

// countingLog counts the entries that are visited.
type countingLog struct {
	*memoryLog
	visited int
}

func (l *countingLog) Entries(from record.Offset, fn func(persistence.Entry) bool) error {
	return l.memoryLog.Entries(from, func(e persistence.Entry) bool {
		l.visited++
		return fn(e)
	})
}

func TestACheckDoesNotWalkTheActiveSegment(t *testing.T) {
	l, x := &countingLog{memoryLog: &memoryLog{}}, partitionlog.NewIndex()
	for range 2000 {
		x.Add(l.add(batchOf(nobody, pairOf("k=v", 1))), 1)
	}
	c := partitionlog.Compaction{MaxLag: partitionlog.Unlimited, SegmentBytes: 1 << 20, SegmentAge: time.Hour}
	if _, due, err := c.PlanWith(partitionlog.Backlog{}, l, x, 0, l.next, l.next, 2); due || err != nil || l.visited > 1 {
		t.Errorf("due = %t after %d entries: %v", due, l.visited, err)
	}
}

func TestTheIndexNeverRulesOutAPassThatIsDue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, x, times := &memoryLog{}, partitionlog.NewIndex(), rapid.Int64Range(1, 100)
		for _, at := range rapid.SliceOfN(times, 1, 20).Draw(t, "timestamps") {
			for range 100 {
				x.Add(l.add(batchOf(nobody, pairOf("k=v", at))), 1)
			}
		}
		limit := func(name string) time.Duration {
			return time.Duration(rapid.IntRange(-1, 100).Draw(t, name)) * time.Millisecond
		}
		c := partitionlog.Compaction{
			DirtyRatio: rapid.Float64Range(0, 1).Draw(t, "ratio"), SegmentBytes: 1000 * times.Draw(t, "kB"),
			MaxLag: limit("max lag"), SegmentAge: limit("segment age"),
		}
		dirty, now := record.Offset(rapid.Int64Range(0, int64(l.next)-1).Draw(t, "dirty")), times.Draw(t, "now")
		_, want, _ := c.Plan(l, x, dirty, l.next, l.next, now)
		if _, got, _ := c.PlanWith(partitionlog.Backlog{Horizon: 1 << 60, Learned: l.next}, l, x, dirty, l.next, l.next, now); got != want {
			t.Fatalf("due = %t, want %t", got, want)
		}
	})
}

func cpuSeconds(b *testing.B) float64 {
	var usage syscall.Rusage
	check(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

// BenchmarkCompact runs a pass over a log that has each key twice, in the 3 MiB that a node with
// --memory-limit 256MiB gives to compaction. CPU and heap are those of the whole process.
func BenchmarkCompact(b *testing.B) {
	for _, keys := range []int{1e6, 1e7} {
		b.Run(fmt.Sprint("keys=", keys), func(b *testing.B) {
			l := newStoredLog(b)
			l.addTwice(keys)
			pool, slot := slotOf(b, 3<<20)
			heap, peak := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}, uint64(0)
			ctx := partitionlog.WithProgress(b.Context(), func() {
				metrics.Read(heap)
				peak = max(peak, heap[0].Value.Uint64())
			})
			runtime.GC()
			before := cpuSeconds(b)
			for b.Loop() {
				pass, err := partitionlog.Compaction{Slot: slot, Store: l.store}.Prepare(ctx, l.Log, partitionlog.Range{To: l.Next() - 1}, noProducer, nil, 1)
				check(b, err)
				check(b, pass.SpillErr)
				check(b, pass.Cancel())
			}
			io, n := pool.Stats().Bytes, float64(b.N)
			b.ReportMetric((cpuSeconds(b)-before)/n, "CPU-s/op")
			b.ReportMetric(float64(io.Written)/1e6/n, "rewritten-MB/op")
			b.ReportMetric(float64(io.SpillWritten)/1e6/n, "spilled-MB/op")
			b.ReportMetric(float64(peak)/(1<<20), "peak-heap-MiB")
		})
	}
}

// addTwice appends each of so many keys twice, in batches of 2,000 records, and one more record.
func (l *storedLog) addTwice(keys int) {
	var key []byte
	for n := 0; n < 2*keys; {
		batches := make([]record.Batch, 50)
		for i := range batches {
			var b record.Builder
			for end := n + 2000; n < end; n++ {
				key = fmt.Appendf(key[:0], "key-%08d", n%keys)
				b.Add(key, []byte("0123456789abcdef"))
			}
			batches[i] = b.Batch()
		}
		l.add(batches...)
	}
	l.add(batchOf(nobody, pairOf("last=1", 1)))
}

func TestARaisedDeleteRetentionKeepsTombstonesThatWereSeenBefore(t *testing.T) {
	l := newStoredLog(t)
	l.add(batchOf(nobody, pairOf("deleted", 1)), batchOf(nobody, pairOf("k=last", 1)))
	l.compact(partitionlog.Compaction{}, 10)
	for _, now := range []int64{1000, 1001} {
		left := l.compact(partitionlog.Compaction{DeleteRetention: time.Second}, now)
		if kept := bytes.Contains(left, []byte("deleted")); kept != (now == 1000) {
			t.Errorf("at %d ms: kept = %t", now, kept)
		}
	}
}

func TestAPassThatSpillsAndMeasuresLeavesTheSame(t *testing.T) {
	tight, roomy := newStoredLogWith(t, 16<<20), newStoredLog(t)
	batches := transactions(rand.New(rand.NewPCG(1, 1)), 0)
	for range 20 { // more than may be borrowed
		batches = append(batches, batchOf(nobody, pairOf(fmt.Sprintf("large=%060000d", 0), 1)))
	}
	tight.add(batches...)
	roomy.add(batches...)
	tight.store.SimulateFullDisk(true)
	got := tight.compact(partitionlog.Compaction{MapBytes: 1, Store: tight.store}, 10)
	if want := roomy.compact(partitionlog.Compaction{}, 10); !bytes.Equal(got, want) {
		t.Errorf("%d bytes are left that differ from the %d wanted", len(got), len(want))
	}
}
