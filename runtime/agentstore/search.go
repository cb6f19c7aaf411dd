package agentstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/predecessor"
	"github.com/sluicehq/sluice/runtime/internal/storeplace"
	"github.com/sluicehq/sluice/topologies"
)

// search is what one agent sees of the stores around it. A choice among them needs lockAndScan.
type search struct {
	Request
	me      owner
	places  *storeplace.Places
	shared  storeplace.Shared
	stores  []*candidate // by last use, newest first
	unlock  func()       // ends lockAndScan's lock; it may be called twice
	missing error        // a pointer in a checkpointDir leads to nothing
}

func newSearch(r Request) *search {
	s := &search{Request: r, me: ownerOf(r), places: storeplace.Of(r.Agent, r.Home)}
	s.me.Dirs = s.places.Dirs()
	_, s.shared = s.places.Split()
	return s
}

// with returns a new search for the agent as it is after a reload.
func (s *search) with(a *topologies.Agent) *search {
	r := s.Request
	r.Agent = a
	return newSearch(r)
}

// scan lists the stores. It changes nothing.
func (s *search) scan() {
	var found []storeplace.Found
	found, s.missing = s.places.Stores()
	s.stores = nil
	for _, f := range found {
		c := s.candidate(f)
		c.running = s.Data == "" && inUse(f.Dir)
		if c.name != "" || storedir.Exists(f.Dir) {
			s.compare(c)
			s.stores = append(s.stores, c)
		}
	}
	all := slices.Clone(s.stores)
	s.stores = slices.DeleteFunc(s.stores, func(c *candidate) bool { // an interrupted move begins again while its original is there
		return strings.HasSuffix(c.Dir, ".copied") && slices.ContainsFunc(all, func(other *candidate) bool { return other != c && other.isCopyOf(c) })
	})
	for _, c := range s.stores { // in the order in which early releases looked
		if c.name == "" && c.Default && s.Data == "" && choose(s.stores) == nil {
			c.fits = s.fits(c)
		}
	}
	slices.SortStableFunc(s.stores, func(a, b *candidate) int { return b.used.Compare(a.used) })
}

func (s *search) candidate(f storeplace.Found) *candidate {
	id, _ := os.ReadFile(filepath.Join(f.Dir, "id")) // a reserved directory has none
	c := &candidate{Found: f, id: string(id), used: lastUse(f.Dir)}
	c.owner, c.name = readOwner(f.Dir, s.Agent.Name)
	return c
}

// compare sets the fields of c that the rule reads.
func (s *search) compare(c *candidate) {
	me, o := s.me, c.owner
	wantsJournal := false
	for _, source := range s.Agent.Sources { // an owner has no ID for a journal
		if source.Kind != nil && source.Kind.Name == "journald" {
			now, partly, formerly := agent.ReadsJournalIn(c.Dir, source)
			wantsJournal = true
			c.readsJournal = c.readsJournal || now
			if now || formerly || partly && !c.running {
				c.journals = append(c.journals, source.Name)
			}
		}
	}
	if c.name == "" {
		return
	}
	temporary := isTemporary(o.Config)
	c.samePath = sameConfig(o.Config, me.Config) || temporary && isTemporary(me.Config)
	c.sameFile = c.samePath && !temporary && !me.Sources.variedFrom(o.Sources) && !me.Sinks.variedFrom(o.Sinks)
	c.fileGone = !temporary && slices.ContainsFunc(o.Config, isGone)

	sameText := me.Sources.Written == o.Sources.Written && me.Sinks.Written == o.Sinks.Written
	movedAlong := c.fileGone && sameText // relative paths lead elsewhere now
	c.sameSources = (slices.Equal(me.Sources.IDs, o.Sources.IDs) || movedAlong) && wantsJournal == c.readsJournal
	c.sameSinks = slices.Equal(me.Sinks.IDs, o.Sinks.IDs) || movedAlong
	c.sharesSource = overlap(me.Sources.IDs, o.Sources.IDs) || c.readsJournal
	c.sharesSink = overlap(me.Sinks.IDs, o.Sinks.IDs)
	// The members of a consumer group divide the work.
	readsAll := c.readsJournal || slices.ContainsFunc(me.Sources.IDs, func(id string) bool { return !strings.HasPrefix(id, "kafka:") })
	c.duplicate = sameText && readsAll && c.sharesSource && c.sharesSink

	s.compareDirs(c)
	c.sameName = c.name == s.Agent.Name
	c.sibling = slices.Contains(s.OtherAgents, c.name) && (c.samePath || !c.Inside)
	c.renamed = !c.sameName && (c.sameFile || c.fileGone) && c.sharesSource
}

func (s *search) compareDirs(c *candidate) {
	mine := s.me.Dirs
	theirs, known := s.presumedDirs(c)
	if !known {
		return
	}
	c.sameDirs = len(mine) > 0 && slices.Equal(mine, theirs)
	c.dirsChanged = !slices.Equal(mine, theirs) || c.owner.MoveDue
	defaultCheckpoint := c.sameFile && c.Default && s.shared.Usable()
	c.otherDirs = len(mine) > 0 && len(theirs) > 0 && !overlap(mine, theirs) && !defaultCheckpoint
}

// at returns the store at path, or nil.
func (s *search) at(path string) *candidate {
	for _, c := range s.stores {
		if durable.SameFile(c.Dir, path) {
			return c
		}
	}
	return nil
}

// freePlace is where a new store goes.
func (s *search) freePlace() storeplace.Entry {
	first := s.places.New()
	e := storeplace.Entry{Dir: first.Dir, Why: "new, " + first.Why}
	if c := s.at(first.Dir); c != nil {
		e.Why += "; " + filepath.Base(first.Dir) + " belongs to " + c.ownerName()
	}
	for n := 0; s.at(e.Dir) != nil; n++ {
		e.Dir = first.Dir + s.me.tag(n)
	}
	return e
}

func (s *search) readState(c *candidate) (_ *persistence.AgentState, err error) {
	if !storedir.Exists(c.Dir) {
		return &persistence.AgentState{}, nil
	}
	o := persistence.Options{Log: slog.New(slog.DiscardHandler), Fatal: func(error) {}}
	if wrapped, _ := persistence.WrappedKeys(c.Dir); len(wrapped) > 0 {
		if o.Keys, err = agent.StoreKeys(s.KeyFile, s.Agent); err != nil {
			return nil, err
		}
	}
	a := *s.Agent
	a.Name = cmp.Or(c.name, a.Name)
	return persistence.ReadAgentState(c.Dir, agent.StateNameIn(c.Dir, &a), o)
}

// isTemporary reports whether a configuration has no lasting path.
func isTemporary(config []string) bool {
	return len(config) == 0 || slices.ContainsFunc(config, mktempFile.MatchString)
}

func sameConfig(a, b []string) bool {
	return slices.EqualFunc(a, b, func(a, b string) bool { return anyRelease(a) == anyRelease(b) || durable.SameFile(a, b) })
}

func isGone(path string) bool {
	_, err := os.Stat(path)
	return filepath.IsAbs(path) && os.IsNotExist(err)
}

// lastUse is the time of a store's last start or stop, or of its last write if it was killed.
// The file "witness" is its durability checkpoint.
func lastUse(store string) time.Time { return lastWrite(store, "witness", "badger/*.mem") }

// lastWrite is the newest time of the files in dir that match a pattern, or zero if there are none.
func lastWrite(dir string, patterns ...string) (last time.Time) {
	for _, pattern := range patterns {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // fails only for a bad pattern
		for _, name := range names {
			if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.ModTime().After(last) {
				last = info.ModTime()
			}
		}
	}
	return last
}

const choiceWaitMax = time.Minute

// inUse reports whether a process has reserved or opened the store. The reservation is tested
// first, since a test of the store's lock could fail an agent that is just taking it.
func inUse(store string) bool {
	return durable.Locked(store) || durable.Locked(filepath.Join(store, "lock"))
}

// lockAndScan lets agents that start at the same time choose their stores in turn.
func (s *search) lockAndScan(ctx context.Context) (err error) {
	dir := s.shared.Home()
	if !s.DryRun && os.MkdirAll(dir, 0o700) != nil && s.shared.Usable() { // a service user may have no home to write to
		dir = filepath.Dir(s.shared.First().Dir)
	}
	// If dir cannot be locked at all, the store's own lock still keeps a second process out.
	s.unlock, err = durable.AwaitLock(ctx, dir, choiceWaitMax)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = fmt.Errorf("choose a store: another process has kept %s locked for %s; try again, or pass --data", dir, choiceWaitMax)
		return cmp.Or(ctx.Err(), err)
	}
	s.scan()
	return nil
}

// afterPredecessors is lockAndScan, after a wait for the stopping agents whose stores may become this one's.
func (s *search) afterPredecessors(ctx context.Context) error {
	err := s.lockAndScan(ctx)
	dirs := append(predecessors(s.stores), s.runningElsewhere()...)
	if err != nil || s.DryRun || len(dirs) == 0 {
		return err
	}
	s.unlock()
	if err := s.await(ctx, dirs); err != nil {
		return err
	}
	return s.lockAndScan(ctx)
}

// await returns when none of the stores belongs to a process that is stopping.
func (s *search) await(ctx context.Context, stores []string) error {
	return task.All(stores, len(stores), func(dir string) error {
		return predecessor.Await(ctx, dir, s.Drain, func(pid int, left time.Duration) {
			s.Log.Warn("waiting: the previous process is stopping", "store", dir, "pid", pid, "limit", left)
		})
	})
}
