package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/failure"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
)

func TestExitCodesAreThoseThatScriptsRelyOn(t *testing.T) {
	bad := filepath.Join(t.TempDir(), "bad.conf")
	writeFile(t, bad, "a1.sources = r1\n")
	for _, c := range []struct {
		args string
		want int
	}{
		{"version", 0},
		{"", 0},
		{"--help", 0},
		{"nonsense", 2},
		{"actor nonsense", 2},
		{"deploy", 2},
		{"version surplus", 2},
		{"version --nonsense", 2},
		{"topology list --server ftp://x", 2},
		{"topology list --server http://127.0.0.1:1", 69},
		{"validate " + bad, 78},
		{"validate /does/not/exist", 78},
	} {
		var out, errs bytes.Buffer
		if got := run(strings.Fields(c.args), &out, &errs); got != c.want {
			t.Errorf("sluice %s: exit %d, want %d; stderr: %s", c.args, got, c.want, &errs)
		}
	}
	for _, c := range []struct {
		err  error
		want int
	}{
		{errors.New("anything"), 1},
		{fmt.Errorf("x: %w", admin.ErrBadConfig), 78},
		{fmt.Errorf("x: %w", context.Canceled), 130},
		{fmt.Errorf("x: %w", syscall.ENOSPC), 74},
		{fmt.Errorf("x: %w", persistence.ErrNoSpace), 74},
		{fmt.Errorf("x: %w", &persistence.ErrDamaged{}), 74},
		{&cli.ExitError{Code: cli.ExitInterrupted, Err: nil}, 130},
	} {
		if got := failure.ExitCode(c.err); got != c.want {
			t.Errorf("%v: exit %d, want %d", c.err, got, c.want)
		}
	}
}

func TestANodeBelowTheClusterVersionSaysWhatToDoAndFails(t *testing.T) {
	tier.Medium(t)
	dir := t.TempDir()
	first, err := node.Start(node.Options{
		Config: config.Node{Name: "n1", Dir: dir, Flush: "always", Cluster: config.Cluster{Listen: "127.0.0.1:0", Bootstrap: []string{"n1"}}},
		Log:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	stop := sync.OnceFunc(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := first.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	defer stop()
	next := controller.ObjectChange{Kind: inventory.Cluster, Name: "version", Value: []byte("8")}
	if err := first.Cluster.Broker().Catalog.Controller().AlterObjects(t.Context(), next); err != nil {
		t.Fatal(err)
	}
	wantRefused := func(number string, flags ...string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		serve := exec.CommandContext(ctx, "sluice", "serve", "--node", "n"+number, "--http", "", "--kafka", "127.0.0.1:0", "--cluster", "127.0.0.1:0")
		serve.Args = append(serve.Args, flags...)
		out, err := serve.CombinedOutput()
		want := "node " + number + " runs release 7, but the cluster version is 8 and cannot be lowered: start the node with release 8 or later\n"
		if serve.ProcessState.ExitCode() != cli.ExitFailed || !bytes.HasSuffix(out, []byte(want)) || bytes.Contains(out, []byte("ready in")) {
			t.Errorf("n%s ended with %v, and said:\n%s\nwant exit code 1, no readiness, and at the end %q", number, err, out, want)
		}
	}
	wantRefused("2", "--data", t.TempDir(), "--routes", "nats://"+first.Cluster.ClusterAddr()) // it joins
	stop()
	wantRefused("1", "--data", dir, "--bootstrap", "n1") // it is a member
}
