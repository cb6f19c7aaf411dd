package persistence_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/testing/storetest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

const (
	framedSize = 20 << 10 // of a batch that goes into a segment
	// emptyLogBytes is more than a segment with only its state frame takes.
	emptyLogBytes = 1 << 10
)

func framed(int) int { return framedSize }

// segmentSizes lists the sizes of all segment files of the store in dir.
func segmentSizes(t testing.TB, dir string) (sizes []int64, total int64) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join(dir, "segments"), func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			sizes, total = append(sizes, info.Size()), total+info.Size()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sizes, total
}

func appendFramed(t testing.TB, s *persistence.Store, l *persistence.Log, from, to int) {
	t.Helper()
	w := &persistence.Write{Each: true}
	for n := from; n < to; n++ {
		w.Appends = append(w.Appends, persistence.Append{Log: l, Count: 1, Payload: batch(n, framedSize)})
	}
	submit(t, s, w)
}

func trimTo(t testing.TB, s *persistence.Store, l *persistence.Log, to record.Offset) {
	t.Helper()
	submit(t, s, &persistence.Write{Trims: []persistence.Trim{{Log: l, To: to}}})
}

func reclaimAll(t testing.TB, s *persistence.Store) {
	t.Helper()
	if err := s.ReclaimForTest(); err != nil {
		t.Fatalf("reclaim: %v", err)
	}
}

func wantSegmentsBelow(t testing.TB, dir string, limit int64) {
	t.Helper()
	if sizes, total := segmentSizes(t, dir); total > limit {
		t.Fatalf("segments of %v bytes are left, want at most %d in all", sizes, limit)
	}
}

// copyOf is the store in dir as kill -9 would leave it now.
func copyOf(t testing.TB, dir string) string {
	t.Helper()
	to := t.TempDir()
	copyTree(t, dir, to)
	return to
}

func skipChild(o *persistence.Options) { o.SkipChild = true }

func TestTheActiveSegmentIsReleasedWhenNothingInItIsLive(t *testing.T) {
	for _, flush := range raftPolicies {
		t.Run(flush.String(), func(t *testing.T) {
			dir := t.TempDir()
			s := open(t, dir)
			l := openLog(t, s, "a", persistence.LogOptions{Flush: flush})
			appendFramed(t, s, l, 0, 20)
			if _, files := segmentSizes(t, dir); l.DiskBytes(20*framedSize) != files {
				t.Errorf("the log reports %d bytes, its files have %d", l.DiskBytes(20*framedSize), files)
			}
			trimTo(t, s, l, 20)
			reclaimAll(t, s)
			wantSegmentsBelow(t, dir, emptyLogBytes)
			if got := l.DiskBytes(0); got != 0 {
				t.Errorf("an empty log reports %d bytes", got)
			}
			appendFramed(t, s, l, 20, 22)
			closeStore(t, s)
			s = open(t, dir)
			defer closeStore(t, s)
			expect(t, openLog(t, s, "a", persistence.LogOptions{Flush: flush}), []int{20, 21}, framed)
		})
	}
}

func TestLiveBatchesInBadgerKeepNoSegment(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	defer closeStore(t, s)
	l := openLog(t, s, "a", persistence.LogOptions{})
	appendFramed(t, s, l, 0, 20)
	submit(t, s, appendOf(l, 20, 100, 1))
	trimTo(t, s, l, 20)
	reclaimAll(t, s)
	wantSegmentsBelow(t, dir, emptyLogBytes)
	expect(t, l, []int{20}, func(int) int { return 100 })
	if got := l.DiskBytes(100); got != 100 {
		t.Errorf("the log reports %d bytes, want the 100 in Badger", got)
	}
}

func TestDeadBytesAreReportedUntilTheyAreReleased(t *testing.T) {
	needsPlaintext(t)
	dir := t.TempDir()
	s := open(t, dir)
	defer closeStore(t, s)
	l := openLog(t, s, "a", persistence.LogOptions{})
	appendFramed(t, s, l, 0, 20)
	// A hard link, as a backup makes it, must keep its content.
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Link(segment.Path(segment.Dir(filepath.Join(dir, "segments"), 1), 1), link); err != nil {
		t.Fatal(err)
	}
	trimTo(t, s, l, 10)
	reclaimAll(t, s)
	if got := l.DiskBytes(10 * framedSize); got < 20*framedSize {
		t.Errorf("the log reports %d bytes while its segment holds %d", got, 20*framedSize)
	}
	if b, err := os.ReadFile(link); err != nil || !bytes.Contains(b, batch(5, framedSize)[8:]) {
		t.Errorf("the link has lost a trimmed batch: %v", err)
	}
	// The trim has rolled the segment, so that later batches do not keep it.
	appendFramed(t, s, l, 20, 30)
	trimTo(t, s, l, 20)
	reclaimAll(t, s)
	wantSegmentsBelow(t, dir, 11*framedSize)
	expect(t, l, seeds(30)[20:], framed)
}

func TestSegmentsAreRolledBySizeAndAge(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, dir)
		defer closeStore(t, s)
		l := openLog(t, s, "a", persistence.LogOptions{})
		l.SetSegmentLimits(segment.Limits{Bytes: 110 << 10, Age: time.Second})
		appendFramed(t, s, l, 0, 18)
		if sizes, _ := segmentSizes(t, dir); len(sizes) != 4 {
			t.Fatalf("18 batches, 5 to a segment, made segments of %v bytes", sizes)
		}
		time.Sleep(900 * time.Millisecond)
		appendFramed(t, s, l, 18, 19)
		if sizes, _ := segmentSizes(t, dir); len(sizes) != 4 {
			t.Fatalf("before the age limit there are segments of %v bytes, want 4", sizes)
		}
		time.Sleep(200 * time.Millisecond)
		appendFramed(t, s, l, 19, 20)
		if sizes, _ := segmentSizes(t, dir); len(sizes) != 5 {
			t.Fatalf("after the age limit there are segments of %v bytes, want 5", sizes)
		}
		expect(t, l, seeds(20), framed)
	})
}

func TestJitterShortensTheAgeOfSegments(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, dir)
		defer closeStore(t, s)
		l := openLog(t, s, "a", persistence.LogOptions{})
		l.SetSegmentLimits(segment.Limits{Age: 100 * time.Millisecond, Jitter: time.Hour})
		for n := range 20 {
			appendFramed(t, s, l, n, n+1)
			time.Sleep(99 * time.Millisecond)
		}
		// Without jitter every segment would get two batches.
		if sizes, _ := segmentSizes(t, dir); len(sizes) <= 10 {
			t.Errorf("%d segments, want nearly 20", len(sizes))
		}
	})
}

// A killed process leaves a segment without footer, so its last offset is unknown.
func TestSegmentsAreReleasedAfterAKill(t *testing.T) {
	tier.Slow(t)
	first := t.TempDir()
	s := open(t, first)
	defer closeStore(t, s)
	interval := persistence.LogOptions{Flush: persistence.Interval(time.Hour)}
	appendFramed(t, s, openLog(t, s, "a", interval), 0, 20)

	dir := copyOf(t, first)
	killed := open(t, dir, skipChild)
	appendFramed(t, killed, openLog(t, killed, "a", interval), 20, 22)
	closeStore(t, killed)
	killed = open(t, dir)
	defer closeStore(t, killed)
	l := openLog(t, killed, "a", interval)
	trimTo(t, killed, l, 1)
	reclaimAll(t, killed)
	wantSegmentsBelow(t, dir, 23*framedSize) // the replay has copied the first 20
	expect(t, l, seeds(22)[1:], framed)
}

// raft reads entries without records again at every start, and a trimmed log keeps
// those at its end.
func TestEntriesWithoutRecordsOutliveTheirSegment(t *testing.T) {
	for _, flush := range raftPolicies {
		t.Run(flush.String(), func(t *testing.T) {
			dir := t.TempDir()
			s := open(t, dir)
			defer closeStore(t, s)
			r := openRaft(t, s, flush)
			r.lead()
			r.put(framedSize, framedSize)
			data := bytes.Repeat([]byte("members"), 30)
			submit(t, s, &persistence.Write{Each: true, Appends: []persistence.Append{
				{Log: r.l, Index: 4, Term: 1, Count: 1, Payload: batch(2, framedSize)},
				{Log: r.l, Index: 5, Term: 1, Payload: data},
			}})
			var held persistence.Entry
			if err := r.l.Recordless(func(e persistence.Entry) error { held = e; return nil }); err != nil {
				t.Fatal(err)
			}
			mark := persistence.Mark{EntryID: persistence.EntryID{Index: 4, Term: 1}, Next: 3}
			submit(t, s, &persistence.Write{Trims: []persistence.Trim{{Log: r.l, To: 3}}, Sets: []persistence.KV{mark.Set(r.l)}})
			reclaimAll(t, s)
			wantSegmentsBelow(t, dir, emptyLogBytes)
			if got, err := r.l.Read(held, nil); err != nil || !bytes.Equal(got, data) {
				t.Errorf("the last entry reads %q, %v", got, err)
			}
		})
	}
}

func TestAFewLiveBatchesDoNotKeepALargeSegment(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	l := openLog(t, s, "a", persistence.LogOptions{})
	appendFramed(t, s, l, 0, 40)
	held, _, err := l.Find(38)
	if err != nil {
		t.Fatal(err)
	}
	trimTo(t, s, l, 38)
	var done atomic.Bool
	var reader sync.WaitGroup
	reader.Go(func() {
		for !done.Load() {
			if b, err := l.ReadBatches(38, 40, 1<<20, nil); err != nil || len(b) != 2*framedSize {
				t.Errorf("a reader gets %d bytes, %v", len(b), err)
				return
			}
		}
	})
	err = s.ReclaimForTest()
	done.Store(true)
	reader.Wait()
	if err != nil {
		t.Fatal(err)
	}
	wantSegmentsBelow(t, dir, 2*framedSize+emptyLogBytes)
	if got, err := l.Read(held, nil); err != nil || !bytes.Equal(got[8:], batch(38, framedSize)[8:]) {
		t.Errorf("an entry from before the move reads %d bytes, %v", len(got), err)
	}
	closeStore(t, s)
	s = open(t, dir)
	defer closeStore(t, s)
	expect(t, openLog(t, s, "a", persistence.LogOptions{}), []int{38, 39}, framed)
}

func TestAGenerationIsReleasedWhenAllOfItIsTrimmed(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	l := openLog(t, s, "a", persistence.LogOptions{})
	appendFramed(t, s, l, 0, 10)
	w, err := l.Rewrite(9)
	if err != nil {
		t.Fatal(err)
	}
	for n := range 9 {
		b := batch(n, framedSize)
		record.SetBaseOffset(b, record.Offset(n))
		if err := w.Keep(persistence.Entry{Base: record.Offset(n), Last: record.Offset(n)}, b); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Finish(); err != nil {
		t.Fatal(err)
	}
	reclaimAll(t, s)
	wantSegmentsBelow(t, dir, 10*framedSize)
	trimTo(t, s, l, 9)
	reclaimAll(t, s)
	wantSegmentsBelow(t, dir, emptyLogBytes)
	closeStore(t, s)
	s = open(t, dir)
	defer closeStore(t, s)
	expect(t, openLog(t, s, "a", persistence.LogOptions{}), []int{9}, framed)
}

// stepCopies copies the segments and Badger's files before every step of a store.
type stepCopies struct {
	t    *testing.T
	dir  string
	on   atomic.Bool
	mu   sync.Mutex
	dirs map[string]string // by the step that was next
}

func (c *stepCopies) Before(op, _ string) error {
	if !c.on.Load() || op == persistence.OpWitness {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	to := c.t.TempDir()
	if err := storetest.Copy(c.dir, to); err != nil {
		c.t.Error(err)
	}
	c.dirs[fmt.Sprintf("%02d %s", len(c.dirs), op)] = to
	return nil
}

func TestAKillAtAnyStepOfAReleaseLosesNothingAndTheNextStartFinishesIt(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	steps := &stepCopies{t: t, dir: dir, dirs: map[string]string{}}
	s := open(t, dir, func(o *persistence.Options) { o.Faults = steps })
	l := openLog(t, s, "a", persistence.LogOptions{})
	appendFramed(t, s, l, 0, 20)
	trimTo(t, s, l, 19)
	steps.on.Store(true)
	reclaimAll(t, s)
	steps.on.Store(false)
	closeStore(t, s)
	if len(steps.dirs) == 0 {
		t.Fatal("the release took no steps")
	}
	for step, dir := range steps.dirs {
		t.Run(step, func(t *testing.T) {
			s := open(t, dir, skipChild)
			defer closeStore(t, s)
			reclaimAll(t, s)
			wantSegmentsBelow(t, dir, emptyLogBytes)
			l := openLog(t, s, "a", persistence.LogOptions{})
			appendFramed(t, s, l, 20, 21)
			expect(t, l, []int{19, 20}, framed)
		})
	}
}

func TestReleasingBesideWritersAndReadersLosesNothing(t *testing.T) {
	tier.Slow(t)
	size := func(n int) int { return []int{100, framedSize, 3 * framedSize, 100, framedSize}[n%5] }
	for _, flush := range []persistence.Policy{persistence.Always, persistence.Interval(time.Millisecond)} {
		t.Run(flush.String(), func(t *testing.T) {
			rnd, dir := random(t), t.TempDir()
			s := open(t, dir)
			l := openLog(t, s, "a", persistence.LogOptions{Flush: flush})
			var done atomic.Bool
			var beside sync.WaitGroup
			beside.Go(func() {
				for !done.Load() {
					if err := s.ReclaimForTest(); err != nil {
						t.Errorf("reclaim: %v", err)
						return
					}
					if _, err := l.ReadBatches(l.Start(), l.Next(), 1<<20, nil); err != nil && !errors.Is(err, persistence.ErrTrimmed) {
						t.Errorf("read: %v", err)
						return
					}
				}
			})
			batches := count(100, 2000)
			for n := range batches {
				submit(t, s, appendOf(l, n, size(n), 1))
				if rnd.IntN(8) == 0 {
					trimTo(t, s, l, record.Offset(max(n+1-rnd.IntN(6), 0)))
				}
				if _, err := l.ReadBatches(l.Start(), l.Next(), 1<<20, nil); err != nil {
					t.Errorf("read after batch %d: %v", n, err)
				}
			}
			done.Store(true)
			beside.Wait()
			start := l.Start()
			closeStore(t, s)
			s = open(t, dir)
			defer closeStore(t, s)
			expect(t, openLog(t, s, "a", persistence.LogOptions{Flush: flush}), seeds(batches)[start:], size)
		})
	}
}
