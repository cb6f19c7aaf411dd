package fleet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	recordStopsEvery = time.Second
	// maxStoredTopics is how many of a host's topics the metadata keeps the counts of.
	maxStoredTopics = 20
	// stopsPerWrite keeps a change of the metadata below its limit.
	stopsPerWrite = 100
)

// finalReport is the last report of a host that has announced its stop. It is the only report in
// the metadata, since the host will not repeat it to a node that restarts.
type finalReport struct {
	At time.Time `json:"at"`
	admin.HostSummary
}

// replaces reports whether f counts instead of what was last heard of a disconnected host. A host also
// reports while it drains, and that is all that the other nodes remember once its own node is down.
func (f *finalReport) replaces(heard *admin.FleetHost) bool {
	if heard.Stopping {
		return !bytes.Equal(encode(countsOf(heard.HostSummary)), encode(f.HostSummary)) // if they are equal, heard has more details
	}
	return f.At.After(heard.LastSeen)
}

// countsOf returns s without what describes a running process.
func countsOf(s admin.HostSummary) admin.HostSummary {
	s.InRate, s.OutRate = 0, 0
	s.Topologies, s.Problems, s.Ahead, s.Skips = nil, nil, nil, nil
	s.Topics = sumTopics(maxStoredTopics, s.Topics)
	return s
}

// sumTopics adds up counts by topic, for at most limit topics.
func sumTopics(limit int, all ...map[string]int64) map[string]int64 {
	sum := map[string]int64{}
	for _, topics := range all {
		for _, name := range slices.Sorted(maps.Keys(topics)) {
			if _, known := sum[name]; known || len(sum) < limit {
				sum[name] += topics[name]
			}
		}
	}
	return sum
}

// markStopped gives a host that has announced its stop its state and health.
func markStopped(h *admin.FleetHost) {
	h.State, h.Health, h.Reason = admin.HostStopped, OK, ""
	if h.Ephemeral {
		h.State = admin.HostLeft
	}
	switch events := h.Ledger.Held + h.DeadLetters; {
	case events == 0 && h.State == admin.HostLeft && h.UnreadBytes > 0:
		h.Health, h.Reason = Error, fmt.Sprintf("it has left, and %d bytes of its files were not read; start it again to read them", h.UnreadBytes)
	case events == 0 && h.State == admin.HostLeft && h.Ledger.Unaccounted > 0:
		h.Health, h.Reason = Error, fmt.Sprintf("it has left, and %d of its events are unaccounted, as when a memory channel stops", h.Ledger.Unaccounted)
	case events == 0 && h.ReadFailure != "":
		h.Health, h.Reason = Error, "it has left, and "+h.ReadFailure
	case events == 0:
	case h.State == admin.HostLeft:
		h.Health, h.Reason = Error, fmt.Sprintf("it has left, and %d events stayed on it; start it again to deliver them", events)
	default:
		h.Health, h.Reason = Warning, fmt.Sprintf("it is stopped, and %d events wait for its next start", events)
	}
}

// storeFinalReport serves a host that exits once it has the answer.
func (g *gateway) storeFinalReport(ctx context.Context, s *session) error {
	err := backoff.Retry(ctx, afterConflict, func() error { return g.updateFinalReports(ctx, []*session{s}, true) })
	if err == nil && !s.finalStored.Load() {
		return errors.New("the report is not stored: the host has just been removed, or has reconnected")
	}
	return err
}

// recordStops stores the last reports of hosts that went in the middle of a clean stop, and deletes those of hosts that are back.
func (g *gateway) recordStops(ctx context.Context) {
	if err := g.updateFinalReports(ctx, g.sessions.list(""), false); err != nil {
		g.node.Log.Debug("cannot store which hosts are stopped; retrying", "err", err)
	}
}

// updateFinalReports makes the metadata agree with sessions. If exiting, they count as closed.
func (g *gateway) updateFinalReports(ctx context.Context, sessions []*session, exiting bool) error {
	cluster := g.standing()
	if cluster.passive != nil {
		return nil
	}
	var changes []controller.ObjectChange
	var stopped []*session
	for _, s := range sessions {
		s.mu.Lock()
		report, heard, closed := s.report, s.heard, s.closed || exiting
		s.mu.Unlock()
		if s.finalStored.Load() || report == nil || closed != report.Stopping || len(changes) == stopsPerWrite {
			continue
		}
		old := g.hosts.get(cluster.image, s.name)
		if old.value == nil || old.value.Digest != s.digest() || !closed && old.value.Final == nil {
			continue
		}
		if closed && !exiting && old.value.Final != nil && old.value.Final.At.After(heard) {
			s.finalStored.Store(true) // the host has finished its stop at another node
			continue
		}
		h := *old.value
		h.Final = nil
		if closed {
			h.Final = &finalReport{heard, countsOf(report.HostSummary)}
			stopped = append(stopped, s)
		}
		changes = append(changes, g.hosts.replace(old, &h))
	}
	if len(changes) == 0 {
		return nil
	}
	if err := g.alter(ctx, changes...); err != nil {
		return err
	}
	for _, s := range stopped {
		s.finalStored.Store(true)
	}
	return nil
}
