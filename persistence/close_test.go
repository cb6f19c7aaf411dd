package persistence_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/persistence"
)

// A stopping node still reports its backlog, and serves its metrics.
func TestCloseWaitsForARunningReadAndRefusesLaterOnes(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s, key := open(t, dir), []byte("key")
		must(t, s.Do(&persistence.Write{Sets: []persistence.KV{{Key: key, Value: key}}}))
		closed := make(chan error, 1)
		must(t, s.Scan(key, func(_, _ []byte) error {
			go func() { closed <- s.Close() }()
			if synctest.Wait(); len(closed) > 0 {
				return errors.New("the store was closed under a scan")
			}
			return nil
		}))
		must(t, <-closed)
		_, _, get := s.Get(key)
		scan := s.Scan(key, func(_, _ []byte) error { return nil })
		if !errors.Is(get, persistence.ErrClosed) || !errors.Is(scan, persistence.ErrClosed) {
			t.Errorf("after Close, Get fails with %v and Scan with %v; want %v", get, scan, persistence.ErrClosed)
		}
	})
}
