package main

import (
	"context"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/failure"
)

func TestAProducerThatIsToldToStopSendsWhatItHasRead(t *testing.T) {
	g := startGrouped(t)
	terminate := func(context.CancelFunc) error { return syscall.Kill(syscall.Getpid(), syscall.SIGTERM) }
	for _, c := range []struct {
		line, flags string
		stop        func(interrupt context.CancelFunc) error
		code        int
		visible     bool
	}{
		{"Ctrl-C", "", func(interrupt context.CancelFunc) error { interrupt(); return nil }, cli.ExitInterrupted, true},
		{"SIGTERM", "", terminate, cli.ExitTerminated, true},
		{"SIGTERM in a transaction", " --command-property transactional.id=t1", terminate, cli.ExitTerminated, false},
	} {
		ctx, interrupt := context.WithCancel(t.Context())
		in, typed := io.Pipe()
		cmd := newRoot()
		cmd.SetIn(in)
		cmd.SetArgs(strings.Fields("kafka-console-producer --topic orders --timeout 60000" + c.flags))
		ended := make(chan error, 1)
		go func() {
			ended <- cmd.ExecuteContext(ctx)
			in.Close()
		}()
		io.WriteString(typed, c.line+"\nhalf a line")
		typed.Write(nil) // is read when the line has been
		if err := c.stop(interrupt); err != nil {
			t.Fatal(err)
		}
		select {
		case err := <-ended:
			if failure.ExitCode(err) != c.code {
				t.Errorf("%s: %v, want exit code %d", c.line, err, c.code)
			}
		case <-time.After(30 * time.Second):
			t.Fatalf("%s: 30 s later it still runs", c.line)
		}
		interrupt()
		got := strings.Split(g.sees("topic consume orders --exit --property isolation.level=read_committed"), "\n")
		if slices.Contains(got, c.line) != c.visible || slices.Contains(got, "half a line") {
			t.Errorf("%s: got %q, want the line in it: %t, and no half one", c.line, got, c.visible)
		}
	}
}
