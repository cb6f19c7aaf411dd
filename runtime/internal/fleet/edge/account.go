package edge

import (
	"cmp"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
)

// minOffsetGap is the least that a store skips after a restore or a possible loss; see persistence/FORMAT.md.
const minOffsetGap = 1 << 24

// account is the ledger of all runs of one agent. The exported fields are stored.
type account struct {
	// Name is the agent's, if it differs from the state name.
	Name string `json:"name,omitempty"`
	// Totals has neither Held nor Unaccounted.
	Totals agent.Ledger        `json:"totals"`
	Logs   map[string]logState `json:"logs"` // by the state name of the channel, also if it no longer runs
	// Staged events have left their channels, and wait on disk for S3.
	Staged int64 `json:"staged,omitempty"`

	started time.Time
	renamed time.Time        // when it stopped to go on under another name; zero once it does
	shares  map[string]share // by component, as last added to Totals
}

// logState is where a channel's log stood when Totals was updated.
type logState struct {
	Next int64 `json:"next"`
	Held int64 `json:"held"`
	Dead int64 `json:"dead,omitempty"`
}

// share is what a running component adds to its agent's ledger.
type share struct {
	agent.Ledger // Held is what a crash would lose
	// replayed events are held too, but stay out of Totals: after a crash they are received again.
	replayed int64
}

func (a *account) update(s agent.Status) {
	if !s.Started.Equal(a.started) {
		a.started, a.shares, a.renamed = s.Started, nil, time.Time{}
	}
	if s.Renaming {
		a.renamed = time.Now()
	}
	if a.Name = ""; s.Name != stateName(s) {
		a.Name = s.Name
	}
	shares := map[string]share{}
	a.Staged = 0
	for _, source := range s.Sources {
		l := source.Ledger // its channels count what it has delivered
		shares["source/"+source.Name] = share{agent.Ledger{Received: l.Received - l.Delivered - l.Held, Copied: l.Copied, Dropped: l.Dropped, DeadLettered: l.DeadLettered}, l.Held}
	}
	for _, sink := range s.Sinks {
		a.Staged += sink.Ledger.Held
		shares["sink/"+sink.Name] = share{Ledger: agent.Ledger{Delivered: -sink.Ledger.Unaccounted}} // lost from staging
	}
	for _, c := range s.Channels {
		key, is := "channel/"+c.Name, share{Ledger: c.Ledger}
		was, seen := a.shares[key]
		switch {
		case c.Stale && seen:
			is = was
		case c.Stale, !c.Stopped.IsZero():
			if strings.HasSuffix(c.Name, " (staged)") {
				a.Staged += c.Size
			}
			continue
		case c.NextOffset > 0:
			log := cmp.Or(c.StateName, c.Name)
			if !seen {
				a.catchUp(a.Logs[log], logState{c.NextOffset - is.Received, is.Carried, c.DeadTotal - is.DeadLettered})
			}
			a.Logs[log], is.Carried, is.Held = logState{c.NextOffset, is.Held, c.DeadTotal}, 0, 0
		case c.Replayed:
			is.Received, is.Held, is.replayed = is.Received-is.Held, 0, is.Held
		}
		shares[key] = is
	}
	for key, is := range shares {
		was := a.shares[key]
		a.Totals.Add(agent.Ledger{
			Received: is.Received - was.Received, Copied: is.Copied - was.Copied, Carried: is.Carried - was.Carried,
			Delivered: is.Delivered - was.Delivered, Dropped: is.Dropped - was.Dropped, DeadLettered: is.DeadLettered - was.DeadLettered,
		})
	}
	a.shares = shares
}

func stateName(s agent.Status) string { return cmp.Or(s.StateName, s.Name) }

// renameGrace is how long the events of a renamed agent wait for it before they count as stranded.
const renameGrace = 30 * time.Second

// isRenaming reports whether the agent is about to run again.
func (a *account) isRenaming() bool { return time.Since(a.renamed) < renameGrace }

// catchUp counts what a log took and gave between the last checkpoint and a crash.
func (a *account) catchUp(was, is logState) {
	if put := is.Next - was.Next; put >= 0 && put < minOffsetGap {
		dead := is.Dead - was.Dead
		a.Totals.Add(agent.Ledger{Received: put, Delivered: was.Held + put - is.Held - dead, DeadLettered: dead})
		return
	}
	a.Totals.Received += max(is.Held-was.Held, 0) // offsets say nothing, so what is missing stays unaccounted
}

func (a *account) ledger(running bool) agent.Ledger {
	l := a.Totals
	l.Add(agent.Ledger{Held: a.Staged, Delivered: -min(a.Staged, l.Delivered), Carried: max(a.Staged-l.Delivered, 0)})
	for _, log := range a.Logs {
		l.Held += log.Held
	}
	if running {
		for _, s := range a.shares {
			l.Add(agent.Ledger{Received: s.replayed, Held: s.Held + s.replayed})
		}
	}
	l.Settle()
	return l
}
