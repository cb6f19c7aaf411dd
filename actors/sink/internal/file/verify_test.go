package file_test

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

type refusingBackend struct {
	file.Backend
	err error
}

func (b refusingBackend) Verify(context.Context) error { return b.err }

func TestVerifyAsksTheBackendAndCreatesNothing(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	denied := errors.New("access denied")
	open := func(at file.Location) (file.Backend, error) {
		b, err := local.Open(at)
		return refusingBackend{b, denied}, err
	}
	s, err := file.HDFS(open)(topologies.SettingsOf(kinds.Sink, "hdfs", map[string]string{"hdfs.path": "file://" + dir}),
		api.Env{Log: slog.New(slog.DiscardHandler), Counters: new(api.Counters), VerifyOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.(api.Verifier).Verify(t.Context()); !errors.Is(err, denied) {
		t.Errorf("Verify = %v, want the backend's error", err)
	}
	s.(api.Abandoner).Abandon()
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Verify left %s behind (stat: %v)", dir, err)
	}
}
