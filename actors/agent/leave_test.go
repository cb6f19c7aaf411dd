package agent

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
)

func TestALeavingAgentReadsUntilItHasCaughtUp(t *testing.T) {
	const never = time.Minute
	for name, c := range map[string]struct {
		source func(s *SourceStatus, at time.Duration)
		want   time.Duration
	}{
		"idle":          {func(*SourceStatus, time.Duration) {}, noticeTime},
		"failing":       {func(s *SourceStatus, _ time.Duration) { s.State, s.Files = Backoff, nil }, 0},
		"it is retried": {func(s *SourceStatus, _ time.Duration) { s.Kind, s.State, s.Files = "taildir", Backoff, nil }, noticeTime},
		"one file is unreadable": {func(s *SourceStatus, at time.Duration) {
			s.State, s.Files.UnreadBytes, s.Ledger.Received = Backoff, 100, int64(min(at, 5*time.Second))
		}, 5*time.Second + stuckTime},
		"half a line":      {func(s *SourceStatus, _ time.Duration) { s.Files.UnreadBytes = 7 }, stuckTime},
		"endless":          {func(s *SourceStatus, at time.Duration) { s.Ledger.Received = int64(at) }, never},
		"never catches up": {func(s *SourceStatus, _ time.Duration) { s.BlockedBy, s.Files.UnreadBytes = "c", 100 }, never},
		"a backlog": {func(s *SourceStatus, at time.Duration) {
			s.Ledger.Received = int64(min(at, 5*time.Second))
		}, 5*time.Second + leavePollEvery},
		"a backlog that is filtered out": {func(s *SourceStatus, at time.Duration) {
			s.Files.UnreadBytes = int64(max(5*time.Second-at, 0))
		}, 5*time.Second + leavePollEvery},
		"a batch from a socket waits for room": {func(s *SourceStatus, at time.Duration) {
			if s.Files = nil; at < 9*time.Second {
				s.Ledger.Held = 500
			}
		}, 9 * time.Second},
		"its channel is full": {func(s *SourceStatus, at time.Duration) {
			if at < 9*time.Second {
				s.BlockedBy, s.Files.UnreadBytes = "c", 100
			}
		}, 9*time.Second + leavePollEvery},
	} {
		began := time.Unix(1e9, 0)
		wait := catchUp{began: began}
		var at time.Duration
		for ; at < never; at += leavePollEvery {
			s := SourceStatus{Part: Part{State: Running}, Files: new(api.FileList)}
			c.source(&s, at)
			if wait.done([]SourceStatus{s}, began.Add(at)) {
				break
			}
		}
		if behind := wait.unreadBytes > 0 && !wait.reachedEnd; behind != (name == "never catches up" || name == "half a line" || name == "one file is unreadable") {
			t.Errorf("%s: behind is %t", name, behind)
		}
		if at != c.want {
			t.Errorf("%s: it stops reading after %s, want %s", name, at, c.want)
		}
	}
}

func TestAnEventThatIsStillBeingWrittenIsNoBacklog(t *testing.T) {
	file := func(size, unread int64) map[sourceFile]api.FileProgress {
		return map[sourceFile]api.FileProgress{{}: {SizeBytes: size, UnreadBytes: unread}}
	}
	for now, want := range map[[2]int64]bool{{900, 20}: true, {900, 850}: false, {900, 800}: false, {50, 20}: false, {1e9, 1e8}: false} {
		if got := readPast(file(100, 20), file(now[0], now[1])); got != want {
			t.Errorf("a file of 100 bytes now has %d, with %d unread: read past is %t", now[0], now[1], got)
		}
	}
}
