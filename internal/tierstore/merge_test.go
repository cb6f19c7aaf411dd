//go:build long

package tierstore

import (
	"bytes"
	"errors"
	"maps"
	"math"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
)

// withNewWriter is an Exclusive as a node has it.
func (f *fixture) withNewWriter(step func(*Writer) error) error { return step(f.writer()) }

// mergeAll merges until nothing is left, and deletes the sources.
func (f *fixture) mergeAll(g *Merger, limits MergeLimits) (err error) {
	for more := true; more && err == nil; {
		more, err = g.Step(f.withNewWriter, limits)
	}
	return errors.Join(err, f.tier.FlushDeletes(f.t.Context()))
}

// limitsOf lets a merged object have so many batches.
func (f *fixture) limitsOf(batches int) MergeLimits {
	return MergeLimitsFor(int64(batches*len(f.log[0])), -1, -1)
}

// wantWhole checks that readers, sweeps and restores find the offsets [from, to), and nothing else.
func (f *fixture) wantWhole(from, to record.Offset) {
	f.t.Helper()
	f.restart()
	f.wantRecords(from, to)
	found, err := f.tier.Find(f.t.Context(), orders, []IncarnationID{f.leader.Head.Manifest.Incarnation})
	if err != nil || found.First != from || found.End != to || found.Problem != "" {
		f.t.Fatalf("a restore finds %+v, %q, %v; want offsets %d to %d", found.Span, found.Problem, err, from, to-1)
	}
	if problem := f.tidy(keepAll).String(); problem != "" || f.leader.Head.Bytes != int64(to-from)*int64(len(f.log[0])) {
		f.t.Fatalf("a sweep of %+v says %q", f.leader.Head, problem)
	}
}

func TestAKillAtAnyStepOfAMergeLosesAndLeaksNothing(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		const end = 4*pageObjects + 10
		f := newFixture(t, end, 6)
		f.must(f.upload(end))
		files, leader := f.files, f.leader
		for step := range 24 { // all three merges, and the first deletes
			f.files, f.leader, f.left = maps.Clone(files), leader, step
			f.restart()
			if err := f.mergeAll(new(Merger), f.limitsOf(400)); !errors.Is(err, errDown) {
				t.Fatalf("step %d: %v", step, err)
			}
			f.left = math.MaxInt
			f.wantWhole(0, end)
			f.must(f.mergeAll(new(Merger), f.limitsOf(400)))
			if all := f.names(""); len(all) != 5 {
				t.Fatalf("step %d: the store has %q; want three objects and a manifest with its copy", step, all)
			}
		}
	})
}

func TestAMergeYieldsToWhatHappensMeanwhile(t *testing.T) {
	tier.Medium(t)
	const end = 2*pageObjects + 4
	for what, c := range map[string]struct {
		meanwhile func(*fixture)
		from      record.Offset
		merged    int64
	}{
		"uploads fill a page":     {func(f *fixture) { f.must(f.upload(end)) }, 0, 5},
		"all records are deleted": {func(f *fixture) { f.leader.Head.Start = 10 }, 10, 0},
		"another leader sweeps":   {func(f *fixture) { f.leader.Term++; f.tidy(keepAll) }, 0, 0},
	} {
		f := newFixture(t, end, 6)
		f.must(f.upload(10))
		locks := 0
		_, err := new(Merger).Step(func(step func(*Writer) error) error {
			if locks++; locks == 2 {
				c.meanwhile(f)
			}
			return f.withNewWriter(step)
		}, unlimitedRetention)
		if merged := f.tier.MergedObjects.Load(); err != nil || merged != c.merged {
			t.Errorf("%s: merged %d objects, %v; want %d", what, merged, err, c.merged)
		}
		f.must(f.upload(end))
		f.wantWhole(c.from, end)
	}
}

// transactional is a log with aborted transactions, which got each batch 5 s after its timestamp.
type transactional struct {
	*fixture
	aborted []Aborted
}

func (l transactional) Aborted(from, to record.Offset) []Aborted {
	return loadedObject{aborted: l.aborted}.Aborted(from, to)
}

func (transactional) StoredAt(o record.Offset) int64 { return 6000 + int64(o) }

func TestAMergeKeepsTransactionsTimesAndEncryption(t *testing.T) {
	f := newFixture(t, 10, 600)
	f.restart(Incarnation{ID: 1, Owned: true, Cipher: encryption.CipherOf(make([]byte, 32))})
	log := transactional{f, []Aborted{{Producer: 1, First: 3, Last: 4}, {Producer: 2, First: 1, Last: 8}}}
	w, err := f.tier.Writer(t.Context(), orders, log)
	f.must(err)
	for range f.log {
		f.must(w.Upload(10, 1, nil))
	}
	f.must(f.mergeAll(new(Merger), unlimitedRetention))
	f.wantWhole(0, 10)
	if names := f.names(".records"); len(names) != 1 || bytes.Contains(f.files[names[0]], []byte("secret")) {
		t.Errorf("the store has %q; want one encrypted object", names)
	}
	if got, err := f.reader(nil).Aborted(0, 10); err != nil || !slices.Equal(got, log.aborted) {
		t.Errorf("aborted are %v, %v; want %v", got, err, log.aborted)
	}
	var at record.Offset
	f.must(f.reader(nil).Since(1007, 10, func(b record.Batch) bool { at = b.BaseOffset(); return false }))
	if estimate := f.reader(nil).TimeAt(7); at != 7 || estimate != 1007 {
		t.Errorf("time 1007 is at offset %d, and offset 7 at time %d", at, estimate)
	}
	oldest, err := Exclusive(f.withNewWriter).Trim(keepAll)
	if err != nil || oldest.Age != 1009 || oldest.Stored != 6009 || oldest.Delay != 9 {
		t.Errorf("retention goes by %+v, %v; want the times of the last batch", oldest, err)
	}
}

func TestDeletedRecordsLeaveAMergedObject(t *testing.T) {
	f, g := newFixture(t, 10, 60), new(Merger)
	f.must(f.upload(10))
	f.must(f.mergeAll(g, unlimitedRetention))
	f.leader.Head.Start = 7
	f.tidy(keepAll)
	f.must(f.mergeAll(g, unlimitedRetention))
	if names := f.names(".records"); len(names) != 1 || bytes.Contains(f.files[names[0]], f.log[6]) {
		t.Errorf("the store has %q; want only offsets 7 to 9", names)
	}
	f.wantWhole(7, 10)
}

func TestADamagedObjectIsReportedAndTheOthersAreMerged(t *testing.T) {
	for what, harm := range map[string]func(files map[string][]byte, name string){
		"missing":   func(files map[string][]byte, name string) { delete(files, name) },
		"truncated": func(files map[string][]byte, name string) { files[name] = files[name][:20] },
		"changed":   func(files map[string][]byte, name string) { files[name][70] ^= 1 },
	} {
		f, g := newFixture(t, 20, 60), new(Merger)
		f.must(f.upload(20))
		name := f.names(".8-9.records")[0]
		good := slices.Clone(f.files[name])
		harm(f.files, name)
		for range 2 {
			f.must(f.mergeAll(g, unlimitedRetention))
			if g.Damage == nil || g.Damage.First != 8 || f.tier.MergedObjects.Load() != 9 {
				t.Fatalf("%s: the damage is %+v, and the store has %q", what, g.Damage, f.names(""))
			}
		}
		f.files[name] = good
		f.must(f.mergeAll(g, unlimitedRetention))
		if g.Damage != nil {
			t.Errorf("%s: after the repair, the damage is %+v", what, g.Damage)
		}
		f.wantWhole(0, 20)
	}
}

func TestAReaderWithAnOldManifestFollowsAMerge(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		const end = 4*pageObjects + 10
		f := newFixture(t, end+10, 6)
		f.must(f.upload(end))
		f.restart()
		stale := f.reader(nil)
		_, err := stale.manifest()
		f.must(err)
		f.restart()
		f.must(f.upload(end + 10))
		f.must(f.mergeAll(new(Merger), f.limitsOf(400)))
		cold := f.tier.Reader(t.Context(), orders, stale.head, nil)
		f.restart()
		cold.tier = f.tier
		for _, r := range []Reader{stale, cold} {
			var got []byte
			for len(got) < end*len(f.log[0]) {
				got, err = r.Read(record.Offset(len(got)/len(f.log[0])), math.MaxInt64, 1<<20, got)
				f.must(err)
			}
			if !bytes.Equal(got, slices.Concat(f.log[:end]...)) {
				t.Errorf("read %d batches, want the first %d", len(got)/len(f.log[0]), end)
			}
			_, err = r.Scrub(end-2, end)
			f.must(err)
		}
	})
}

func TestARestoredClusterKeepsWhatItsOriginalHasMergedSince(t *testing.T) {
	tier.Medium(t)
	for _, ownManifest := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			const shared, end = 2*pageObjects + 10, 2*pageObjects + 14
			original, restored := newFixture(t, end, 6), newFixture(t, end, 6)
			for o := shared; o < end; o++ { // from here on the logs differ
				restored.log[o] = slices.Clone(restored.log[0])
				record.SetBaseOffset(restored.log[o], record.Offset(o))
			}
			original.must(original.upload(shared))
			restored.files, restored.leader = original.files, original.leader
			restored.restart(Incarnation{ID: 2, Owned: true}, Incarnation{ID: 1})
			if ownManifest {
				restored.must(restored.upload(end))
			}
			original.must(original.upload(end))
			original.must(original.mergeAll(new(Merger), original.limitsOf(200)))
			restored.must(restored.upload(end))
			restored.must(restored.mergeAll(new(Merger), unlimitedRetention))
			original.wantWhole(0, end)
			synctest.Wait()

			restored.restart(Incarnation{ID: 2, Owned: true}, Incarnation{ID: 1, Owned: true})
			for range 4 {
				restored.wantWhole(0, end)
			}
			if left := restored.names(".400-525.records"); len(left) > 0 {
				t.Errorf("the take-over has left %q", left)
			}
		})
	}
}

func TestAMergeDownloadsOnlyWhatTheLogLacks(t *testing.T) {
	f := newFixture(t, 20, 60)
	f.must(f.upload(20))
	f.leader.LocalStart = 15
	delete(f.files, f.names(".16-17.records")[0])
	f.log[18][70] ^= 1
	f.must(f.mergeAll(new(Merger), unlimitedRetention))
	f.log[18][70] ^= 1
	if merged := f.tier.MergedObjects.Load(); merged != 10 {
		t.Errorf("merged %d objects, want all 10", merged)
	}
	f.wantWhole(0, 20)
}

func TestASweepKeepsTheSourcesOfAMissingMergedObject(t *testing.T) {
	f := newFixture(t, 10, 60)
	f.must(f.upload(10))
	_, err := new(Merger).Step(f.withNewWriter, unlimitedRetention)
	f.must(err)
	delete(f.files, f.names(".0-9.records")[0])
	f.restart()
	if found := f.tidy(keepAll); len(found.Missing) != 1 || len(f.names(".records")) != 5 {
		t.Errorf("the sweep finds %q, and leaves %q; want the five sources", found, f.names(""))
	}
}

func TestARestoredClusterFollowsAMergeThatDropsDeletedRecords(t *testing.T) {
	for _, mergedBefore := range []bool{false, true} {
		original, restored := newFixture(t, 14, 60), newFixture(t, 14, 60)
		original.must(original.upload(12))
		if mergedBefore {
			original.must(original.mergeAll(new(Merger), unlimitedRetention))
		}
		original.leader.Head.Start = 3
		original.tidy(keepAll)
		restored.files, restored.leader = original.files, original.leader
		restored.restart(Incarnation{ID: 2, Owned: true}, Incarnation{ID: 1})
		restored.must(restored.upload(14))
		original.must(original.mergeAll(new(Merger), unlimitedRetention))

		restored.restart(Incarnation{ID: 2, Owned: true}, Incarnation{ID: 1, Owned: true})
		for range 3 {
			restored.wantWhole(3, 14)
		}
	}
}
