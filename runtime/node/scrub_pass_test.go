package node_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/internal/scrub"
	"github.com/sluicehq/sluice/runtime/internal/servicetest"
)

const (
	batchBytes = 64 << 10
	interval   = 20 * time.Second
)

var quiet = slog.New(slog.DiscardHandler)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// filled returns a store whose logs have eight batches each in a segment, and one in Badger.
func filled(t *testing.T, dir string, keys *encryption.Keyring, logs ...string) *persistence.Store {
	s, err := persistence.Open(dir, persistence.Options{Log: quiet, MinFree: 1 << 20, Keys: keys})
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	for _, name := range logs {
		l, err := s.OpenLog(name, persistence.LogOptions{})
		must(t, err)
		for _, size := range append(slices.Repeat([]int{batchBytes}, 8), 100) {
			must(t, s.Do(&persistence.Write{Appends: []persistence.Append{{Log: l, Count: 10, Payload: bytes.Repeat([]byte{1}, size)}}}))
		}
	}
	return s
}

// options read one batch a second.
func options(s *persistence.Store) scrub.Options {
	return scrub.Options{Store: s, Log: quiet, Tree: servicetest.Tree(), Interval: interval, Rate: batchBytes}
}

func TestScrubKeepsItsRateAndResumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := options(filled(t, t.TempDir(), nil, "a", "b"))
		o.Interval = 2 * interval
		s := scrub.Start(o)
		time.Sleep(o.Interval + 10700*time.Millisecond)
		s.Stop()
		before := s.Stats()
		if before.Bytes != 11*batchBytes+100 || !before.Running {
			t.Fatalf("after 10.7 s: %+v", before)
		}
		s = scrub.Start(o)
		defer s.Stop()
		time.Sleep(interval)
		if after := s.Stats(); before.Bytes+after.Bytes != 2*(8*batchBytes+100) || before.Found+after.Found > 0 || after.Passes != 1 || after.Running || after.Completed.IsZero() {
			t.Errorf("before the restart %+v, after it %+v", before, after)
		}
	})
}

func TestScrubNamesDamageUntilItIsGone(t *testing.T) {
	tier.Long(t)
	keys := encryption.NewKeyring("test")
	must(t, keys.Add("k", make([]byte, 32)))
	for name, keys := range map[string]*encryption.Keyring{"plain": nil, "encrypted": keys} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { scrubDamage(t, keys) })
		})
	}
}

func scrubDamage(t *testing.T, keys *encryption.Keyring) {
	dir := t.TempDir()
	store := filled(t, dir, keys, "channel/a1/c1")
	path := filepath.Join(dir, "segments", "00000001", "00000001.seg")
	raw, err := os.ReadFile(path)
	must(t, err)
	raw[2*batchBytes+batchBytes/2] ^= 4
	must(t, os.WriteFile(path, raw[:len(raw)-1], 0o600))

	var mu sync.Mutex
	var found [][2]int
	o := options(store)
	store.FindLog("channel/a1/c1").OnDamage(func(d *persistence.ErrDamaged) {
		mu.Lock()
		defer mu.Unlock()
		if r := [2]int{int(d.Doubts[0].First), int(d.Doubts[0].Next)}; !slices.Contains(found, r) {
			found = append(found, r)
		}
	})
	s := scrub.Start(o)
	time.Sleep(interval + 15*time.Second)
	s.Stop()
	if st := s.Stats(); !slices.Equal(found, [][2]int{{20, 30}, {70, 80}}) || st.Bytes != 6*batchBytes+100 || st.Damaged != 2 {
		t.Fatalf("found %v: %+v", found, st)
	}
	s = scrub.Start(o)
	defer s.Stop()
	if st := s.Stats(); st.Damaged != 2 {
		t.Errorf("after a restart: %+v", st)
	}
	must(t, store.Do(&persistence.Write{Trims: []persistence.Trim{{Log: store.FindLog("channel/a1/c1"), To: 30}}}))
	if time.Sleep(interval + time.Second); s.Stats().Damaged != 1 {
		t.Errorf("after a trim: %+v", s.Stats())
	}
}

func TestScrubLeavesAnEmptyStoreAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := filled(t, t.TempDir(), nil)
		before, s := store.Sequence(), scrub.Start(options(store))
		time.Sleep(2*interval + time.Second)
		if s.Stop(); s.Stats().Passes != 2 || store.Sequence() != before {
			t.Errorf("%d transactions: %+v", store.Sequence()-before, s.Stats())
		}
	})
}

func TestAKilledScrubIsRestartedAndCompletesItsPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := options(filled(t, t.TempDir(), nil, "a"))
		s := scrub.Start(o)
		defer s.Stop()
		time.Sleep(interval + 2500*time.Millisecond)
		must(t, o.Tree.Kill("scrub", "on purpose"))
		time.Sleep(interval - 3*time.Second)
		actor, err := o.Tree.Get("scrub")
		if st := s.Stats(); err != nil || actor.Restarts != 1 || st.Passes != 1 || st.Bytes != 8*batchBytes+100 {
			t.Errorf("got %+v and %+v, %v; want one restart, and each byte read once", st, actor, err)
		}
	})
}
