package agentstore

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/storeplace"
	"github.com/sluicehq/sluice/topologies"
)

// candidate is a store of some agent with the name, or a directory that one has reserved.
type candidate struct {
	storeplace.Entry
	owned   bool
	owner   owner    // if owned
	where   location // if owned
	running bool
	used    time.Time
	// state reads the store once.
	state func() (*persistence.AgentState, error)
}

// choice is one agent's search for its store. It is valid only while lockChoice is held.
type choice struct {
	Request
	me         owner
	own        *storeplace.Places // nil without a checkpointDir
	shared     storeplace.Shared
	candidates []*candidate
	unreadable bool // the chosen store has no owner, and its content could not be read
}

func newChoice(r Request, own *storeplace.Places, shared storeplace.Shared) *choice {
	c := &choice{Request: r, me: ownerOf(r), own: own, shared: shared}
	for _, e := range shared.Entries() {
		o, owned := readOwner(e.Dir, r.Agent.Name)
		if !owned && !persistence.Exists(e.Dir) {
			continue
		}
		s := &candidate{Entry: e, owned: owned, owner: o, where: locate(o.Config, c.me.Config), running: inUse(e.Dir)}
		s.used = modified(filepath.Join(e.Dir, "witness")) // each start and stop writes it
		s.state = sync.OnceValues(func() (*persistence.AgentState, error) { return c.readState(e.Dir, r.Agent) })
		c.candidates = append(c.candidates, s)
	}
	return c
}

// modified is zero for a missing file.
func modified(path string) time.Time {
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

func (c *choice) readState(dir string, a *topologies.Agent) (_ *persistence.AgentState, err error) {
	if !persistence.Exists(dir) {
		return &persistence.AgentState{}, nil
	}
	o := persistence.Options{Log: slog.New(slog.DiscardHandler), Fatal: func(error) {}}
	if wrapped, _ := persistence.WrappedKeys(dir); len(wrapped) > 0 {
		if o.Keys, err = Keys(c.Agent, c.KeyFile); err != nil {
			return nil, err
		}
	}
	return persistence.ReadAgentState(dir, agent.StateNameIn(dir, a), o)
}

// choose returns the agent's store, or the place for a new one. It changes nothing, unless
// the agent was renamed.
func (c *choice) choose(ctx context.Context) (e storeplace.Entry, err error) {
	if c.own != nil {
		e.Dir, e.Why, err = c.own.Find()
		if err != nil || persistence.Exists(e.Dir) {
			return e, err
		}
	}
	if s := c.bestShared(ctx); s != nil {
		return s.Entry, nil
	}
	if former, ok := c.renamedFrom(); ok {
		if !c.DryRun {
			err = c.takeOver(former)
		}
		return storeplace.Entry{Dir: former.dir, Why: "renamed from " + former.name}, err
	}
	if err := c.shared.Missing(c.me.tag(0)); err != nil {
		return e, fmt.Errorf("agent %s: %w", c.Agent.Name, err)
	}
	if c.own != nil {
		return e, nil
	}
	return c.freePlace(), nil
}

// bestShared returns the agent's store among those in shared places, or nil.
func (c *choice) bestShared(ctx context.Context) *candidate {
	if !c.shared.Usable() {
		return nil
	}
	if s := c.bestOwned(); s != nil {
		return s
	}
	for _, s := range c.candidates {
		if !s.owned && c.inherits(ctx, s) {
			return s
		}
	}
	return nil
}

// bestOwned prefers, of equal stores, the last used: so one start with --data corrects a choice.
func (c *choice) bestOwned() (best *candidate) {
	most := -1
	for _, s := range c.lastUsedFirst() {
		if !c.owns(s) {
			continue
		}
		if points := c.me.likeness(s.owner, s.where); points > most {
			best, most = s, points
		}
	}
	return best
}

func (c *choice) owns(s *candidate) bool {
	if s.running {
		return s.owned && c.me.isRunning(s.owner, s.where)
	}
	return s.owned && c.me.isStopped(s.owner, s.where)
}

func (c *choice) lastUsedFirst() []*candidate {
	return slices.SortedStableFunc(slices.Values(c.candidates), func(a, b *candidate) int { return b.used.Compare(a.used) })
}

func (c *choice) freePlace() storeplace.Entry {
	first := c.shared.First()
	e := storeplace.Entry{Dir: first.Dir, Why: "new, " + first.Why}
	if s := c.at(first.Dir); s != nil {
		e.Why += fmt.Sprintf("; %s belongs to %s", filepath.Base(first.Dir), s.ownerName())
	}
	for n := 0; c.at(e.Dir) != nil; n++ {
		e.Dir = first.Dir + c.me.tag(n)
	}
	return e
}

func (c *choice) at(path string) *candidate {
	for _, s := range c.candidates {
		if sameFile(s.Dir, storeplace.Follow(path)) {
			return s
		}
	}
	return nil
}

func (s *candidate) ownerName() string {
	switch {
	case !s.owned:
		return "another configuration"
	case s.where == sameConfig:
		return "another run of " + s.owner.String()
	}
	return s.owner.String()
}
