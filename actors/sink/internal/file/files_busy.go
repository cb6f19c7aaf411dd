package file

import (
	"errors"
	"time"
)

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
