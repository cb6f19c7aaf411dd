package daemon_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// options are those of a quiet daemon without ports, in a new directory.
func options(t *testing.T) daemon.Options {
	c := config.Default()
	c.Dir = filepath.Join(t.TempDir(), "data")
	return daemon.Options{Config: c, Log: slog.New(slog.DiscardHandler)}
}

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// newKafkaClient returns a client that the caller must close.
func newKafkaClient(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(opts...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// patience bounds waits that end much sooner unless something is broken.
const patience = time.Minute

func start(t *testing.T, o daemon.Options) *daemon.Daemon {
	t.Helper()
	d, err := daemon.Start(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = stopNow(d) })
	return d
}

// stopNow stops d without draining.
func stopNow(d *daemon.Daemon) error {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return d.Stop(ctx)
}

// api returns a client of the admin API on d's socket.
func api(t *testing.T, d *daemon.Daemon) *admin.Client {
	t.Helper()
	c, err := admin.NewClient(d.Status().Dir)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func inline(file, text string) deploy.Definition {
	return deploy.Definition{Name: "t", Files: []deploy.File{{Name: file, Text: text}}}
}

func receive[T any](t *testing.T, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(patience):
		t.Fatal("nothing arrived")
	}
	return v
}

func expect(t *testing.T, events <-chan string, want ...string) {
	t.Helper()
	for _, w := range want {
		if got := receive(t, events); got != w {
			t.Fatalf("got event %q, want %q", got, w)
		}
	}
}

func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	tick, limit := time.NewTicker(10*time.Millisecond), time.After(patience)
	defer tick.Stop()
	for !holds() {
		select {
		case <-tick.C:
		case <-limit:
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// held is how many events the first channel of d holds.
func held(d *daemon.Daemon) int64 {
	if agents := d.Status().Agents; len(agents) > 0 && len(agents[0].Channels) > 0 {
		return agents[0].Channels[0].Size
	}
	return 0
}
