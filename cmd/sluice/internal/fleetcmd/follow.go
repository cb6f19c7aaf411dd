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
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

// The states of a rollout, as the API names them.
const running, done, rolledBack = "running", "done", "rolled-back"

const connected, hasLeft = "connected", "left" // states of a host

// outageMax is how long a command follows a rollout that it cannot see.
const outageMax = time.Minute

var poll = backoff.Policy{Min: 250 * time.Millisecond, Max: time.Second}

// Follow shows the progress of a version's rollout, and fails unless it succeeds. Version 0 has none.
func Follow(ctx context.Context, show func(line string), c *admin.Client, topology string, version int) error {
	if version == 0 {
		return nil
	}
	const goesOn = "the rollout goes on in the cluster; sluice fleet list shows it"
	shown, lastRunning := "", time.Now()
	showOnce := func(line string) {
		if line = terminal.Escape(line); line != shown {
			shown = line
			show(line)
		}
	}
	for polls := 0; poll.Wait(ctx, polls/20) == nil; polls++ {
		f, err := c.Fleet(ctx, admin.FleetQuery{Topology: topology})
		late := time.Since(lastRunning) > outageMax
		if err != nil || len(f.Rollouts) == 0 || f.Rollouts[0].Version < version {
			if late {
				return fmt.Errorf("%w; unless %s was undeployed, %s", cmp.Or(err, errors.New("no rollout to follow")), topology, goesOn)
			}
			if err != nil && ctx.Err() == nil {
				showOnce("the node does not answer; retrying for a minute. Meanwhile " + goesOn + ", through any node")
			}
			continue
		}
		r, line := f.Rollouts[0], describeRollout(f.Rollouts[0])
		switch {
		case r.Version > version:
			return fmt.Errorf("version %d of %s has replaced version %d during its rollout; see sluice topology history", r.Version, topology, version)
		case r.State == rolledBack, r.State == done && r.Reason != "":
			return &cli.ExitError{Code: cli.ExitConfig, Err: errors.New(terminal.Escape(line))}
		case r.State != done:
			lastRunning = time.Now()
		case applied(r):
			showOnce(line)
			for _, h := range r.Skipped {
				showOnce("warning: host " + h.Name + " has not checked the version: " + h.Reason)
			}
			if unwell := slices.DeleteFunc(f.Hosts, func(h admin.FleetHost) bool { return hostFailure(h, topology) == "" }); len(unwell) > 0 {
				showOnce(fmt.Sprintf("warning: something fails on %s, such as %s", plural.Count(len(unwell), "host"), hostFailure(unwell[0], topology)))
			}
			return nil
		case late: // it was deployed with --no-wait, which ends a rollout at once
			return fmt.Errorf("%s; see sluice fleet list --topology %s", terminal.Escape(line), topology)
		}
		showOnce(line)
	}
	show(goesOn)
	return ctx.Err()
}

// applied reports whether every connected host runs the version. An unchecked rollout is done before that.
func applied(r admin.FleetRollout) bool { return r.Updated+r.Offline >= r.Hosts }

// hostFailure says why a connected host refuses a topology, or else what fails on it; "" if nothing does.
func hostFailure(h admin.FleetHost, topology string) string {
	if h.State != connected {
		return ""
	}
	for _, t := range h.Topologies {
		if t.Name == topology && t.Error != "" {
			return fmt.Sprintf("%s: version %d does not run: %s", h.Name, t.Wanted, t.Error)
		}
	}
	if h.Health == "error" {
		return h.Name + ": " + h.Reason
	}
	return ""
}

func describeRollout(r admin.FleetRollout) string {
	if r.Filtered == 0 || r.Ended.IsZero() {
		return describeProgress(r)
	}
	return fmt.Sprintf("%s; the version that was rolled back filtered out at least %s; to read them again, see sluice source rewind",
		describeProgress(r), plural.Count(r.Filtered, "event"))
}

func describeProgress(r admin.FleetRollout) string {
	text := fmt.Sprintf("%s version %d: ", r.Topology, r.Version)
	switch r.State {
	case running:
		text += fmt.Sprintf("stage %d of %d (%s), ", r.Stage+1, len(r.Stages), r.Stages[r.Stage])
	case done:
		if r.Reason != "" {
			return text + "given to all hosts, as it is a rollback or was not checked, but " + r.Reason
		}
		if applied(r) {
			text += "done, "
		}
	default:
		return text + fmt.Sprintf("%s after %d of %s: %s", strings.ReplaceAll(r.State, "-", " "), r.Admitted, plural.Count(r.Hosts, "host"), r.Reason)
	}
	text += fmt.Sprintf("%d of %s updated", r.Updated, plural.Count(r.Hosts, "host"))
	if r.SkippedHosts > 0 {
		text += fmt.Sprintf("; %d skipped", r.SkippedHosts)
	}
	if r.Offline > 0 {
		text += fmt.Sprintf("; %d not connected, to follow on their return", r.Offline)
	}
	return text
}
