//go:build long

package agentstore_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/agentstore"
)

// onWrite is called for each line of a log.
type onWrite func()

func (f onWrite) Write(line []byte) (int, error) {
	f()
	return len(line), nil
}

func TestOnlyOtherAgentsStartWhileAStoreMoves(t *testing.T) {
	home := enterHome(t)
	run(t, flows(t, home, "f", []string{"a:ck:data"}))
	must(t, os.Mkdir("data/sluice-a1.moved", 0o700)) // its warning comes when the move begins
	twin := flows(t, home, "f", []string{"a:ck:big"})
	mover, twinErr, other := twin, error(nil), ""
	mover.Log = slog.New(slog.NewTextHandler(onWrite(sync.OnceFunc(func() {
		_, twinErr = agentstore.Find(t.Context(), twin)
		other = run(t, flows(t, home, "g", []string{"b:ck2:data2"}))
	})), nil))
	if got, want := run(t, mover), filepath.Join(home, "big/sluice-a1"); got != want {
		t.Errorf("the store is %s, want %s", got, want)
	}
	if !errors.Is(twinErr, persistence.ErrInUse) {
		t.Errorf("a second start of the agent got %v, want that the store is in use", twinErr)
	}
	if want := filepath.Join(home, "data2/sluice-a1"); other != want {
		t.Errorf("another agent got %q, want %s", other, want)
	}
}
