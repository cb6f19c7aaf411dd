package chaoscmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/inspect"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

// returnTimeout is how long a node may take to answer again after it was killed or paused.
const returnTimeout = 2 * time.Minute

// withInjection gives cmd the flags that all faults share, and returns its action.
func withInjection(cmd *cobra.Command, detach *bool) func(chaos.Fault) error {
	form, connect := cli.WithOutput(cmd), withNode(cmd)
	return func(f chaos.Fault) error {
		if err := checkFault(cmd, f); err != nil {
			return &cli.UsageError{Err: fmt.Errorf("%w\n%s", err, cli.Hint(cmd))}
		}
		n, err := connect()
		if err != nil {
			return err
		}
		if len(f.Nodes) == 0 && (f.Kind.StopsNode() || f.Kind == chaos.SlowDisk || f.Kind == chaos.StallDisk) { // it hits the node that is asked
			n.client = nodeflags.OnlyFirst(cmd, n.client)
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGTERM, syscall.SIGHUP)
		defer stop()
		// Not interrupted: without its id the fault could not be healed.
		a, err := request(context.WithoutCancel(ctx), n, func(ctx context.Context) (chaos.Active, error) { return inject(ctx, n.client, f) })
		if err != nil {
			return err
		}
		out := cmd.OutOrStdout()
		if *form == "json" {
			err, out = cli.WriteJSON(out, a), io.Discard
		}
		if f.Kind.Instant() {
			cli.Say(out, "%s: injected %s", a.ID, describe(a))
			return err
		}
		cli.Say(out, "%s: injected %s for %v", a.ID, describe(a), a.Fault.For)
		if *detach || err != nil {
			cli.Say(out, "to end it early: sluice chaos heal %s", a.ID)
			return err
		}
		if err := await(ctx, n, a, cmd.ErrOrStderr()); ctx.Err() == nil {
			if err == nil {
				cli.Say(out, "%s: ended", a.ID)
			}
			return err
		}
		return interrupt(context.WithoutCancel(ctx), n, a, out)
	}
}

// checkFault reports a fault's mistakes by the names of their flags.
func checkFault(cmd *cobra.Command, f chaos.Fault) error {
	var all []error
	for name, zero := range map[string]bool{"for": f.For == 0, "delay": f.Delay == 0, "percent": f.Percent == 0} {
		if zero && cmd.Flags().Changed(name) { // the node would take it for the default
			all = append(all, fmt.Errorf("--%s: must be more than 0", name))
		}
	}
	for _, m := range f.Mistakes() {
		if cmd.Flags().Lookup(m.Field) != nil {
			m.Field = "--" + m.Field
		}
		all = append(all, m)
	}
	return errors.Join(all...)
}

func inject(ctx context.Context, c *admin.Client, f chaos.Fault) (chaos.Active, error) {
	if f.Actor != "" {
		switch path, err := inspect.FindActor(ctx, c, f.Actor); {
		case err == nil:
			f.Actor = path
		case !errors.Is(err, admin.ErrNotFound):
			return chaos.Active{}, err
		case !strings.HasPrefix(f.Actor, "agent/") && !strings.HasPrefix(f.Actor, "broker/"):
			return chaos.Active{}, fmt.Errorf("%w. Give the whole path of an actor on another node, or of a sink in a group", err)
		}
	}
	return c.InjectFault(ctx, f)
}

// await returns when the fault has ended, also by somebody else's heal, and its nodes answer.
// On a terminal it shows the time left.
func await(ctx context.Context, n node, a chaos.Active, progress io.Writer) error {
	ends := time.Now().Add(a.Left())
	ctx, cancel := context.WithDeadline(ctx, ends.Add(returnTimeout))
	defer cancel()
	over := make(chan bool, 1)
	go func() { over <- poll(ctx, n, a, ends) }()
	if !terminal.IsTerminal(progress) {
		progress = io.Discard
	}
	show := func(text string) { _, _ = fmt.Fprint(progress, "\r\x1b[K", text) }
	defer show("")
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for {
		if left := time.Until(ends); left > 0 {
			show(fmt.Sprintf("%v left; Ctrl-C heals", roundUp(left)))
		} else {
			show("waiting for " + nodesOf(a) + " to answer")
		}
		select {
		case <-tick.C:
		case ended := <-over:
			if !ended {
				return fmt.Errorf("no answer from %s within %v after the fault's end; see the node's log. A port given as :0 changes when a node restarts: pass its data directory as --server", nodesOf(a), returnTimeout)
			}
			return nil
		}
	}
}

// poll returns true when the fault is over, and false if ctx ends first.
func poll(ctx context.Context, n node, a chaos.Active, ends time.Time) bool {
	for backoff.Sleep(ctx, min(time.Second, max(time.Until(ends), 100*time.Millisecond))) {
		if !a.Fault.Kind.StopsNode() && time.Now().After(ends) {
			return true
		}
		s, err := request(ctx, n, n.client.Faults)
		if err == nil && !slices.ContainsFunc(s.Faults, func(other chaos.Active) bool { return other.ID == a.ID }) &&
			!slices.ContainsFunc(a.Nodes, func(name string) bool { return slices.Contains(s.Unreachable, name) }) {
			return true
		}
	}
	return false
}

// interrupt heals a fault after Ctrl-C.
func interrupt(ctx context.Context, n node, a chaos.Active, out io.Writer) error {
	signal.Reset(os.Interrupt) // another one ends the command
	result := chaos.HealResult{Remaining: []chaos.Active{a}}
	if a.Fault.Kind.StopsNode() { // first, as the node to ask may be among them
		retryWhileStopping(func() bool {
			result = wake(ctx, result.Remaining[0])
			return len(result.Remaining) == 0
		})
	}
	healed, err := request(ctx, n, func(ctx context.Context) (chaos.HealResult, error) { return n.client.HealFaults(ctx, a.ID) })
	switch {
	case len(result.Remaining) == 0 || errors.Is(err, admin.ErrNotFound):
		result = chaos.HealResult{Healed: []chaos.Active{a}}
	case err == nil:
		result = healed
	case !a.Fault.Kind.StopsNode():
		return fmt.Errorf("cannot heal %s, which ends when its time is up: %w", a.ID, err)
	}
	if err := reportHealing(out, result); err != nil {
		return &cli.ExitError{Code: cli.ExitInterrupted, Err: err}
	}
	return &cli.ExitError{Code: cli.ExitInterrupted}
}

// describe is a fault's summary, with its nodes if the user named none.
func describe(a chaos.Active) string {
	if len(a.Fault.Nodes)+len(a.Fault.Groups) == 0 {
		return a.Summary + " on " + nodesOf(a)
	}
	return a.Summary
}

func nodesOf(a chaos.Active) string { return terminal.Escape(strings.Join(a.Nodes, ",")) }

func roundUp(d time.Duration) chaos.Duration {
	return chaos.Duration((d + time.Second - 1).Truncate(time.Second))
}
