package persistence_test

import (
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/segment"
)

// oldNumber is what earlier releases wrote for the plain format in a store of this suite.
func oldNumber(plain int) int { return plain + btoi(suiteKeys != nil) }

// oldStore returns a stopped store of an earlier format. Its log "a" has one batch, and then a gap as
// a repair by the first release left it.
func oldStore(t *testing.T, plain int) string {
	t.Helper()
	dir := t.TempDir()
	s := open(t, dir)
	l := openLog(t, s, "a", persistence.LogOptions{})
	submit(t, s, appendOf(l, 0, small, 1))
	must(t, s.AddGapForTest(l, 1, 5, "given up in a repair"))
	closeStore(t, s)
	giveOldFormat(t, dir, plain)
	return dir
}

func giveOldFormat(t *testing.T, dir string, plain int) {
	t.Helper()
	must(t, os.Remove(filepath.Join(dir, datadir.FormatStateFile)))
	must(t, os.WriteFile(filepath.Join(dir, "format"), []byte(checksum.Line(fmt.Sprint("sluice store ", oldNumber(plain)))), 0o600))
}

// wantFormat compares the whole line: earlier releases take any other shape for damage.
func wantFormat(t *testing.T, dir string, number int) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "format"))
	if want := checksum.Line(fmt.Sprint("sluice store ", number)); err != nil || string(text) != want {
		t.Fatalf("the format is %q, %v; want %q", text, err, want)
	}
}

func wantMigrated(t *testing.T, s *persistence.Store) {
	t.Helper()
	l := s.FindLog("a")
	if next, err := l.LostBelow(math.MaxInt64); next != 5 || err != nil {
		t.Errorf("records are lost below %d, %v; want 5", next, err)
	}
	expect(t, l, []int{0}, func(int) int { return small })
}

// noting adds steps that append their names to ran. The one called failing fails.
func noting(ran *[]string, failing string) func(*persistence.Options) {
	return func(o *persistence.Options) {
		for _, name := range []string{"x", "y", "z"} {
			o.Migrations = append(o.Migrations, persistence.Migration{Name: name, Run: func(*persistence.Store, persistence.MigrationProgress) error {
				if *ran = append(*ran, name); name == failing {
					return errors.New("interrupted")
				}
				return nil
			}})
		}
	}
}

func wantRan(t *testing.T, ran []string, want ...string) {
	t.Helper()
	if !slices.Equal(ran, want) {
		t.Errorf("the steps %v ran, want %v", ran, want)
	}
}

func TestANewStoreHasTheCurrentFormatAndNeedsNoStep(t *testing.T) {
	dir := t.TempDir()
	var ran []string
	for range 2 {
		closeStore(t, open(t, dir, noting(&ran, "")))
	}
	wantFormat(t, dir, 9)
	wantRan(t, ran)
}

func TestEveryEarlierFormatIsMigratedOnce(t *testing.T) {
	for _, plain := range []int{1, 3, 5, 7} {
		dir := oldStore(t, plain)
		var ran []string
		for range 2 {
			s := open(t, dir, noting(&ran, ""))
			wantMigrated(t, s)
			closeStore(t, s)
		}
		wantFormat(t, dir, 9)
		wantRan(t, ran, "x", "y", "z")
	}
}

func TestAnInterruptedMigrationGoesOnWithTheStepThatFailed(t *testing.T) {
	dir := oldStore(t, 1)
	var ran []string
	if _, err := tryOpen(t, dir, noting(&ran, "y")); err == nil || !strings.Contains(err.Error(), "y: interrupted") {
		t.Fatalf("open with a failing step: %v", err)
	}
	wantFormat(t, dir, 9)
	closeStore(t, open(t, dir, skipChild)) // a tool, which lacks these steps
	closeStore(t, open(t, dir, noting(&ran, "")))
	wantRan(t, ran, "x", "y", "y", "z")
}

// killedCopies keeps what a kill would leave before each commit, and after each replacement of a file.
type killedCopies struct {
	t      *testing.T
	dir    string
	copies []string
}

func (k *killedCopies) Before(op, _ string) error {
	if k.dir != "" && (op == persistence.OpCommit || op == segment.OpDir) {
		k.copies = append(k.copies, copyOf(k.t, k.dir))
	}
	return nil
}

func TestAKillAnywhereInAMigrationIsMadeUpFor(t *testing.T) {
	k := &killedCopies{t: t, dir: oldStore(t, 1)}
	s := open(t, k.dir, withFaults(k))
	k.dir = ""
	closeStore(t, s)
	if len(k.copies) < 4 { // the state, the number, the step's commit and its count
		t.Fatalf("only %d moments were tried", len(k.copies))
	}
	for _, dir := range k.copies {
		s := open(t, dir, skipChild)
		wantMigrated(t, s)
		closeStore(t, s)
		wantFormat(t, dir, 9)
	}
}

func TestALostFormatStateOnlyRepeatsTheSteps(t *testing.T) {
	dir := oldStore(t, 1)
	closeStore(t, open(t, dir))
	must(t, os.WriteFile(filepath.Join(dir, datadir.FormatStateFile), []byte("scribble"), 0o600))
	var ran []string
	for range 2 {
		s := open(t, dir, noting(&ran, ""))
		wantMigrated(t, s)
		closeStore(t, s)
	}
	wantRan(t, ran, "x", "y", "z")
}

func TestAnEncryptedStoreOfAnEarlierFormatStillNeedsItsKeys(t *testing.T) {
	dir, keyed := t.TempDir(), func(o *persistence.Options) { o.Keys = keyring("k") }
	closeStore(t, open(t, dir, keyed))
	must(t, os.WriteFile(filepath.Join(dir, "format"), []byte(checksum.Line("sluice store 6")), 0o600))
	for range 2 { // before and after the migration
		if _, err := tryOpen(t, dir, func(o *persistence.Options) { o.Keys = nil }); !errors.Is(err, encryption.ErrKey) {
			t.Fatalf("open without a key: %v", err)
		}
		closeStore(t, open(t, dir, keyed))
	}
	if text, _ := os.ReadFile(filepath.Join(dir, datadir.FormatStateFile)); !strings.HasPrefix(string(text), "sluice store encrypted ") {
		t.Errorf("the state is %q", text)
	}
}

func reading(o *persistence.Options) { o.Offline, o.KeepFormat, o.SkipChild = true, true, true }

func TestReadersLeaveAnEarlierFormatAndARestoreMigratesIt(t *testing.T) {
	dir := oldStore(t, 1)
	if r, err := persistence.Check(dir, persistence.Options{Keys: suiteKeys, Log: quiet}); err != nil || len(r.Doubts) > 0 {
		t.Fatalf("check: %v, %v", r.Doubts, err)
	}
	s := open(t, dir, reading)
	defer closeStore(t, s)
	p := snapshotOf(t, s)
	if p.Info.Format != oldNumber(1) {
		t.Errorf("the snapshot has format %d, want %d", p.Info.Format, oldNumber(1))
	}
	restored := restoreFrom(t, s.Cipher(), p, true)
	wantMigrated(t, restored)
	if got := snapshotOf(t, restored).Info.Format; got != 9 {
		t.Errorf("the restored store has format %d, want 9", got)
	}
	wantFormat(t, dir, oldNumber(1))
}

// Crash recovery writes runs, which a release that knows no format 5 would misread.
func TestAReaderMigratesAKilledStoreOnlyIfItsFormatLacksRuns(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	defer closeStore(t, s)
	for plain, want := range map[int]int{3: 9, 5: oldNumber(5)} {
		killed := copyOf(t, dir)
		giveOldFormat(t, killed, plain)
		closeStore(t, open(t, killed, reading))
		wantFormat(t, killed, want)
	}
}

func TestADamagedStoreKeepsItsFormatUntilARepair(t *testing.T) {
	dir := oldStore(t, 1)
	must(t, os.Remove(filepath.Join(dir, "witness")))
	if _, err := tryOpen(t, dir); err == nil {
		t.Fatal("the damaged store opens")
	}
	wantFormat(t, dir, oldNumber(1))
	_, err := persistence.Repair(dir, true, persistence.Options{Keys: suiteKeys, Log: quiet, MinFree: 1 << 20, SkipChild: true})
	must(t, err)
	wantFormat(t, dir, 9)
	var ran []string
	closeStore(t, open(t, dir, noting(&ran, "")))
	wantRan(t, ran, "x", "y", "z")
}
