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
		"quiet":            {func(*SourceStatus, time.Duration) {}, noticeTime},
		"failing":          {func(s *SourceStatus, _ time.Duration) { s.State = Backoff }, 0},
		"half a line":      {func(s *SourceStatus, _ time.Duration) { s.Files.UnreadBytes = 7 }, stuckTime},
		"endless":          {func(s *SourceStatus, at time.Duration) { s.Ledger.Received = int64(at) }, never},
		"never catches up": {func(s *SourceStatus, _ time.Duration) { s.BlockedBy, s.Files.UnreadBytes = "c", 100 }, never},
		"a backlog": {func(s *SourceStatus, at time.Duration) {
			s.Ledger.Received = int64(min(at, 5*time.Second))
		}, 5*time.Second + leavePollEvery},
		"its channel is full": {func(s *SourceStatus, at time.Duration) {
			if at < 9*time.Second {
				s.BlockedBy, s.Files.UnreadBytes = "c", 100
			}
		}, 9 * time.Second},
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
		if behind := wait.unreadBytes > 0 && !wait.reachedEnd; behind != (name == "never catches up") {
			t.Errorf("%s: behind is %t", name, behind)
		}
		if at != c.want {
			t.Errorf("%s: it stops reading after %s, want %s", name, at, c.want)
		}
	}
}
