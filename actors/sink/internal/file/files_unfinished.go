package file

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A rewrite of the lake must follow the publication of all narrower files. Behind a memory channel
// their commit can in turn wait for the rest of a source's batch. The sink then writes that to wider
// files, and withholds those from readers until the rewrite is done.

// standing is that of a file which is neither published nor gone.
type standing uint8

const (
	underway standing = iota
	withheld
	stuck // only the next start publishes it
)

var errStuck = errors.New("it cannot be published in this run; restart the agent")

// note changes the standing of f. Under mu.
func (s *files) note(f *file, now standing) {
	s.unfinished[f] = now
	s.changed.Wake()
}

// noteFinished follows the publication or removal of f. Under mu.
func (s *files) noteFinished(f *file) {
	delete(s.unfinished, f)
	s.changed.Wake()
}

func (s *files) isWithheld(f *file) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unfinished[f] == withheld
}

// withholdNew says whether the files that are begun from now on are withheld. It releases all earlier ones.
func (s *files) withholdNew(yes bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.standingOfNew = underway
	if yes {
		s.standingOfNew = withheld
	}
	for f, now := range s.unfinished {
		if now == withheld {
			s.note(f, underway)
		}
	}
	s.poke()
}

// needsPending reports whether something is written that no Pending has.
func (s *files) needsPending() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.dirty) > 0
}

// awaitsCommit reports whether a file that is not withheld has bytes that are not committed.
func (s *files) awaitsCommit() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for f := range s.live {
		if s.unfinished[f] == underway {
			return true
		}
	}
	return false
}

// awaitFinished returns when all files are published that are not withheld.
func (s *files) awaitFinished(ctx context.Context) (failure error) {
	err := s.changed.UntilLocked(ctx, &s.mu, func() bool {
		done := true
		for f, now := range s.unfinished {
			if now == stuck {
				failure = fmt.Errorf("wait for %s: %w", f.rec.location(), errStuck)
				return true
			}
			done = done && now == withheld
		}
		return done
	})
	return errors.Join(err, failure)
}

// ErrBusy is wrapped by an error of Publish that passes by itself, such as a truncation
// in progress. The sink tries again soon, and does not count that against hdfs.closeTries.
var ErrBusy = errors.New("the file system is still recovering the file")

const (
	busyRetry = 500 * time.Millisecond
	busyWait  = 6 * time.Second // in Close, for all files: two heartbeats of a DataNode
)

// nextTry is how long the closer sleeps when files are left. Under neither lock.
func (s *files) nextTry() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	wait := s.RetryInterval
	for _, f := range s.ready {
		switch {
		case f.busy:
			return busyRetry
		case f.late:
			wait = min(wait, max(time.Until(f.notBefore), time.Second))
		}
	}
	return wait
}

// closeBusy gives the files that were busy a little time before the sink ends. Under closing.
func (s *files) closeBusy() {
	for deadline := time.Now().Add(busyWait); s.nextTry() == busyRetry && time.Now().Before(deadline); {
		time.Sleep(busyRetry)
		s.closeReady()
	}
}
