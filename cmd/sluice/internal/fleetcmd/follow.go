package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/terminal"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/admin"
)

// The states of a rollout, as the API names them.
const running, done, rolledBack = "running", "done", "rolled-back"

// outageMax is how long a command follows a rollout that it cannot see.
const outageMax = time.Minute

var poll = backoff.Policy{Min: 250 * time.Millisecond, Max: time.Second}

// Follow shows the progress of a version's rollout, and fails unless it succeeds. Version 0 has none.
func Follow(ctx context.Context, show func(line string), c *admin.Client, topology string, version int) error {
	if version == 0 {
		return nil
	}
	const goesOn = "the rollout goes on in the cluster; sluice fleet list shows it"
	shown, lastSeen := "", time.Now()
	for polls := 0; poll.Wait(ctx, polls/20) == nil; polls++ {
		f, err := c.Fleet(ctx, admin.FleetQuery{Topology: topology})
		if err != nil || len(f.Rollouts) == 0 || f.Rollouts[0].Version < version {
			if time.Since(lastSeen) > outageMax {
				return fmt.Errorf("%w; unless %s was undeployed, %s", cmp.Or(err, errors.New("no rollout to follow")), topology, goesOn)
			}
			continue
		}
		r, line := f.Rollouts[0], terminal.Escape(describeRollout(f.Rollouts[0]))
		switch lastSeen = time.Now(); {
		case r.Version > version:
			return fmt.Errorf("version %d of %s has replaced version %d during its rollout; see sluice topology history", r.Version, topology, version)
		case r.State == rolledBack, r.State == done && r.Reason != "":
			return &cli.ExitError{Code: cli.ExitConfig, Err: errors.New(line)}
		case line != shown:
			shown = line
			show(line)
		}
		if r.State == done {
			return nil
		}
	}
	show(goesOn)
	return ctx.Err()
}

func describeRollout(r admin.FleetRollout) string {
	text := fmt.Sprintf("%s version %d: ", r.Topology, r.Version)
	switch r.State {
	case running:
		text += fmt.Sprintf("stage %d of %d (%s), ", r.Stage+1, len(r.Stages), r.Stages[r.Stage])
	case done:
		if r.Reason != "" {
			return text + "given to all hosts, as it is a rollback, but " + r.Reason
		}
		text += "done, "
	default:
		return text + fmt.Sprintf("%s after %d of %s: %s", strings.ReplaceAll(r.State, "-", " "), r.Admitted, cli.Plural(r.Hosts, "host"), r.Reason)
	}
	if text += fmt.Sprintf("%d of %s updated", r.Updated, cli.Plural(r.Hosts, "host")); r.Offline > 0 {
		text += fmt.Sprintf("; %d not connected, to follow on their return", r.Offline)
	}
	return text
}

// AwaitStop returns when no connected host runs a topology that was undeployed.
func AwaitStop(ctx context.Context, c *admin.Client, topology string) error {
	for began := time.Now(); ; {
		f, err := c.Fleet(ctx, admin.FleetQuery{Topology: topology})
		hosts := slices.DeleteFunc(f.Hosts, func(h admin.FleetHost) bool { return h.Local || h.State != "connected" })
		switch {
		case errors.Is(err, admin.ErrNotFound): // an older node
			return nil
		case len(hosts) == 0:
			return err
		case time.Since(began) > outageMax:
			return fmt.Errorf("%s is undeployed, but still runs on %s; see sluice fleet list", topology, cli.Plural(len(hosts), "host"))
		}
		_ = poll.Wait(ctx, 0) // the next request fails too
	}
}
