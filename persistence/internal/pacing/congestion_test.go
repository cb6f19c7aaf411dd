package pacing

import (
	"testing"
	"time"
)

func TestLogsTakeTurnsOnlyWhileSmallCommitsQueueBehindThem(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name              string
		best, took, since time.Duration
		bytes             int64
		logs, want        int
	}{
		{"a queue", ms / 5, 2 * ms, 0, 500, 12, 3},
		{"a queue of many logs", ms / 5, 2 * ms, 0, 500, 1000, 250},
		{"the quiet log has stopped", ms / 5, 2 * ms, 100 * ms, 500, 12, 12},
		{"a slow disk without a queue", 5 * ms, 8 * ms, 0, 500, 12, 12},
		{"a queue that nobody notices", ms / 50, ms / 4, 0, 500, 12, 12},
		{"commits that are slow because they are large", ms / 5, 2 * ms, 0, 1 << 20, 12, 12},
	} {
		var disk Congestion
		now := time.Unix(1, 0)
		disk.Committed(now, c.best, 500)
		for range 50 {
			disk.Committed(now, c.took, c.bytes)
		}
		if got := disk.Depth(now.Add(c.since), c.logs); got != c.want {
			t.Errorf("%s: %d of %d logs at once, want %d", c.name, got, c.logs, c.want)
		}
	}
}
