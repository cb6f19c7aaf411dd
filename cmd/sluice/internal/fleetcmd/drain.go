package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/pipeline/stopreport"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

// drainShownEvery is how often the progress of a drain is shown.
const drainShownEvery = 2 * time.Second

// Drain follows the agents that a change takes from their hosts, until they have delivered their events.
type Drain struct {
	client   *admin.Client
	topology string
	show     func(line string)
	// before are the hosts of the topology before the change, by name.
	before map[string]admin.FleetHost
}

// BeforeChange returns the Drain of a change to a topology that is about to be made.
func BeforeChange(ctx context.Context, show func(line string), c *admin.Client, topology string) Drain {
	d := Drain{c, topology, show, map[string]admin.FleetHost{}}
	f, _ := c.Fleet(ctx, admin.FleetQuery{Topology: topology}) // the change itself reports a node that does not answer
	for _, h := range f.Hosts {
		if h.State != hasLeft && !h.Local {
			d.before[h.Name] = h
		}
	}
	return d
}

// Await fails if the change has left events on a host. With undeployed it also waits until no connected host runs the topology.
func (d Drain) Await(ctx context.Context, undeployed bool) error {
	if len(d.before) == 0 {
		return nil
	}
	lastNews, lastShown := time.Now(), time.Now()
	for polls := 0; ; polls++ {
		f, err := d.client.Fleet(ctx, admin.FleetQuery{})
		left := d.look(f, undeployed)
		switch {
		case err == nil && left.draining+left.running == 0:
			return d.conclude(left)
		case err == nil && left.draining > 0:
			lastNews = time.Now()
		case time.Since(lastNews) > outageMax:
			return errors.Join(err, fmt.Errorf("%s is changed, but not all its hosts have applied the change; see sluice fleet list", d.topology))
		}
		if left.events > int64(left.draining) && time.Since(lastShown) >= drainShownEvery {
			lastShown = time.Now()
			d.show(fmt.Sprintf("%s: removed agents or channels have %s left to deliver on %s", d.topology, plural.Count(left.events, "event"), plural.Count(left.draining, "host")))
		}
		if err := poll.Wait(ctx, polls/20); err != nil {
			d.show("the hosts are still delivering; sluice fleet list shows them")
			return err
		}
	}
}

// remainder is what the hosts have left of a change at one moment.
type remainder struct {
	running, draining, away                     int   // hosts
	events                                      int64 // on the draining ones, each of which has at least one
	awayEvents                                  int64 // as last reported
	stranded, lost, lostInput, unread, departed loss
	dead                                        loss
	reported                                    error // by one of the hosts, as lost
}

// loss sums one kind of what a change has left behind.
type loss struct {
	hosts   int
	sum     int64
	example string
}

func (l *loss) add(host string, n int64) {
	if n > 0 {
		l.hosts++
		l.sum += n
		l.example = fmt.Sprintf("%d on %s", n, terminal.Escape(host))
	}
}

// describe returns nil if there is none.
func (l loss) describe(unit, outcome, remedy string) error {
	if l.hosts == 0 {
		return nil
	}
	return fmt.Errorf("%s %s on %s, such as %s; %s", plural.Count(l.sum, unit), outcome, plural.Count(l.hosts, "host"), l.example, remedy)
}

func (d Drain) look(f admin.Fleet, undeployed bool) (left remainder) {
	for _, h := range f.Hosts {
		was, watched := d.before[h.Name]
		if !watched {
			continue
		}
		if was.State == connected {
			left.stranded.add(h.Name, h.Stranded-was.Stranded)
			left.lost.add(h.Name, h.Ledger.Unaccounted-max(was.Ledger.Unaccounted, 0))
			if newProblem(was, h, stopreport.DeadLettersPath(d.topology)) != "" { // not those of a running agent
				left.dead.add(h.Name, h.Ledger.DeadLettered-was.Ledger.DeadLettered)
			}
			if reason := newProblem(was, h, stopreport.LostPath(d.topology)); reason != "" {
				left.reported = fmt.Errorf("on %s %s", terminal.Escape(h.Name), terminal.Escape(reason))
			}
			left.lostInput.add(h.Name, h.AbandonedEvents-was.AbandonedEvents)
			left.unread.add(h.Name, h.AbandonedBytes-was.AbandonedBytes)
		}
		var draining int64
		listed := false
		for _, t := range h.Topologies {
			if t.Name == d.topology {
				listed, draining = true, t.Draining
			}
		}
		switch {
		case draining == 0 && !undeployed:
		case h.State == hasLeft:
			left.departed.add(h.Name, h.Ledger.Held)
		case h.State != connected:
			left.away++
			left.awayEvents += h.Ledger.Held
		case draining > 0:
			left.draining++
			left.events += draining
		case listed:
			left.running++
		}
	}
	return left
}

// newProblem returns the reason of a problem at path that a host did not have before, or "".
func newProblem(was, now admin.FleetHost, path string) string {
	for _, p := range now.Problems {
		if p.Path == path && !slices.Contains(was.Problems, p) {
			return p.Reason
		}
	}
	return ""
}

func (d Drain) conclude(left remainder) error {
	if left.away > 0 {
		d.show(fmt.Sprintf("warning: %s not connected, with %s at the last report; they deliver the rest when they reconnect",
			plural.Count(left.away, "host"), plural.Count(left.awayEvents, "event")))
	}
	err := errors.Join(
		left.reported,
		left.dead.describe("event", "became dead letters", "see sluice dlq list"),
		left.stranded.describe("event", "stayed in channels that no longer run", "deploy their agent and channel again to deliver them"),
		left.departed.describe("event", "stayed when the process stopped,", "start the host again to deliver them"),
		left.lost.describe("event", "became unaccounted", "see the hosts' logs"),
		left.lostInput.describe("event", "or more were lost by sources that waited for a channel", "next time, stop their senders first"),
		left.unread.describe("byte", "of files stayed unread", "deploy their agent again to read them"))
	if err != nil {
		return fmt.Errorf("%s is changed, but %w", d.topology, err)
	}
	return nil
}
