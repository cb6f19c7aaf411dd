package taildir

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
)

func TestTheBacklogListsAStreamUntilAllThatWasSentIsSettled(t *testing.T) {
	at := func(pos uint64) api.Checkpoint { return api.Checkpoint{Stream: "s", Pos: pos, Data: []byte("{}")} }
	b := backlog{streams: map[string]*extent{}}
	b.add(at(0), fingerprint{}, time.Time{})
	b.grew("s", 101, fingerprint{})
	b.sending(at(30), 3)
	if got := b.get("s").linesAfter(30); got != 8 {
		t.Errorf("71 bytes of 10-byte lines: got %d lines, want 8", got)
	}
	b.end("s")
	if got := b.unacked(); len(got) != 1 || got[0].Size != 30 {
		t.Errorf("after its end: got %+v, want the 30 bytes that were sent", got)
	}
	b.ack(at(30))
	if got := b.unacked(); got != nil {
		t.Errorf("once settled: got %+v, want nothing", got)
	}
}

func TestRotatedNamesAreToldFromThoseOfOtherLogs(t *testing.T) {
	for name, want := range map[string]bool{
		"app.log.1": true, "app.log.12.gz": true, "app.log-20260101.zst": true, "app.log.2026-01-01-13": true,
		"app.log.gz": true, "app.1.log": true, "app-2026-01-01.0.log.gz": true,
		"app-01-31-2026-1.log.gz": true, "app_2026_01_31.log": true, "app-2.log.gz": true, "app.log.20260101.bak": true,
		"app-2.log": false, "app-2.log.1.gz": false, "app-debug.log.1": false, "app.err": false, "app.log.lock": false, "app.log2": false,
	} {
		if got := related(name, "app.log"); got != want {
			t.Errorf("%s is a rotated app.log: got %v, want %v", name, got, want)
		}
	}
}

// The position file gets that position, and counts after a crash that leaves no checkpoint.
func TestANewLogIsNotExpectedAtThePositionOfItsInodesLastFile(t *testing.T) {
	source := &positions{backlog: new(backlog), stored: newStoredIndex()}
	source.stored.add(&storedStream{path: "app.log", born: 1, at: []api.Checkpoint{{Pos: 336}}})
	for born, want := range map[int64]int64{1: 336, 2: 0} {
		if got := source.expectedPos(&tailFile{path: "app.log", born: born}); got != want {
			t.Errorf("a file born at %d is expected at %d, want %d", born, got, want)
		}
	}
}

func TestAFileThatReturnsIsNotListedAtAnUnsettledPosition(t *testing.T) {
	source := &positions{backlog: &backlog{streams: map[string]*extent{"s": {sent: 30}}}}
	s := &storedStream{name: "s", at: []api.Checkpoint{{Stream: "s", Pos: 30}}}
	for _, want := range []int64{0, 30} {
		if got := source.safePos(s); got != want {
			t.Errorf("with %d bytes settled the position is %d", want, got)
		}
		source.backlog.ack(s.at[0])
	}
}
