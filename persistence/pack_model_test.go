package persistence_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// modelBatch is a batch of one record as a log must return it.
type modelBatch struct {
	offset      record.Offset
	index, term uint64
	payload     []byte
}

// modelLog is a Raft log beside what it must hold.
type modelLog struct {
	name        string
	flush       persistence.Policy
	l           *persistence.Log
	batches     []modelBatch
	next        record.Offset
	index, term uint64
}

func (m *modelLog) open(t testing.TB, s *persistence.Store) *persistence.Log {
	return openLog(t, s, m.name, persistence.LogOptions{Raft: true, Flush: m.flush})
}

func newModelLog(t testing.TB, s *persistence.Store, name string) *modelLog {
	m := &modelLog{name: name}
	m.l = m.open(t, s)
	must(t, s.Do(m.lead(false)))
	return m
}

func (m *modelLog) lead(truncate bool) *persistence.Write {
	m.index, m.term = m.index+1, m.term+1
	return &persistence.Write{Each: true, Appends: []persistence.Append{{Log: m.l, Index: m.index, Term: m.term, Base: m.next, Cut: truncate}}}
}

func (m *modelLog) text(offset record.Offset) string { return fmt.Sprintf("<%s@%d>", m.name, offset) }

// write returns a write of count batches.
func (m *modelLog) write(count, size int) *persistence.Write {
	w := &persistence.Write{Each: true}
	for range count {
		var b record.Builder
		b.Add([]byte(m.text(m.next)), batch(int(m.term), size))
		payload := bytes.Clone(b.Batch())
		m.index++
		w.Appends = append(w.Appends, persistence.Append{Log: m.l, Count: 1, Payload: payload, Index: m.index, Term: m.term, MaxTime: int64(m.index)})
		m.batches = append(m.batches, modelBatch{m.next, m.index, m.term, payload})
		m.next++
	}
	return w
}

// fill appends count small batches, a hundred at a time.
func (m *modelLog) fill(t testing.TB, s *persistence.Store, count int) {
	t.Helper()
	for ; count > 0; count -= 100 {
		must(t, s.Do(m.write(min(count, 100), 40)))
	}
}

// trim removes the first n batches.
func (m *modelLog) trim(n int) *persistence.Write {
	last := m.batches[n-1]
	m.batches = m.batches[n:]
	mark := persistence.Mark{EntryID: persistence.EntryID{Index: last.index, Term: last.term}, Next: last.offset + 1}
	return &persistence.Write{Trims: []persistence.Trim{{Log: m.l, To: mark.Next}}, Sets: []persistence.KV{mark.Set(m.l)}}
}

// compact drops some of the first n batches.
func (m *modelLog) compact(t testing.TB, n int, drop func() bool) {
	to := m.batches[n-1].offset + 1
	r, err := m.l.Rewrite(to)
	must(t, err)
	entries, _, err := m.l.ReadEntries(m.l.Start(), to, math.MaxInt32)
	must(t, err)
	var kept []modelBatch
	for i, e := range entries {
		if i < n-1 && drop() {
			r.Drop(e)
			continue
		}
		must(t, r.Keep(e, m.batches[i].payload))
		kept = append(kept, m.batches[i])
	}
	must(t, r.Finish())
	m.batches = append(kept, m.batches[n:]...)
}

// check compares l with the model, through each way of reading.
func (m *modelLog) check(t testing.TB, l *persistence.Log) {
	t.Helper()
	entries, data, err := l.ReadEntries(l.Start(), l.Next(), math.MaxInt32)
	if err != nil || len(entries) != len(m.batches) || l.Next() != m.next || l.LastEntry().Index != m.index {
		t.Fatalf("%s: %d batches up to %d, entry %d, %v; want %d up to %d, entry %d", m.name, len(entries), l.Next(), l.LastEntry().Index, err, len(m.batches), m.next, m.index)
	}
	for i, want := range m.batches {
		e := entries[i]
		if e.Last != want.offset || e.Index != want.index || e.Term != want.term || e.MaxTime != int64(want.index) || !bytes.Equal(data[:e.Bytes], want.payload) {
			t.Fatalf("%s: batch %d is %+v, want offset %d, entry %d of term %d and its payload", m.name, i, e, want.offset, want.index, want.term)
		}
		if data = data[e.Bytes:]; i%(1+len(entries)/5) != 0 {
			continue
		}
		found, _, errFind := l.Find(want.offset)
		before, _, errBefore := l.Before(want.offset + 1)
		payload, errRead := l.Read(persistence.Entry{Base: e.Base, Last: e.Last}, nil)
		if err := errors.Join(errFind, errBefore, errRead); err != nil || found.Index != want.index || before.Index != want.index || !bytes.Equal(payload, want.payload) {
			t.Fatalf("%s at %d: Find gives entry %d, Before %d, Read %d bytes, %v; want entry %d", m.name, want.offset, found.Index, before.Index, len(payload), err, want.index)
		}
	}
}

// change does one random thing to the log.
func (m *modelLog) change(t testing.TB, s *persistence.Store, rnd *rand.Rand) {
	n := rnd.IntN(max(len(m.batches), 1))
	if rnd.IntN(2) == 0 {
		n = len(m.batches) - 1 - n/10
	}
	open := n > 0 && m.batches[n].offset > m.l.Rewritten()
	switch op := rnd.IntN(24); {
	case op == 0:
		must(t, s.Do(m.lead(false)))
	case op <= 2 && open:
		m.next, m.index, m.batches = m.batches[n].offset, m.batches[n].index-1, m.batches[:n]
		must(t, s.Do(m.lead(true)))
	case op == 3 && n > 0:
		must(t, s.Do(m.trim(n)))
	case op == 4 && open:
		m.compact(t, n, func() bool { return rnd.IntN(3) == 0 })
	case op == 5:
		must(t, s.ShareForTest(rnd.IntN(3) > 0))
	case op == 6:
		m.flush = []persistence.Policy{persistence.Always, persistence.Always, persistence.Interval(20 * time.Millisecond)}[rnd.IntN(3)]
		m.open(t, s)
	case op == 7 && n > 0:
		e, _, err := m.l.Find(m.batches[n].offset)
		must(t, err)
		_, err = m.l.Patch(e, m.batches[n].payload)
		must(t, err)
	case op <= 9:
		m.l.PaceAs(m.name)
		s.FallBehindForTest()
		fallthrough
	default:
		var c collect
		for i := range 1 + rnd.IntN(6) {
			shape := [][2]int{{1, 16}, {30, 16}, {250, 16}, {4, 3000}, {1, 20_000}}[rnd.IntN(5)]
			w := m.write(shape[0], shape[1])
			w.Done = c.done(i)
			s.Submit(w)
		}
		c.wg.Wait()
		if err := errors.Join(c.errs...); err != nil || !slices.IsSorted(c.got) {
			t.Fatalf("acknowledged in the order %v, %v", c.got, err)
		}
	}
}

// maintain packs, reclaims and reads beside the test, until stop is called.
func maintain(t testing.TB, s *persistence.Store, logs []*persistence.Log) (stop func()) {
	quit := make(chan struct{})
	var wg sync.WaitGroup
	repeat := func(every time.Duration, fn func(*persistence.Log) error) {
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-quit:
					return
				case <-time.After(every):
				}
				if err := fn(logs[i%len(logs)]); err != nil && !errors.Is(err, persistence.ErrTruncated) && !errors.Is(err, persistence.ErrTrimmed) {
					t.Errorf("in the background: %v", err)
					return
				}
			}
		})
	}
	repeat(3*time.Millisecond, s.PackForTest)
	repeat(40*time.Millisecond, func(*persistence.Log) error { return s.EvictSharedForTest() })
	repeat(30*time.Millisecond, func(*persistence.Log) error { return s.ReclaimForTest() })
	repeat(5*time.Millisecond, func(l *persistence.Log) error {
		_, err := l.ReadBatches(max(l.Start(), l.Next()-500), l.Next(), 1<<20, nil)
		return err
	})
	return sync.OnceFunc(func() { close(quit); wg.Wait() })
}

func TestLogsMatchAModelBesidePackingTruncationRetentionCompactionAndBackups(t *testing.T) {
	tier.Slow(t)
	rnd, dir := random(t), t.TempDir()
	small := func(o *persistence.Options) { o.SegmentBytes = 300 << 10 }
	s := open(t, dir, small)
	models := []*modelLog{newModelLog(t, s, "a"), newModelLog(t, s, "b")}
	for round := range count(6, 400) {
		var logs []*persistence.Log
		for _, m := range models {
			m.l = m.open(t, s)
			m.check(t, m.l)
			logs = append(logs, m.l)
		}
		s.CutKeysForTest(1 + rnd.IntN(200))
		must(t, s.ShareForTest(true))
		stop := maintain(t, s, logs)
		t.Cleanup(stop)
		for range 60 {
			m := models[rnd.IntN(len(models))]
			if m.change(t, s, rnd); rnd.IntN(8) == 0 {
				m.check(t, m.l)
			}
		}
		next := dir
		switch round % 3 {
		case 1:
			next = convert(t, s, suiteKeys)
		case 2:
			keys := keyring("other")
			between := open(t, convert(t, s, keys), withKeys(keys))
			next = convert(t, between, suiteKeys)
			closeStore(t, between)
		}
		stop()
		closeStore(t, s)
		mustBeIntact(t, dir)
		dir, s = next, open(t, next, small)
	}
	for _, m := range models {
		m.check(t, m.open(t, s))
	}
	closeStore(t, s)
}
