// Package agentstore finds the store of an agent, and keeps it from leaving a backlog in another.
//
// A store records its owner (owner.go). A start compares itself with each owner (search.go), takes
// the store that it has the strongest claim to (rule.go), and refuses if that leaves its events or
// positions in another (leftbehind.go). A registry leads to the stores that the agent has had with
// another --data, HOME or user (elsewhere.go), or under sluice serve (served.go). Package storeplace
// says where stores lie.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package agentstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/storeplace"
	"github.com/sluicehq/sluice/topologies"
)

// Request describes the agent that wants its store.
type Request struct {
	Agent *topologies.Agent
	// OtherAgents are the rest of those in the configuration.
	OtherAgents []string
	Definition  deploy.Definition
	URIs        []string // of the configuration, with their queries
	Home        string   // may be empty if Data is set
	Data        string   // --data, which overrides the choice
	// DataOfImage says that Data is the image's choice, and not the user's.
	DataOfImage bool
	// Node is the name of the node if sluice serve runs the agent. DataOfNode says that Data is
	// the node's choice, and not the user's.
	Node       string
	DataOfNode bool
	// AccountHome is the home of the user's account, which is only read. MachineDir is as in
	// storeplace.Registry. Either may be empty.
	AccountHome, MachineDir string
	LeaveBacklog            bool // the agent starts although another of its stores holds events
	KeyFile                 string
	Drain                   time.Duration // assumed for a stopping agent that names no deadline
	DryRun                  bool          // nothing is changed
	Log                     *slog.Logger
}

// Store is the data directory of an agent.
type Store struct {
	Dir, Why string
	// Warnings are about its place. Find has logged them.
	Warnings []topologies.Fault
	// Release ends the lock on Dir that tells other agents that this one runs, until the store is open.
	Release func()

	search *search
	// listed is set if the rule knows Dir. Otherwise only the registry leads there, and the store never moves.
	listed bool
	// apart is what this start adds to its owner's Apart.
	apart []string
	// last is the search of the configuration that runs, or nil before the agent has started.
	last *search
}

// Find chooses the store, moves it to where the configuration says, and reserves it until Release.
// If the same agent runs already, Find or the opening of its store fails.
func Find(ctx context.Context, r Request) (*Store, error) {
	if r.DataOfImage && !storeplace.Of(r.Agent, r.Home).PrefersImage(r.Data, storeplace.ReadMounts()) {
		r.Data, r.DataOfImage = "", false
	}
	search := newSearch(r)
	s := &Store{search: search, Release: func() {}}
	if r.Data != "" {
		return s, s.takeNamed(ctx)
	}
	err := search.afterPredecessors(ctx)
	if err != nil {
		return nil, err
	}
	defer search.unlock()
	chosen := choose(search.stores)
	e := search.freePlace()
	if chosen == nil {
		if err = search.missing; err == nil && search.places.Vanished(e.Dir) == "" { // else the operator has cleared dataDirs
			err = search.shared.Missing(search.me.tag(0))
		}
	}
	s.listed = true
	if last := search.lastElsewhere(); chosen == nil && last != nil {
		chosen, s.listed = last, false
	}
	if chosen != nil {
		e = chosen.Entry
	}
	s.Dir, s.Why = absolute(e.Dir), e.Why
	if err = cmp.Or(err, search.refusal(chosen)); err == nil {
		s.apart, err = search.checkTwins(s.Dir, r.LeaveBacklog)
	}
	if err != nil {
		return nil, fmt.Errorf("agent %s: %w", r.Agent.Name, err)
	}
	if r.Log.Enabled(ctx, slog.LevelWarn) {
		search.warnOfBacklogs(chosen)
	}
	if chosen != nil && chosen.running && chosen.dirsChanged && !r.DryRun {
		return nil, s.Explain(persistence.ErrInUse) // it may be moving, and opening its old path would make a new store
	}
	return s, s.take(chosen)
}

// takeNamed takes the store of --data.
func (s *Store) takeNamed(ctx context.Context) (err error) {
	search := s.search
	s.Dir, s.Why = absolute(search.Data), "--data"
	if search.DataOfImage {
		s.Why = "the image's data directory"
	}
	if search.Home != "" { // the rule chooses it from now on if it is one of the choices that a refusal names
		search.scan()
		s.listed = search.at(s.Dir) != nil || s.Dir == search.freePlace().Dir
	}
	if !search.DryRun {
		if err := search.await(ctx, search.runningElsewhere()); err != nil {
			return err
		}
	}
	answersRefusal := s.listed && search.refusal(choose(search.stores)) != nil
	if s.apart, err = search.checkTwins(s.Dir, search.LeaveBacklog || answersRefusal); err != nil {
		return fmt.Errorf("agent %s: %w", search.Agent.Name, err)
	}
	return s.take(search.at(s.Dir))
}

// take makes Dir the agent's. c is nil for a new store.
func (s *Store) take(c *candidate) error {
	r, places := s.search.Request, s.search.places
	if gone := places.Vanished(s.Dir); gone != "" && (r.Data == "" || gone == s.Dir) {
		r.Log.Error("the agent's store has vanished, and any events that it had not delivered are lost; starting with an empty one", "store", gone)
	}
	s.search.me.MoveDue = s.listed && c != nil && c.dirsChanged
	if s.listed && !r.DryRun && !inUse(s.Dir) {
		if err := s.adopt(c); err != nil {
			return err
		}
	}
	s.Warnings = places.Exposed(s.Dir, r.Data != "" || !r.DryRun)
	if r.Data == "" && r.DryRun && s.search.me.MoveDue {
		s.Why += "; a start may move it to " + places.New().Dir
	} else if r.Data == "" || r.DataOfImage {
		s.Warnings = append(s.Warnings, places.Misplaced(s.Dir)...)
	}
	for _, f := range s.Warnings {
		r.Log.Warn(f.Message+"; "+f.Hint, "code", f.Code)
	}
	return nil
}

// adopt changes what is on disk. Each step can be repeated after a crash, and the owner comes last.
func (s *Store) adopt(c *candidate) error {
	byRule := s.search.Data == ""
	if c != nil && c.name != "" && !c.sameName && !c.sibling && (c.sharesSource || c.claim() != noClaim) {
		if err := s.rename(c); err != nil {
			return fmt.Errorf("take over the store %s: %w", s.Dir, err)
		}
	}
	last, _ := readOwner(s.Dir, s.search.Agent.Name)
	s.search.places.Unlink(s.Dir, last.Dirs)
	if c != nil && byRule {
		s.move(c)
	}
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return fmt.Errorf("create the store %s: %w; make that directory for the agent's user, or name another with --data", s.Dir, err)
	}
	s.Release, _ = durable.LockDir(s.Dir, syscall.LOCK_EX|syscall.LOCK_NB)
	if c == nil || byRule && c.claim() > byContent { // else it may be another's, and only a successful start counts
		s.record(s.search)
	}
	return nil
}

// rename gives the store's state and owner the agent's name.
func (s *Store) rename(c *candidate) error {
	name := s.search.Agent.Name
	s.Why = "renamed from " + c.name
	if s.search.shared.Usable() {
		_ = s.search.shared.Point(s.Dir, s.search.me.tag(0)) // a service user may have no home to write to
	}
	if err := agent.RenameIn(s.Dir, c.name, name); err != nil {
		return err
	}
	if err := c.owner.write(s.Dir, name); err != nil {
		return err
	}
	return os.Remove(ownerFile(s.Dir, c.name))
}

// move takes the store out of Flume's reach, and to the directories that the agent names now.
func (s *Store) move(c *candidate) {
	from, why := s.Dir, "where Flume could delete it"
	dir, err := s.search.places.Move(from)
	if err == nil && c.dirsChanged {
		release, _ := durable.LockDir(dir, syscall.LOCK_EX|syscall.LOCK_NB) // a second start sees it as running
		defer release()
		free := s.search.freePlace().Dir
		s.search.unlock() // a copy may take long, so other agents may choose meanwhile
		why = "since dataDirs or checkpointDir has changed"
		if len(s.search.me.Dirs) == 0 && (len(c.owner.Dirs) > 0 || c.owner.MoveDue) { // the operator may delete the former ones
			dir, err = s.search.shared.Receive(dir, free, s.search.Log)
		} else {
			dir, err = s.search.places.Relocate(dir, s.search.Log)
		}
		s.search.me.MoveDue = err != nil
	}
	if dir != from {
		s.Dir, s.Why = dir, "moved from "+from+", "+why
		s.search.places.Unlink(dir, nil)
	}
	if err != nil {
		s.search.Log.Warn("cannot move the store; the next start tries again", "store", from, "err", err)
	}
}

// CheckReload refuses a change of the running agent if a start with it would be refused.
func (s *Store) CheckReload(a *topologies.Agent) error {
	if s.last == nil || s.search.Data != "" {
		return nil
	}
	now := s.search.with(a)
	now.scan()
	if own := now.at(s.Dir); own != nil {
		return now.refusal(own)
	}
	return nil
}

// Record lets the next start find the store of a, which runs there, or miss it.
func (s *Store) Record(a *topologies.Agent) {
	s.Release() // the store's own lock has taken over
	now := s.search.with(a)
	s.last = now
	if now.Data == "" && s.listed && !slices.Equal(now.me.Dirs, s.search.me.Dirs) {
		now.Log.Warn("dataDirs or checkpointDir has changed; the backlog stays in the store's present place until the agent restarts", "store", s.Dir)
	}
	now.me.Dirs, now.me.MoveDue = s.search.me.Dirs, s.search.me.MoveDue
	s.record(now)
	// Only now: of two instances that start at once, the later one sees the other's record.
	if running := now.runningTwins(s.Dir); len(running) > 0 {
		s.apart = append(running, s.apart...)
		s.record(now)
	}
}

func (s *Store) record(now *search) {
	me := now.me
	last, _ := readOwner(s.Dir, now.Agent.Name)
	former := without(append(last.uses(), last.Former...), me.uses())
	me.Former = former[:min(len(former), formerMax)]
	for _, c := range agent.IdentifiedIn(s.Dir, now.Agent).Channels {
		me.Channels = append(me.Channels, c.StateName())
	}
	me.Apart = append(slices.Compact(slices.Sorted(slices.Values(without(s.apart, last.Apart)))), last.Apart...)
	me.Apart = me.Apart[:min(len(me.Apart), apartMax)]
	err := me.write(s.Dir, now.Agent.Name)
	if storedir.Exists(s.Dir) {
		err = errors.Join(err, s.link(now))
	}
	if err != nil {
		now.Log.Warn("cannot record which store is this agent's; pass --data if you change or move its configuration", "store", s.Dir, "err", err)
	}
}

// link leaves the pointers to the store.
func (s *Store) link(now *search) error {
	if err := now.registry().Add(s.Dir, hasLastingChannel(now.Agent)); err != nil { // as in a container with a read-only root
		now.Log.Info("cannot register the store; keep --data and HOME as they are", "store", s.Dir, "err", err)
	}
	own, _ := now.places.Split()
	switch {
	case s.listed:
		now.places.Record(s.Dir)
		_ = now.shared.Link(s.Dir, now.me.tag(0)) // a service user may have no home to write to
		if own != nil {
			return own.Link(s.Dir)
		}
	case now.DataOfImage && own != nil:
		_ = own.Link(s.Dir) // a new container without this store then misses it; checkpointDir need not be writable
	case now.Home != "" && len(now.places.Exposed(s.Dir, true)) > 0:
		now.places.Record(s.Dir)
	}
	return nil
}

// Explain adds the next step to the error of a store that is in use.
func (s *Store) Explain(err error) error {
	if !errors.Is(err, persistence.ErrInUse) || s.search.Data != "" {
		return err
	}
	name, from := s.search.Agent.Name, ""
	if o, owner := readOwner(s.Dir, name); owner != "" {
		name, from = owner, " from "+o.String()
	}
	return fmt.Errorf("%w; agent %s seems to run already%s: stop it first, or give a second agent its own --data", err, name, from)
}
