package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/storeplace"
	"github.com/sluicehq/sluice/topologies"
)

// agentStore is the data directory of an agent.
type agentStore struct {
	dir, why string
	fixed    bool // --data names it
	home     string
	log      *slog.Logger
}

// findStore finds the store of a, or takes data. Unless dryRun is set, it moves one that Flume could delete.
func findStore(data string, a *topologies.Agent, dryRun bool, log *slog.Logger) (*agentStore, error) {
	s := &agentStore{dir: data, why: "--data", fixed: data != "", log: log}
	var err error
	if s.home, err = os.UserHomeDir(); err != nil && !s.fixed {
		return nil, fmt.Errorf("no --data, and no home directory: %w", err)
	}
	places := storeplace.Of(a, s.home)
	if !s.fixed {
		if s.dir, s.why, err = places.Find(); err != nil {
			return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
		}
	}
	if s.dir, err = filepath.Abs(s.dir); err != nil {
		return nil, err
	}
	if gone := places.Vanished(s.dir); gone != "" && (!s.fixed || gone == s.dir) {
		log.Error("the agent's store has vanished, and any events that it had not delivered are lost; starting with an empty one", "store", gone)
	}
	if !s.fixed && !dryRun {
		from := s.dir
		if s.dir, err = places.Move(from); s.dir != from {
			s.why = "moved from " + from + ", where Flume could delete it"
		}
		if errors.Is(err, persistence.ErrInUse) {
			return s, nil // opening it says by whom
		} else if err != nil {
			log.Warn("cannot move the store out of checkpointDir", "err", err)
		}
	}
	for _, f := range places.Exposed(s.dir, s.fixed || !dryRun) {
		log.Warn(f.Message+"; "+f.Hint, "code", f.Code)
	}
	if !dryRun {
		s.link(a)
	}
	return s, nil
}

// link lets the next start find the store of a, though its configuration changes, or miss it.
func (s *agentStore) link(a *topologies.Agent) {
	switch places := storeplace.Of(a, s.home); {
	case s.home == "" || !persistence.Exists(s.dir):
	case !s.fixed:
		if err := places.Link(s.dir); err != nil {
			s.log.Warn("cannot link to the data directory; pass --data if you remove the channel that names its place", "store", s.dir, "err", err)
		}
	case len(places.Exposed(s.dir, true)) > 0:
		places.Record(s.dir)
	}
}
