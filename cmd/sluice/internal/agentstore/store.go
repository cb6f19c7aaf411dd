// Package agentstore finds the store of an agent among those of other agents with its name.
//
// A store records its owner: the path of the configuration, what the sources read, and where
// the sinks write. An agent takes the store whose owner is itself, perhaps edited or moved
// (match.go). Any other agent gets a new one. A store of an earlier release has no owner, and
// is judged by its content (unowned.go). Package storeplace says where stores may lie.
package agentstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/storeplace"
	"github.com/sluicehq/sluice/topologies"
)

// Request describes the agent that wants its store.
type Request struct {
	Agent *topologies.Agent
	// OtherAgents are the rest of those in the configuration.
	OtherAgents []string
	Definition  deploy.Definition
	URIs        []string // of the configuration, with their queries
	HostName    string   // in a fleet, with --join
	Home        string   // may be empty if Data is set
	Data        string   // --data, which overrides the choice
	KeyFile     string
	DryRun      bool // nothing is changed
	Log         *slog.Logger
}

// Store is the data directory of an agent.
type Store struct {
	Dir, Why string

	request Request
	// listed is set if other agents of the name can find Dir. Then it needs an owner.
	listed bool
	// unverified is set if the store may be another agent's. Then only a successful start records the owner.
	unverified bool
	// unlock ends the lock on Dir that tells them that this agent runs, even before the store is open.
	unlock func()
}

// Find chooses the store and reserves it until Release. It moves one that Flume could delete.
// If the same agent runs already, it returns that store, and opening it fails.
func Find(ctx context.Context, r Request) (*Store, error) {
	s := &Store{Dir: r.Data, Why: "--data", request: r, unlock: func() {}}
	places := storeplace.Of(r.Agent, r.Home)
	own, shared := places.Split()
	fixed := r.Data != ""
	s.listed = shared.Usable()
	if fixed {
		s.unverified = true
		s.listed = s.listed && r.Home != "" && slices.ContainsFunc(shared.Entries(), func(e storeplace.Entry) bool { return sameFile(e.Dir, r.Data) })
	}
	if s.listed && !r.DryRun {
		_ = os.MkdirAll(shared.Home(), 0o700) // a service user may have no home to write to
	}
	if s.listed || !fixed {
		unlock, err := lockChoice(ctx, shared)
		if err != nil {
			return nil, err
		}
		defer unlock()
	}
	if !fixed {
		c := newChoice(r, own, shared)
		chosen, err := c.choose(ctx)
		if err != nil {
			return nil, err
		}
		s.Dir, s.Why, s.unverified = chosen.Dir, chosen.Why, c.unreadable
		c.warnOfOtherStores(ctx, s.Dir)
	}
	if err := s.protect(places); err != nil {
		return nil, err
	}
	if !r.DryRun {
		s.reserve()
	}
	return s, nil
}

// Guess returns the directory that Find would choose, or "" if it would fail.
func Guess(ctx context.Context, r Request) string {
	r.DryRun, r.Log = true, slog.New(slog.DiscardHandler)
	s, err := Find(ctx, r)
	if err != nil {
		return ""
	}
	return s.Dir
}

// protect moves the store out of Flume's reach, or warns that it is or was within it.
func (s *Store) protect(places *storeplace.Places) (err error) {
	r, fixed := s.request, s.request.Data != ""
	if s.Dir, err = filepath.Abs(s.Dir); err != nil {
		return err
	}
	if gone := places.Vanished(s.Dir); gone != "" && (!fixed || gone == s.Dir) {
		r.Log.Error("the agent's store has vanished, and any events that it had not delivered are lost; starting with an empty one", "store", gone)
	}
	if !fixed && !r.DryRun {
		from := s.Dir
		if s.Dir, err = places.Move(from); s.Dir != from {
			s.Why = "moved from " + from + ", where Flume could delete it"
		}
		if errors.Is(err, persistence.ErrInUse) {
			return nil // opening it says by whom
		} else if err != nil {
			r.Log.Warn("cannot move the store out of checkpointDir", "err", err)
		}
	}
	for _, f := range places.Exposed(s.Dir, fixed || !r.DryRun) {
		r.Log.Warn(f.Message+"; "+f.Hint, "code", f.Code)
	}
	return nil
}

// reserve leaves failures to the opening of the store, which explains them.
func (s *Store) reserve() {
	if s.listed {
		if os.MkdirAll(s.Dir, 0o700) != nil || inUse(s.Dir) {
			return
		}
		s.unlock, _ = tryLock(s.Dir)
	}
	if !s.unverified {
		s.Record(s.request.Agent)
	}
}

// Release ends the reservation.
func (s *Store) Release() { s.unlock() }

// Record lets the next start find the store of a, though its configuration changes, or miss it.
func (s *Store) Record(a *topologies.Agent) {
	r := s.request
	r.Agent = a
	if r.Home == "" {
		return
	}
	places := storeplace.Of(a, r.Home)
	own, shared := places.Split()
	me := ownerOf(r)
	var err error
	if s.listed || r.Data == "" && (shared.Usable() || persistence.Exists(s.Dir)) { // a reload may have made it usable
		err = me.write(s.Dir, a.Name)
	}
	switch {
	case !persistence.Exists(s.Dir):
	case r.Data == "":
		err = errors.Join(err, shared.Link(s.Dir, me.tag(0)))
		if own != nil {
			err = errors.Join(err, own.Link(s.Dir))
		}
	case len(places.Exposed(s.Dir, true)) > 0:
		places.Record(s.Dir)
	}
	if err != nil {
		r.Log.Warn("cannot record which store is this agent's; pass --data if you change or move its configuration", "store", s.Dir, "err", err)
	}
}

// Explain adds the next step to the error of a store that is in use.
func (s *Store) Explain(err error) error {
	if !errors.Is(err, persistence.ErrInUse) || s.request.Data != "" {
		return err
	}
	from := ""
	if o, ok := readOwner(s.Dir, s.request.Agent.Name); ok {
		from = " from " + o.String()
	}
	return fmt.Errorf("%w; agent %s seems to run already%s: stop it first, or give a second agent its own --data", err, s.request.Agent.Name, from)
}

// Keys returns the keys of a's store: those in keyFile, else those that its channels name.
func Keys(a *topologies.Agent, keyFile string) (*encryption.Keyring, error) {
	if keyFile != "" {
		return encryption.ReadKeyFile(keyFile)
	}
	return agent.EncryptionKeys([]topologies.Agent{*a})
}
