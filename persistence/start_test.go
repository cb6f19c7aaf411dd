package persistence_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Rules 5 and 9: a crash between the syncs of two logs leaves a share without
// its partner. It must not appear, now or at any later start.
func TestAShareWithoutItsPartnerNeverAppears(t *testing.T) {
	tier.Slow(t)
	g := newGate()
	dir := t.TempDir()
	s := open(t, dir, withFaults(g))
	a, b := openLog(t, s, "a", persistence.LogOptions{}), openLog(t, s, "b", persistence.LogOptions{})
	for n := range 3 {
		submit(t, s, appendOf(a, n, large, 1))
		submit(t, s, appendOf(b, n, large, 1))
	}
	// b's worker does not come to write.
	release := g.block(segment.OpWrite + " " + filepath.Base(segment.Dir("", 2)))
	committed := g.block(persistence.OpCommit)
	w := appendOf(a, 3, large, 1)
	w.Appends = append(w.Appends, persistence.Append{Log: b, Count: 1, Payload: batch(3, large)})
	done := make(chan error, 1)
	w.Done = func(err error) { done <- err }
	s.Submit(w)
	<-g.held
	waitForStep(t, g, segment.OpSync, 7)
	crashed := copyOf(t, dir)
	release()
	committed()
	<-done
	closeStore(t, s)

	for range 2 {
		s = open(t, crashed)
		a := openLog(t, s, "a", persistence.LogOptions{})
		openLog(t, s, "b", persistence.LogOptions{})
		expect(t, a, []int{0, 1, 2}, mixedLarge)
		again := copyOf(t, crashed)
		closeStore(t, s)
		crashed = again
	}
	// The partner's offset is written by another put: the old share must not
	// take it for its own.
	s = open(t, crashed)
	openLog(t, s, "a", persistence.LogOptions{})
	b = openLog(t, s, "b", persistence.LogOptions{})
	submit(t, s, appendOf(b, 9, large, 1))
	again := copyOf(t, crashed)
	closeStore(t, s)
	s = open(t, again)
	defer closeStore(t, s)
	expect(t, openLog(t, s, "a", persistence.LogOptions{}), []int{0, 1, 2}, mixedLarge)
	expect(t, openLog(t, s, "b", persistence.LogOptions{}), []int{0, 1, 2, 9}, mixedLarge)
}

// An older copy of Badger is found out even if the process was killed right
// after its start, before the witness had to hear of any write.
func TestABadgerFromBeforeTheLastOpeningIsRefused(t *testing.T) {
	tier.Slow(t)
	dir, _ := history(t, false)
	g := newGate()
	s := open(t, dir, withFaults(g))
	closeStore(t, s)
	older := copyOf(t, filepath.Join(dir, "badger"))
	s = open(t, dir, withFaults(g))
	release := g.block(persistence.OpWitness) // it hears nothing more
	submit(t, s, appendOf(openLog(t, s, "a", persistence.LogOptions{}), 1, small, 1))
	crashed := copyOf(t, dir)
	release()
	closeStore(t, s)
	if err := os.RemoveAll(filepath.Join(crashed, "badger")); err != nil {
		t.Fatal(err)
	}
	copyTree(t, older, filepath.Join(crashed, "badger"))
	var d *persistence.ErrDamaged
	if _, err := tryOpen(t, crashed); !errors.As(err, &d) || !strings.Contains(err.Error(), "are lost") {
		t.Errorf("opened with %v, want a refusal that names what is lost", err)
	}
}

// What Badger loses on its way is missed at the next start, though the stop
// before was clean.
func TestAnEndThatBadgerHasLostIsDamageAlsoAfterACleanStop(t *testing.T) {
	tier.Medium(t)
	dir := t.TempDir()
	s := open(t, dir)
	l := openLog(t, s, "a", persistence.LogOptions{})
	for n := range 5 {
		submit(t, s, appendOf(l, n, small, 10))
	}
	if err := s.DropLastEntryForTest(l); err != nil {
		t.Fatal(err)
	}
	closeStore(t, s)
	const lost = "log a, offsets 40 to 49: present at the last clean shutdown, but missing from Badger"
	refused := func(what string, err error) {
		t.Helper()
		var d *persistence.ErrDamaged
		if !errors.As(err, &d) || !strings.Contains(err.Error(), lost) {
			t.Fatalf("%s: %v, want a refusal with %q", what, err, lost)
		}
	}
	for _, start := range []string{"first start", "second start", "third start"} {
		_, err := tryOpen(t, dir)
		refused(start, err)
	}
	_, err := persistence.Repair(dir, false, persistence.Options{Keys: suiteKeys, Log: quiet})
	refused("repair without accepting the loss", err)
	if _, err := persistence.Repair(dir, true, persistence.Options{Keys: suiteKeys, Log: quiet, MinFree: 1 << 20}); err != nil {
		t.Fatalf("repair: %v", err)
	}
	s = open(t, dir)
	defer closeStore(t, s)
	if next := openLog(t, s, "a", persistence.LogOptions{}).Next(); next < 50 {
		t.Errorf("after the repair the log goes on at %d, want an offset behind 49", next)
	}
}

// A stop does not declare whole what was damaged while the store was open.
func TestATableThatIsDamagedInUseIsRefusedAtTheNextStart(t *testing.T) {
	tier.Slow(t)
	dir, acks := history(t, true)
	tables := filesOf(t, dir)[".sst"]
	if len(tables) == 0 {
		t.Fatal("there is no table")
	}
	s := open(t, dir)
	f, err := os.OpenFile(tables[0], os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, 100); err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{b[0] ^ 1}, 100); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); !errors.As(err, new(*persistence.ErrDamaged)) {
		t.Errorf("the stop returns %v, want the damage", err)
	}
	var d *persistence.ErrDamaged
	if _, err := tryOpen(t, dir); !errors.As(err, &d) {
		t.Fatalf("opened with %v, want a refusal", err)
	}
	r, err := persistence.Repair(dir, true, persistence.Options{Keys: suiteKeys, Log: quiet, MinFree: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	s = open(t, dir)
	defer closeStore(t, s)
	at, _ := present(t, s)
	if lost := unnamed(at, acks, r.Doubts); len(lost) > 0 {
		t.Errorf("%d batches are gone and not named, first %v; named: %v", len(lost), lost[0], r.Doubts)
	}
}

// A start that was killed leaves a whole copy of Badger aside. When the Badger
// in use is replaced by an older one then, check says what open says, and a
// repair loses nothing.
func TestARepairPutsAWholeBadgerBackThatWasSetAside(t *testing.T) {
	tier.Slow(t)
	dir, acks := history(t, false)
	older := t.TempDir()
	s := open(t, dir)
	copyTree(t, filepath.Join(dir, "badger"), older)
	a := openLog(t, s, "a", persistence.LogOptions{})
	w := appendOf(a, 1000, sizeOf(1000), 1)
	submit(t, s, w)
	closeStore(t, s)
	s = open(t, dir) // a process that is killed when the next one has begun
	crashed := copyOf(t, dir)
	closeStore(t, s)
	copyTree(t, filepath.Join(crashed, "badger"), filepath.Join(crashed, "aside"))
	if err := os.RemoveAll(filepath.Join(crashed, "badger")); err != nil {
		t.Fatal(err)
	}
	copyTree(t, older, filepath.Join(crashed, "badger"))
	var d *persistence.ErrDamaged
	if _, err := tryOpen(t, crashed); !errors.As(err, &d) {
		t.Fatalf("opened with %v, want a refusal", err)
	}
	if r, err := persistence.Check(crashed, persistence.Options{Keys: suiteKeys, Log: quiet}); err != nil || len(r.Doubts) == 0 {
		t.Errorf("check: %v, %v; want what open has said", r.Doubts, err)
	}
	if r, err := persistence.Repair(crashed, true, persistence.Options{Keys: suiteKeys, Log: quiet, MinFree: 1 << 20}); err != nil || r.Kept == "" {
		t.Fatalf("repair: %+v, %v", r, err)
	}
	s = open(t, crashed)
	defer closeStore(t, s)
	at, doubts := present(t, s)
	acks = append(acks, ack{"a", 1000, int64(w.Appends[0].Base)})
	if lost := unnamed(at, acks, doubts); len(lost) > 0 || len(doubts) > 0 {
		t.Errorf("%d batches are gone, in doubt: %v", len(lost), doubts)
	}
}

// Rule 2: a transaction says up to where the frames of its logs are accounted
// for, so that no start takes them, or the state in them, a second time.
func TestWhatATransactionHoldsIsNotTakenAgain(t *testing.T) {
	tier.Medium(t)
	for name, policy := range policies {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := open(t, dir)
			l := openLog(t, s, "a", persistence.LogOptions{Flush: policy, State: [][]byte{{0x30, 'a'}}})
			for n := range 3 {
				submit(t, s, appendOf(l, n, large, 1))
				submit(t, s, &persistence.Write{Sets: []persistence.KV{{Key: []byte{0x30, 'a'}, Value: []byte{byte(n)}}}})
			}
			if _, _, err := s.Get([]byte{0}); err != nil { // brings everything into Badger
				t.Fatal(err)
			}
			crashed := copyOf(t, dir)
			closeStore(t, s)
			s = open(t, crashed)
			defer closeStore(t, s)
			expect(t, openLog(t, s, "a", persistence.LogOptions{}), seeds(3), mixedLarge)
			ids, err := segment.List(segment.Dir(filepath.Join(crashed, "segments"), 1))
			if err != nil || len(ids) != 1 {
				t.Errorf("segments %v, %v; want no copy of frames that Badger knows", ids, err)
			}
		})
	}
}

// Rules 2 and 9: frames behind the position are taken once, up to the first
// that is damaged, and what comes behind that never comes back.
func TestFramesBehindADamagedOneNeverComeBack(t *testing.T) {
	tier.Medium(t)
	dir := t.TempDir()
	s := open(t, dir)
	l := openLog(t, s, "a", persistence.LogOptions{Flush: persistence.Interval(time.Hour)})
	for n := range 10 {
		submit(t, s, appendOf(l, n, small, 1))
	}
	crashed := copyOf(t, dir)
	closeStore(t, s)
	seg := segment.Path(segment.Dir(filepath.Join(crashed, "segments"), 1), 1)
	if err := rewrite(seg, func(b []byte) []byte { b[len(b)-5*small] ^= 1; return b }); err != nil {
		t.Fatal(err)
	}
	var kept []int
	for round := range 3 {
		s = open(t, crashed)
		l = openLog(t, s, "a", persistence.LogOptions{})
		if round == 0 {
			kept = seeds(int(l.Next()))
			if len(kept) < 4 || len(kept) > 6 {
				t.Fatalf("%d frames survive, want those before the damage", len(kept))
			}
		}
		expect(t, l, kept, func(int) int { return small })
		submit(t, s, appendOf(l, 100+round, small, 1))
		kept = append(kept, 100+round)
		again := copyOf(t, crashed)
		closeStore(t, s)
		crashed = again
	}
}

// Rule 16.
func TestWithoutBadgerTheSegmentsTellMost(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	l := openLog(t, s, "orders", persistence.LogOptions{State: [][]byte{persistence.ChannelKey("agent", "c", "")}})
	submit(t, s, &persistence.Write{Sets: []persistence.KV{{Key: persistence.ChannelKey("agent", "c", "cursor"), Value: []byte{1}}}})
	for n := range 9 {
		w := appendOf(l, n, mixed(n), 10)
		w.Sets = []persistence.KV{{Key: checkpoint("orders", 1), Value: []byte{byte(n)}}}
		submit(t, s, w)
	}
	closeStore(t, s)
	if err := os.RemoveAll(filepath.Join(dir, "badger")); err != nil {
		t.Fatal(err)
	}
	_, err := tryOpen(t, dir)
	var d *persistence.ErrDamaged
	if !errors.As(err, &d) {
		t.Fatalf("open without Badger: %v", err)
	}
	for _, want := range []string{"orders, offsets 0 to 19", "orders, offsets 30 to 49", "orders, offsets 60 to 79"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not name %s", err, want)
		}
	}
	if _, err := persistence.Repair(dir, true, persistence.Options{Keys: suiteKeys, Log: quiet, MinFree: 1 << 20}); err != nil {
		t.Fatalf("repair: %v", err)
	}
	s = open(t, dir)
	defer closeStore(t, s)
	l = openLog(t, s, "orders", persistence.LogOptions{})
	expect(t, l, []int{2, 5, 8}, mixed)
	if v, ok, err := s.Get(checkpoint("orders", 1)); err != nil || !ok || v[0] != 8 {
		t.Errorf("checkpoint %v %v %v, want that of the last frame", v, ok, err)
	}
	w := appendOf(l, 100, small, 1)
	submit(t, s, w)
	if w.Appends[0].Base < 90 {
		t.Errorf("the next offset is %d, below what was handed out", w.Appends[0].Base)
	}
}

// No entry points into a segment that was just begun; without it the next
// append would end the node.
func TestAMissingNewestSegmentIsDamageAlsoWhenItHeldNoBatch(t *testing.T) {
	tier.Medium(t)
	dir := t.TempDir()
	s := open(t, dir)
	openLog(t, s, "a", persistence.LogOptions{})
	crashed := copyOf(t, dir)
	closeStore(t, s)
	path := segment.Path(segment.Dir(filepath.Join(crashed, "segments"), 1), 1)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	_, err := tryOpen(t, crashed)
	var d *persistence.ErrDamaged
	if !errors.As(err, &d) || !strings.Contains(err.Error(), path+" is missing") {
		t.Fatalf("open: %v", err)
	}
	if _, err := persistence.Repair(crashed, true, persistence.Options{Keys: suiteKeys, Log: quiet, MinFree: 1 << 20}); err != nil {
		t.Fatalf("repair: %v", err)
	}
	s = open(t, crashed)
	defer closeStore(t, s)
	submit(t, s, appendOf(openLog(t, s, "a", persistence.LogOptions{}), 0, large, 1))
}

// A lost middle can hide behind a newest end: Badger cuts each memtable's log
// by itself. Rule 10: the numbers of the transactions show it.
func TestAGapInTheTransactionsIsDamage(t *testing.T) {
	tier.Slow(t)
	dir, _ := history(t, false)
	s, err := tryOpen(t, dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.DropSequenceForTest(2); err != nil {
		t.Fatal(err)
	}
	crashed := copyOf(t, dir)
	closeStore(t, s)
	_, err = tryOpen(t, crashed)
	var d *persistence.ErrDamaged
	if !errors.As(err, &d) || !strings.Contains(err.Error(), "transactions") {
		t.Fatalf("open: %v", err)
	}
}

// What a lazy log has given back may be told to nobody yet when the process is killed.
func TestALazyLogThatWasTrimmedAndKilledKeepsWhatIsBehind(t *testing.T) {
	tier.Medium(t)
	for _, to := range []record.Offset{5, 12} {
		dir := t.TempDir()
		s := open(t, dir)
		lazy := persistence.LogOptions{Flush: persistence.Interval(time.Hour)}
		l := openLog(t, s, "a", lazy)
		for n := range 10 {
			submit(t, s, appendOf(l, n, small, 1))
		}
		if _, _, err := s.Get([]byte{0x30}); err != nil { // asks for everything to be in Badger
			t.Fatal(err)
		}
		for n := 10; n < 15; n++ {
			submit(t, s, appendOf(l, n, small, 1))
		}
		submit(t, s, &persistence.Write{Trims: []persistence.Trim{{Log: l, To: to}}})
		if err := s.TendForTest(); err != nil {
			t.Fatal(err)
		}
		crashed := copyOf(t, dir)
		closeStore(t, s)
		s = open(t, crashed)
		l = openLog(t, s, "a", lazy)
		if l.Start() != to || l.Next() != 15 {
			t.Errorf("trimmed to %d: it reaches from %d to %d, want to 15", to, l.Start(), l.Next())
		}
		expect(t, l, seeds(15)[to:], func(int) int { return small })
		closeStore(t, s)
	}
}

// A segment without batches that are kept is needed as long as a replay begins in it.
func TestATrimmedSegmentStaysWhileAReplayBeginsInIt(t *testing.T) {
	g := newGate()
	dir := t.TempDir()
	s := open(t, dir, withFaults(g), func(o *persistence.Options) { o.SegmentBytes = 10_000 })
	lazy := persistence.LogOptions{Flush: persistence.Interval(time.Hour)}
	l := openLog(t, s, "a", lazy)
	submit(t, s, appendOf(l, 0, 6000, 1))
	submit(t, s, appendOf(l, 1, 6000, 1)) // into the next segment
	submit(t, s, &persistence.Write{Trims: []persistence.Trim{{Log: l, To: 2}}})
	release := g.block(segment.OpSync)
	asked := make(chan error, 1)
	go func() {
		_, _, err := s.Get([]byte{0x30})
		asked <- err
	}()
	<-g.held
	submit(t, s, appendOf(l, 2, 6000, 1)) // and the next
	release()
	if err := errors.Join(<-asked, s.TendForTest()); err != nil {
		t.Fatal(err)
	}
	killed := copyOf(t, dir)
	closeStore(t, s)
	s = open(t, killed)
	defer closeStore(t, s)
	expect(t, openLog(t, s, "a", lazy), []int{2}, func(int) int { return 6000 })
}

func TestAStoreWhoseWitnessCannotBeWrittenIsRefused(t *testing.T) {
	dir := t.TempDir()
	closeStore(t, open(t, dir))
	boom, g := errors.New("boom"), newGate()
	g.fail[persistence.OpWitness] = boom
	if _, err := tryOpen(t, dir, withFaults(g)); !errors.Is(err, boom) {
		t.Errorf("open: %v, want %v", err, boom)
	}
	closeStore(t, open(t, dir))
}
