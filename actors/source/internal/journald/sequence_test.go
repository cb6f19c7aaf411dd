package journald

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestJournalctlIsRestartedWhileThatRepairsItsSequence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s sequence
		nth := func(n uint64) cursor { return cursor{seqnum: n, monotonic: n} }
		for _, c := range []struct {
			what       string
			after      time.Duration
			last, next cursor
			want       step
		}{
			{"the first entry", 0, cursor{}, nth(5), stepNext},
			{"a missed entry", 0, nth(5), nth(7), stepJump},
			{"found after the restart", 0, nth(5), nth(6), stepNext},
			{"another one at once", 0, nth(7), nth(9), stepJump},
			{"not found", 0, nth(7), nth(9), stepGap},
			{"a journal with many gaps", jumpInterval / 2, nth(9), nth(11), stepGap},
			{"an entry written since the restart", 0, nth(10), cursor{seqnum: 12, realtime: uint64(time.Now().UnixMicro()) + 1}, stepJump},
			{"later", jumpInterval / 2, nth(11), nth(13), stepJump},
			{"in a user's file", 0, nth(13), cursor{seqnumID: id{1}, seqnum: 14, monotonic: 14}, stepNext},
			{"a copy in /var", 0, nth(20), cursor{seqnumID: id{1}, seqnum: 18, monotonic: 20}, stepMoved},
		} {
			time.Sleep(c.after)
			if got := s.classify(c.last, c.next); got != c.want {
				t.Errorf("%s: step %d, want %d", c.what, got, c.want)
			}
		}
	})
}
