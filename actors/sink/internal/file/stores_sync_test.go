package file

import (
	"errors"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
)

type failingSync struct {
	Backend
	err error
}

func (f failingSync) SyncNames() error { return f.err }

func TestAnUnavailableStoreHidesNoFailedFsync(t *testing.T) {
	s := stores{backends: map[string]Backend{"s3a://lake": failingSync{err: api.ErrUnavailable}}}
	if err := s.syncNames(); !errors.Is(err, api.ErrUnavailable) {
		t.Errorf("got %v, want ErrUnavailable", err)
	}
	s.backends[""] = failingSync{err: syscall.EIO}
	if err := s.syncNames(); !errors.Is(err, syscall.EIO) || errors.Is(err, api.ErrUnavailable) {
		t.Errorf("got %v, want EIO alone, which stops the node", err)
	}
}
