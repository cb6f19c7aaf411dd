package journald

import (
	"testing"
	"time"
)

func TestNothingIsUnreadOnlyOnceTheSourceHasCaughtUp(t *testing.T) {
	now := time.Unix(10000, 0)
	var b backlog
	expect := func(what string, want int64) {
		t.Helper()
		if got := b.unreadBytes(); got != want {
			t.Errorf("%s: %d bytes are unread, want %d", what, got, want)
		}
	}
	read := func(seqnum uint64, age time.Duration, waitingBytes int) {
		c := cursor{seqnum: seqnum, realtime: uint64(now.Add(-age).UnixMicro())}
		b.read(&entry{cursor: c, data: make([]byte, 7)}, now, waitingBytes)
	}
	probe := func(after time.Duration, newest uint64, wantDue bool) {
		t.Helper()
		now = now.Add(after)
		if due := b.beginProbe(now); due != wantDue {
			t.Fatalf("a probe is due: %t, want %t", due, wantDue)
		}
		if wantDue {
			b.endProbe(cursor{seqnum: newest})
		}
	}
	expect("before the start", 1)
	b.start(cursor{})
	probe(0, 0, true)
	expect("in an empty journal", 0)

	read(1, time.Hour, 0)
	expect("after a stale entry", 1)
	probe(probeIntervalMin, 11, true)
	probe(probeIntervalMin, 11, false)
	probe(time.Hour, 11, true)
	expect("however long journalctl is silent", 70)
	read(11, time.Hour, 0)
	probe(probeIntervalMin, 11, true)
	expect("at the newest entry", 0)

	read(12, 0, 30)
	probe(time.Hour, 12, false)
	expect("with a new entry in the batch", 30)
	b.emitted(b.stop())
	expect("once that is emitted", 0)

	read(13, 0, 0)
	b.stop()
	expect("paused after an entry that was filtered out", 1)
	probe(probeIntervalMin, 1013, true)
	b.emitted(true)
	expect("just resumed", 7000)
}
