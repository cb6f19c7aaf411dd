package raftstate_test

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/raftstate"
	"github.com/sluicehq/sluice/persistence/segment"
)

// racer has a node die between a segment's write and the next transaction, which
// waits for that write.
type racer struct {
	on      bool
	written chan struct{}
}

func (r *racer) Before(op, _ string) error {
	switch {
	case !r.on:
		return nil
	case op == segment.OpSync: // what is written, a killed process leaves
		close(r.written)
	case op == persistence.OpCommit:
		<-r.written
	default:
		return nil
	}
	return errors.New("killed")
}

// Two leaders cut a log, one after the other. What the second brings is larger and
// may reach the disk first; but it goes on from what the first has brought, and not
// from what that took away.
func TestWhatComesBehindACutIsNotThereWithoutIt(t *testing.T) {
	faults := &racer{written: make(chan struct{})}
	dir := t.TempDir()
	open := func() (*persistence.Store, *raftstate.State) {
		s, err := persistence.Open(dir, persistence.Options{Log: slog.New(slog.DiscardHandler), MinFree: 1 << 20, SkipChild: true, Faults: faults, Fatal: func(error) {}})
		if err != nil {
			t.Fatal(err)
		}
		l := mustOpenLog(t, s, "r", persistence.LogOptions{Raft: true, Flush: persistence.Always})
		state := openState(t, l, 1, 2, 3)
		return s, state
	}
	store, state := open()
	g := &group{t: t, store: store, state: state}
	g.submit(makeEntry(1, 1, 0, 0, 0), makeEntry(2, 1, 0, 2, 5), makeEntry(3, 1, 2, 0, 0))
	g.land(1)
	faults.on = true
	g.submit(makeEntry(3, 2, 2, 0, 0), makeEntry(4, 2, 2, 0, 0))
	g.submit(makeEntry(4, 3, 2, 0, 0), makeEntry(5, 3, 2, 3, 20_000))
	g.land(2)
	store.Close()

	faults.on = false
	store, state = open()
	defer store.Close()
	last, _ := state.LastIndex()
	third, err := state.Term(3)
	if err != nil {
		t.Fatal(err)
	}
	if last > 3 && third != 2 {
		t.Errorf("the log ends with entry %d and has entry 3 of term %d, which has lost", last, third)
	}
}
