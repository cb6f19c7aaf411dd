package persistence

import (
	"testing"
	"time"
)

func TestACommitIsDelayedOnlyWhereThatGathersWrites(t *testing.T) {
	const commits, fsync = 5000, 200 * time.Microsecond
	for _, c := range []struct {
		name        string
		writes      int
		stream      bool
		fsync       time.Duration
		least, most int
	}{
		{"a steady stream", 3, true, fsync, commits - 1, commits},
		{"one writer", 1, false, fsync, 0, 0},
		{"writers that wait for their acknowledgements", 3, false, fsync, 1, 20},
		{"a clock that stands still", 3, true, 0, 0, 0},
		{"a slow disk", 3, true, 2 * commitInterval, 0, 0},
	} {
		var d commitDelay
		now, delays := time.Unix(1, 0), 0
		for range commits {
			if wait := d.before(now); wait > 0 {
				arrived := now.Add(wait / 10)
				if now = now.Add(wait); c.stream {
					arrived = now.Add(-wait / 10)
				}
				d.after(now, arrived)
				delays++
			}
			now = now.Add(c.fsync)
			d.committed(now, c.writes)
		}
		if delays < c.least || delays > c.most {
			t.Errorf("%s: %d of %d commits were delayed, want %d to %d", c.name, delays, commits, c.least, c.most)
		}
	}
}
