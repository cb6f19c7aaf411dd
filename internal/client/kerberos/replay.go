package kerberos

import (
	"crypto/sha256"
	"errors"
	"sync"
	"time"
)

// An authenticator is remembered for the allowed clock skew, usually five minutes. These
// limits then allow about 330 logins a second for one principal, and 1,300 in all.
const (
	maxReplayEntries          = 400_000
	maxReplayEntriesPerClient = 100_000
	replaySweepInterval       = 10 * time.Second
)

var (
	errReplay          = errors.New("the authenticator was used before: this is a replay")
	errReplayCacheFull = errors.New("too many Kerberos logins within the allowed clock skew to detect replays; reuse connections")
)

// processReplays is shared by all acceptors, because several listeners may have one key.
var processReplays replayCache

// replayCache remembers authenticators until their time alone refuses them. When it is
// full it refuses logins: to forget an entry early would allow its replay.
type replayCache struct {
	mu        sync.Mutex
	seen      map[Principal]map[[16]byte]int64 // hash to its expiry in Unix seconds
	entries   int
	nextSweep time.Time
}

func (c *replayCache) add(client Principal, authenticator []byte, expires, now time.Time) error {
	sum := sha256.Sum256(authenticator)
	id := [16]byte(sum[:16])
	c.mu.Lock()
	defer c.mu.Unlock()
	if !now.Before(c.nextSweep) {
		c.sweep(now)
	}
	seen := c.seen[client]
	if _, replayed := seen[id]; replayed {
		return errReplay
	}
	if c.entries >= maxReplayEntries || len(seen) >= maxReplayEntriesPerClient {
		return errReplayCacheFull
	}
	if seen == nil {
		seen = map[[16]byte]int64{}
		c.seen[client] = seen
	}
	seen[id] = expires.Unix()
	c.entries++
	return nil
}

func (c *replayCache) sweep(now time.Time) {
	if c.seen == nil {
		c.seen = map[Principal]map[[16]byte]int64{}
	}
	// The margin covers a caller that read the clock before it waited for the lock.
	oldest := now.Add(-replaySweepInterval).Unix()
	for client, seen := range c.seen {
		for id, expires := range seen {
			if expires < oldest {
				delete(seen, id)
				c.entries--
			}
		}
		if len(seen) == 0 {
			delete(c.seen, client)
		}
	}
	c.nextSweep = now.Add(replaySweepInterval)
}
