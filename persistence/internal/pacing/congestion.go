package pacing

import "time"

const (
	// A commit of up to probeBytes takes about as long as the disk's queue.
	probeBytes = 64 << 10
	// The disk is congested while such commits take congestedTimes their best time, and congestedMin.
	congestedTimes = 3
	congestedMin   = 500 * time.Microsecond
	// congestedFor is how long that counts after the last of them.
	congestedFor = 100 * time.Millisecond
	// On a congested disk minDepth logs are fsynced at once, or so many that all have a turn in maxRounds.
	minDepth  = 3
	maxRounds = 4
)

// Congestion keeps a disk's queue short while the commits of quiet logs wait in it. Busy logs lose
// little by taking turns, because each then writes more at once. A disk that is slow even without
// a queue needs its parallel fsyncs, and keeps them. The zero value is an idle disk.
type Congestion struct {
	best, usual time.Duration // of small commits; usual is a moving average
	until       time.Time
}

// Committed notes a commit of so many bytes that has just ended.
func (c *Congestion) Committed(now time.Time, took time.Duration, bytes int64) {
	if bytes > probeBytes {
		return
	}
	if c.best == 0 || took < c.best {
		c.best = took
	}
	if c.usual += (took - c.usual) / 8; c.usual > max(congestedTimes*c.best, congestedMin) {
		c.until = now.Add(congestedFor)
	}
}

// Depth is how many of so many logs may be written and fsynced at once.
func (c *Congestion) Depth(now time.Time, logs int) int {
	if now.Before(c.until) {
		return max(minDepth, (logs+maxRounds-1)/maxRounds)
	}
	return logs
}
