package site

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/backoff"
)

// restartWait is how long the operator lets a command wait for a node that is down. By itself,
// deploy waits for a minute, which would spend most of patience on a node that never returns.
const restartWait = 10 * time.Second

// run runs a sluice command as the admin, against any node, and returns its stdout. patience bounds it.
func (c *cluster) run(ctx context.Context, args ...string) (string, error) {
	return c.runAt(ctx, c.anyNode(), args...)
}

func (c *cluster) runAt(ctx context.Context, n *node, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, harness.Binary(), args...)
	cmd.Env = append(os.Environ(), "SLUICE_SERVER="+n.HTTP, "SLUICE_BOOTSTRAP_SERVER="+strings.Join(c.addresses(kafkaPort), ","),
		"SLUICE_COMMAND_CONFIG="+c.secure("client.properties"))
	var stderr strings.Builder
	cmd.Stderr, cmd.WaitDelay = &stderr, patience
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("sluice %s at %s: %w: %s%s", strings.Join(args, " "), n.Name(), errors.Join(err, ctx.Err()), out, &stderr)
	}
	return string(out), err
}

// Exit codes of sluice.
const exitFailed, exitRefused = 1, 78

// expectExit checks an error of run. A timeout, a crash or another reason does not pass for a refusal.
func expectExit(err error, code int, reason string) error {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == code && strings.Contains(err.Error(), reason) {
		return nil
	}
	return fmt.Errorf("want exit code %d and %q, got the error: %v", code, reason, err)
}

// insist repeats a command that fails or whose node stays down, as an operator would during a fault.
func (c *cluster) insist(args ...string) (out string, err error) {
	var first sync.Once
	err = eventually(c.journal.ctx, func(ctx context.Context) error {
		n := c.anyNode()
		attempt, cancel := n.untilDown(ctx)
		defer cancel()
		switch out, err = c.runAt(attempt, n, args...); {
		case err == nil:
		case ctx.Err() == nil:
			first.Do(func() { c.journal.note("  repeating: %.300q", err.Error()) })
			backoff.Sleep(ctx, time.Second)
		case errors.Is(ctx.Err(), context.DeadlineExceeded): // eventually reports the attempt before
			c.journal.note("  the last attempt: %.1000q", err.Error())
		}
		return err
	})
	return out, err
}

// must runs a command that has to succeed at once, from the test's goroutine.
func (c *cluster) must(args ...string) string {
	out, err := c.run(c.journal.ctx, args...)
	c.journal.must("a command from the manual", err)
	return out
}

// mustDecode is must with the answer as JSON.
func (c *cluster) mustDecode(answer any, args ...string) {
	c.journal.must("a command's JSON", json.Unmarshal([]byte(c.must(append(args, "-o", "json")...)), answer))
}

// untilDown returns a context that ends once the node has been down for restartWait. A frozen node
// is waited for, or it could carry out the interrupted request after later ones.
func (n *node) untilDown(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		for lastUp := time.Now(); ctx.Err() == nil; backoff.Sleep(ctx, time.Second) {
			if n.serving.Load() || n.frozen.Load() {
				lastUp = time.Now()
			} else if time.Since(lastUp) >= restartWait {
				return
			}
		}
	}()
	return ctx, cancel
}

func TestACommandIsInterruptedOnlyIfItsNodeStaysDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n node
		ctx, cancel := n.untilDown(t.Context())
		defer cancel()
		for i, step := range []struct {
			serving, frozen bool
			lasts           time.Duration
			interrupted     bool
		}{
			{serving: true, lasts: patience},
			{lasts: restartWait / 2},
			{frozen: true, lasts: patience},
			{lasts: restartWait, interrupted: true},
		} {
			n.serving.Store(step.serving)
			n.frozen.Store(step.frozen)
			time.Sleep(step.lasts)
			synctest.Wait()
			if interrupted := ctx.Err() != nil; interrupted != step.interrupted {
				t.Fatalf("step %d: interrupted: %v, want %v", i, interrupted, step.interrupted)
			}
		}
	})
}
