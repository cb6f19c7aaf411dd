package persistence_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/segment"
)

// members stores that the group of r has these voters, as its member does before
// it answers to any of them.
func (r *raftLog) members(voters ...uint64) {
	r.t.Helper()
	b, err := proto.Marshal(&raftpb.ConfState{Voters: voters})
	if err != nil {
		r.t.Fatal(err)
	}
	submit(r.t, r.s, &persistence.Write{Sets: []persistence.KV{
		{Key: r.l.StateKey(persistence.KeyHardState), Value: []byte{byte(r.term)}},
		{Key: r.l.StateKey(persistence.KeyConfState), Value: b},
	}})
}

// powerCut is a copy of the store of s as it is when the machine stops: what was
// written behind the given ends of files is gone.
func powerCut(t *testing.T, dir string, synced map[string]int64) string {
	t.Helper()
	crashed := copyOf(t, dir)
	for path, size := range synced {
		if err := os.Truncate(filepath.Join(crashed, path), size); err != nil {
			t.Fatal(err)
		}
	}
	return crashed
}

func segmentOf(log uint32) string {
	return filepath.Join("segments", filepath.Base(segment.Dir("", log)), "00000001.seg")
}

// Rule 12: what a lazy log of a group of several may have lost is not skipped,
// since the others have it. It is marked until its member is up to date.
func TestALazyLogOfSeveralIsUncleanAfterTheMachineStopped(t *testing.T) {
	tier.Medium(t)
	dir := t.TempDir()
	s := open(t, dir, boot("first"))
	r := openRaft(t, s, persistence.Interval(time.Hour))
	r.members(1, 2, 3)
	r.lead()
	// What comes before the committer is done with the hard state is synced like that, and cannot be lost.
	submit(t, s, &persistence.Write{Sets: []persistence.KV{{Key: []byte{0x20, 1}, Value: []byte{1}}}})
	size := sizeOfFile(t, filepath.Join(dir, segmentOf(1)))
	r.put(small, small)
	crashed := powerCut(t, dir, map[string]int64{segmentOf(1): size})
	closeStore(t, s)

	unclean := func(dir string, boot func(*persistence.Options)) *persistence.Store {
		s := open(t, dir, boot)
		all, err := s.Unclean()
		if err != nil || len(all) != 1 || all[0].Log != "r" || !strings.Contains(all[0].Why, "interval:1h") {
			t.Errorf("unclean: %v, %v; want the log and its policy", all, err)
		}
		if got := s.Doubts(); len(got) > 0 {
			t.Errorf("given up: %v", got)
		}
		l := openLog(t, s, "r", persistence.LogOptions{Flush: persistence.Interval(time.Hour), Raft: true})
		if l.Next() != 0 || l.LastEntry().Index != 1 {
			t.Errorf("it ends with entry %d, at %d", l.LastEntry().Index, l.Next())
		}
		return s
	}
	s = unclean(crashed, boot("second"))
	again := powerCut(t, crashed, nil)
	closeStore(t, s)
	s = unclean(again, boot("second")) // killed before anyone could do anything about it
	closeStore(t, s)
	s = unclean(again, boot("third")) // and stopped in good order
	l := openLog(t, s, "r", persistence.LogOptions{Flush: persistence.Interval(time.Hour), Raft: true})
	submit(t, s, &persistence.Write{Deletes: [][]byte{l.StateKey(persistence.KeyConfState, 'u')}})
	closeStore(t, s)
	s = open(t, again, boot("third"))
	defer closeStore(t, s)
	if all, err := s.Unclean(); err != nil || len(all) > 0 {
		t.Errorf("clean again, and yet %v, %v", all, err)
	}
}

// Rule 13: the only member of a group goes on behind what it may have lost; and
// a group that has not begun has lost nothing, and begins at 0 with the others.
func TestALazyLogOfOneGoesOnAndOneWithoutEntriesBegins(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, boot("first"))
	r := openRaft(t, s, persistence.Interval(time.Hour))
	r.members(1)
	r.lead()
	r.put(small)
	openLog(t, s, "empty", persistence.LogOptions{Flush: persistence.Interval(time.Hour), Raft: true})
	crashed := powerCut(t, dir, nil)
	closeStore(t, s)
	s = open(t, crashed, boot("second"))
	defer closeStore(t, s)
	if all, err := s.Unclean(); err != nil || len(all) > 0 {
		t.Errorf("unclean: %v, %v", all, err)
	}
	if got := s.Doubts(); len(got) != 1 || got[0].Log != "r" {
		t.Errorf("in doubt: %v", got)
	}
	lazy := persistence.LogOptions{Flush: persistence.Interval(time.Hour), Raft: true}
	if l := openLog(t, s, "r", lazy); l.Next() < 1<<24 {
		t.Errorf("goes on at %d", l.Next())
	}
	if l := openLog(t, s, "empty", lazy); l.Next() != 0 {
		t.Errorf("the empty log begins at %d", l.Next())
	}
}

// Rule 4: the vote is on disk before it is answered for, also when the write
// brings what a lazy log would be acknowledged for early.
func TestAHardStateIsOnDiskBeforeItIsAnsweredFor(t *testing.T) {
	g := newGate()
	s := open(t, t.TempDir(), withFaults(g))
	defer closeStore(t, s)
	r := openRaft(t, s, persistence.Interval(time.Hour))
	g.forget()
	r.members(1, 2, 3)
	if got := g.only(persistence.OpCommit); len(got) == 0 {
		t.Error("acknowledged before its transaction")
	}
}

// Rule 14: an older copy of a store is known by the number of its transactions.
func TestACopyThatWasPutBackIsStale(t *testing.T) {
	tier.Slow(t)
	dir := t.TempDir()
	s := open(t, dir)
	r := openRaft(t, s, persistence.Always)
	r.members(1, 2, 3)
	alone := openLog(t, s, "alone", persistence.LogOptions{Raft: true})
	submit(t, s, &persistence.Write{Each: true, Appends: []persistence.Append{{Log: alone, Index: 1, Term: 1}}})
	id := s.ID()
	closeStore(t, s)
	old := copyOf(t, dir)

	s = open(t, dir)
	if s.ID() != id || len(id) != 32 {
		t.Errorf("its id was %q and is %q", id, s.ID())
	}
	openRaft(t, s, persistence.Always).lead()
	heard := s.Sequence()
	closeStore(t, s)
	s = open(t, dir)
	if heard > s.OpenedAt() {
		t.Errorf("opened at %d, heard %d, stale", s.OpenedAt(), heard)
	}
	closeStore(t, s)

	s = open(t, old)
	if s.ID() != id || heard <= s.OpenedAt() {
		t.Errorf("the copy of %s was opened at %d, %d was heard of it: not stale", s.ID(), s.OpenedAt(), heard)
	}
	if err := s.DoubtAll("an older copy was put back"); err != nil {
		t.Fatal(err)
	}
	crashed := powerCut(t, old, nil)
	closeStore(t, s)
	s = open(t, crashed)
	defer closeStore(t, s)
	if all, err := s.Unclean(); err != nil || len(all) != 1 || all[0] != (persistence.Unclean{Log: "r", Why: "an older copy was put back"}) {
		t.Errorf("unclean: %v, %v; want the log of the group of three", all, err)
	}
	other := open(t, t.TempDir())
	defer closeStore(t, other)
	if other.ID() == id {
		t.Error("two stores have one id")
	}
}

// Rule 12: the log of a group of several that was damaged ends before its first
// gap after a repair, and the others are asked for what was behind it.
func TestARepairedLogOfSeveralEndsBeforeItsGap(t *testing.T) {
	needsPlaintext(t)
	dir := t.TempDir()
	s := open(t, dir)
	r := openRaft(t, s, persistence.Always)
	r.members(1, 2, 3)
	r.lead()
	r.put(small, 20<<10, small, 20<<10, small)
	want := listing(t, r.l)[:3]
	closeStore(t, s)
	path := filepath.Join(dir, segmentOf(1))
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	at := strings.Index(string(raw), string(batch(3, 20<<10)[8:100]))
	flipAt(t, path, at)
	o := persistence.Options{Keys: suiteKeys, Log: quiet, MinFree: 1 << 20, Fatal: func(error) {}}
	if _, err := persistence.Repair(dir, false, o); !errors.As(err, new(*persistence.ErrDamaged)) {
		t.Fatalf("found no damage: %v", err)
	}
	if _, err := persistence.Repair(dir, true, o); err != nil {
		t.Fatal(err)
	}
	s = open(t, dir)
	defer closeStore(t, s)
	want = append(want, "4/1@2 batch")
	r = openRaft(t, s, persistence.Always)
	if got := listing(t, r.l); !slices.Equal(got, want) || r.l.Next() != 3 || r.index != 4 {
		t.Errorf("got %v, to entry %d and offset %d; want %v", got, r.index, r.l.Next(), want)
	}
	if why, err := r.l.Unclean(); err != nil || !strings.Contains(why, "repaired") {
		t.Errorf("unclean: %q, %v", why, err)
	}
	r.n = 3
	r.put(20<<10, small) // as a leader sends them
	if got := listing(t, r.l); !slices.Equal(got, append(want, "5/1@3 batch", "6/1@4 batch")) {
		t.Errorf("goes on as %v", got)
	}
}

// Taken for the only member, a replica would skip to an index that its leader
// reads as an acknowledgement of everything.
func TestARepairThatLosesBadgerKeepsTheMembership(t *testing.T) {
	const manifestHeader = 8
	for name, harm := range map[string]func(path string) error{
		"MANIFEST deleted":         os.Remove,
		"MANIFEST names no tables": func(path string) error { return os.Truncate(path, manifestHeader) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := open(t, dir)
			r := openRaft(t, s, persistence.Always)
			r.members(1, 2, 3)
			r.lead()
			r.put(small, 20<<10)
			closeStore(t, s)
			if err := harm(filepath.Join(dir, "badger", "MANIFEST")); err != nil {
				t.Fatal(err)
			}
			if _, err := persistence.Repair(dir, true, persistence.Options{Keys: suiteKeys, Log: quiet, MinFree: 1 << 20}); err != nil {
				t.Fatal(err)
			}
			s = open(t, dir)
			defer closeStore(t, s)
			r = openRaft(t, s, persistence.Always)
			if why, err := r.l.Unclean(); err != nil || why == "" || r.index != 0 || r.l.Next() != 0 {
				t.Errorf("the log ends at entry %d and offset %d, unclean: %q, %v; want it empty and unclean", r.index, r.l.Next(), why, err)
			}
		})
	}
}

// A replica that finds its log damaged while it runs begins another: what it
// promised to the group is kept, whenever it is stopped.
func TestARenewedLogKeepsItsPromisesAndNothingElse(t *testing.T) {
	tier.Medium(t)
	for _, flush := range raftPolicies {
		dir := t.TempDir()
		s := open(t, dir)
		r := openRaft(t, s, flush)
		r.members(1, 2, 3)
		r.lead()
		r.put(small, 20<<10)
		conf, _, err := s.Get(r.l.StateKey(persistence.KeyConfState))
		if err != nil {
			t.Fatal(err)
		}
		l, err := s.RenewLog("r", persistence.LogOptions{Flush: flush, Raft: true}, true, "its disk")
		if err != nil {
			t.Fatal(err)
		}
		check := func(l *persistence.Log) {
			t.Helper()
			if l.Next() != 0 || l.LastEntry().Index != 0 || len(listing(t, l)) != 0 {
				t.Errorf("%s: it holds %v", flush, listing(t, l))
			}
			hard, _, err := s.Get(l.StateKey(persistence.KeyHardState))
			if err != nil || len(hard) != 1 || hard[0] != 1 {
				t.Errorf("%s: hard state %v, %v", flush, hard, err)
			}
			if got, _, err := s.Get(l.StateKey(persistence.KeyConfState)); err != nil || string(got) != string(conf) {
				t.Errorf("%s: members %x, %v", flush, got, err)
			}
			if why, err := l.Unclean(); err != nil || why != "its disk" {
				t.Errorf("%s: unclean %q, %v", flush, why, err)
			}
		}
		check(l)
		if err := try(s, &persistence.Write{Appends: []persistence.Append{{Log: r.l, Index: 4, Term: 1}}}); !errors.Is(err, persistence.ErrDeleted) {
			t.Errorf("an append to the old one: %v", err)
		}
		crashed := powerCut(t, dir, nil)
		closeStore(t, s)
		s = open(t, crashed)
		r = openRaft(t, s, flush)
		check(r.l)
		r.lead()
		r.put(small)
		closeStore(t, s)
	}
}
