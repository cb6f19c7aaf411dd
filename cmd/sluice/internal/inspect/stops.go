package inspect

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/pipeline/stopreport"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
)

const (
	stopsPoll = 250 * time.Millisecond
	// stopsWaitMax outlasts the time limits of a stopping source, channel and sink.
	stopsWaitMax   = time.Minute
	stopsAnswerMax = 5 * time.Second
)

// Stops finds what a change to a topology leaves undelivered on the nodes that ran it.
type Stops struct {
	cmd      *cobra.Command
	client   *admin.Client
	topology string
	own      string // the name of the client's own node
	// before are the warnings of each node before the change. "" is the client's own node.
	before map[string][]admin.Reason
}

// WatchStops comes before the change.
func WatchStops(cmd *cobra.Command, c *admin.Client, topology string) Stops {
	s := Stops{cmd: cmd, client: c, topology: topology, before: map[string][]admin.Reason{}}
	own, err := c.Status(cmd.Context())
	if err != nil {
		return s // the change itself reports that
	}
	s.own, s.before[""] = own.Node, own.Warnings
	for _, hosts := range s.deployedOn(own).Nodes {
		for _, h := range hosts {
			if _, asked := s.before[h.Name]; !asked && h.Name != own.Node && h.State != "fenced" && h.State != "gone" {
				status, _ := s.status(h.Name) // Await names a node that does not answer
				s.before[h.Name] = status.Warnings
			}
		}
	}
	return s
}

// Await waits until those nodes have applied the change. It warns of dead letters and row files, and fails if events were lost.
func (s Stops) Await() (lost error) {
	s = s.afterFailover()
	deadline, version := time.Now().Add(stopsWaitMax), 0
	for _, node := range slices.Sorted(maps.Keys(s.before)) { // the client's own first, which has applied it
		status, err := s.awaitVersion(node, version, deadline)
		if err == nil {
			status, err = s.awaitDrains(node, status, deadline)
			s.warnOfBacklogs(status)
		}
		if err != nil {
			s.cmd.PrintErrf("warning: cannot tell whether the stopped components lost events: %s; see sluice health\n", terminal.Escape(err.Error()))
		}
		if node == "" {
			version = s.deployedOn(status).Version
		}
		for _, w := range status.Warnings {
			text := terminal.Escape(fmt.Sprintf("on %s %s", status.Node, w.Reason))
			switch {
			case slices.Contains(s.before[node], w):
			case w.Part == stopreport.LostPath(s.topology):
				lost = errors.Join(lost, fmt.Errorf("the change is applied, but %s", text))
			case w.Part == stopreport.DeadLettersPath(s.topology), w.Part == stopreport.UnpublishedPath(s.topology):
				s.cmd.PrintErrln("warning:", text)
			}
		}
	}
	return lost
}

// afterFailover makes the node that the client asks by now its own, and the earlier one another node.
func (s Stops) afterFailover() Stops {
	if s.client.Pinned() == s.client { // one server
		return s
	}
	now, err := s.status("")
	s.client = s.client.Pinned()
	if err != nil || s.own == "" || now.Node == s.own {
		return s
	}
	before, known := s.before[now.Node]
	if !known { // it did not run the topology
		before = now.Warnings
	}
	delete(s.before, now.Node)
	s.before[s.own] = s.before[""]
	s.before[""] = before
	return s
}

// awaitVersion returns the status of a node once it has version, or no longer the topology if that is 0.
func (s Stops) awaitVersion(node string, version int, deadline time.Time) (admin.Status, error) {
	for {
		status, err := s.status(node)
		if err != nil || node == "" {
			return status, err
		}
		if has := s.deployedOn(status).Version; has == 0 || version > 0 && has >= version {
			return s.status(node) // a status reads its warnings before its versions
		}
		if time.Now().After(deadline) || !backoff.Sleep(s.cmd.Context(), stopsPoll) {
			return status, fmt.Errorf("node %s has not applied the change yet", node)
		}
	}
}

// awaitDrains returns the status of a node once its removed channels have stopped, or at the deadline.
func (s Stops) awaitDrains(node string, status admin.Status, deadline time.Time) (_ admin.Status, err error) {
	if s.draining(status) == 0 {
		return status, nil
	}
	s.cmd.PrintErrf("removed channels on %s have %s left to deliver\n", terminal.Escape(status.Node), plural.Count(s.draining(status), "event"))
	for s.draining(status) > 0 && time.Now().Before(deadline) && backoff.Sleep(s.cmd.Context(), stopsPoll) {
		if status, err = s.status(node); err != nil {
			return status, err
		}
	}
	return s.status(node) // its warnings may have been older than its agents
}

func (s Stops) draining(node admin.Status) (events int64) {
	for _, a := range node.Agents {
		if a.Topology == s.topology {
			events += a.Draining
		}
	}
	return events
}

// warnOfBacklogs names the events that are still in removed channels.
func (s Stops) warnOfBacklogs(node admin.Status) {
	if events := s.draining(node); events > 0 {
		s.cmd.PrintErrf("warning: removed channels on %s are still delivering %s; see sluice health\n", terminal.Escape(node.Node), plural.Count(events, "event"))
	}
	for _, a := range node.Agents {
		for _, c := range a.Channels {
			if a.Topology == s.topology && c.State == agent.Stopped && c.Size > 0 {
				s.cmd.PrintErrln("warning:", terminal.Escape(fmt.Sprintf("in agent %s on %s, %s", a.Name, node.Node, c.Reason)))
			}
		}
	}
}

func (s Stops) status(node string) (admin.Status, error) {
	if node == "" {
		return s.client.Status(s.cmd.Context())
	}
	ctx, cancel := context.WithTimeout(s.cmd.Context(), stopsAnswerMax)
	defer cancel()
	status, err := s.client.On(node).Status(ctx)
	if err != nil {
		err = fmt.Errorf("ask node %s: %w", node, err)
	}
	return status, err
}

func (s Stops) deployedOn(node admin.Status) deploy.Deployed {
	for _, d := range node.Deployed {
		if d.Name == s.topology {
			return d
		}
	}
	return deploy.Deployed{}
}
