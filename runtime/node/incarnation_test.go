package node

import (
	"encoding/binary"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence"
)

func TestEarlierRunsBeginAfterARestore(t *testing.T) {
	var listed []byte
	for _, run := range []uint64{10, 20, 30} {
		listed = binary.BigEndian.AppendUint64(listed, run)
	}
	for name, c := range map[string]struct {
		listed     []byte
		restoredAt uint64
		want       []uint64
	}{
		"three starts":              {listed, 0, []uint64{10, 20, 30}},
		"a restore":                 {listed, 35, []uint64{35}},
		"a start since the restore": {listed, 25, []uint64{25, 30}},
	} {
		if got := earlierRuns(c.listed, c.restoredAt); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestAStoreListsEveryStart(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	store, err := persistence.Open(t.TempDir(), persistence.Options{Log: log, MinFree: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = store.Close() }()
	var last incarnations
	for _, nanos := range []int64{10, 20, 5, 30} { // the clock is set back once
		last = nextIncarnation(store, time.Unix(0, nanos), log)
	}
	if want := []uint64{10, 20, 21}; !slices.Equal(last.earlierRuns, want) {
		t.Errorf("the fourth start knows of %v, want %v", last.earlierRuns, want)
	}
}
