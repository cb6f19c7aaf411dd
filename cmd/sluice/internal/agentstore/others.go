package agentstore

import (
	"context"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicehq/sluice/persistence"
)

const (
	// stoppedMax is how many stores of stopped agents with one name are kept whatever they hold.
	stoppedMax = 64
	// readsMax is how many stores one start reads for warnings, and how many for deletion.
	readsMax = 8
)

// reviewOthers warns of events that the choice leaves behind, and makes room for a new store.
func (c *choice) reviewOthers(ctx context.Context, chosen string) {
	isNew := !persistence.Exists(chosen)
	stopped := slices.DeleteFunc(c.lastUsedFirst(), func(s *candidate) bool { return s.running || sameFile(s.Dir, chosen) })
	reads := 0
	for _, s := range stopped {
		abandoned := !s.owned || s.where == goneFile || c.me.is(s.owner, s.where, false)
		if reads < readsMax && (isNew || abandoned) && c.Log.Enabled(ctx, slog.LevelWarn) && hasFiles(s.Dir, "segments", "staging") {
			reads++
			c.warnOfBacklog(s)
		}
	}
	if !isNew || c.DryRun || len(stopped) <= stoppedMax {
		return
	}
	for _, s := range stopped[stoppedMax:min(len(stopped), stoppedMax+readsMax)] {
		c.deleteIfEmpty(s)
	}
}

func (c *choice) warnOfBacklog(s *candidate) {
	const remedy = "; if it is this agent's, start once with --data and its path"
	log := c.Log.With("store", s.Dir, "owner", s.ownerName())
	state, err := s.state()
	staged := hasFiles(s.Dir, "staging")
	switch {
	case err != nil:
		log.Warn("cannot read the store of a stopped agent with this name"+remedy, "err", err)
	case backlog(state) > 0 || staged:
		log.Warn("the store of a stopped agent with this name holds undelivered events"+remedy, "events", backlog(state), "staged", staged)
	}
}

func backlog(state *persistence.AgentState) (events int64) {
	for _, n := range state.Backlogs {
		events += n
	}
	return events
}

// deleteIfEmpty gives up only the positions of sources, which Flume's own files have too.
func (c *choice) deleteIfEmpty(s *candidate) {
	if !s.Tagged || !s.owned || hasFiles(s.Dir, "staging", "dead-letters", "deployed") {
		return
	}
	state, err := s.state()
	if err != nil || !isEmpty(state) || inUse(s.Dir) {
		return
	}
	if err := c.shared.Delete(s.Dir); err != nil {
		c.Log.Warn("cannot delete an unused store", "store", s.Dir, "err", err)
		return
	}
	c.Log.Info("deleted an unused store without events", "store", s.Dir, "owner", s.ownerName(), "used", s.used)
}

func isEmpty(state *persistence.AgentState) bool {
	mayHoldEvents := backlog(state) > 0 || !state.Clean && len(state.Backlogs) > 0
	return !mayHoldEvents && state.OtherLogs == 0 && len(state.Sinks) == 0 && state.FleetIdentity == nil
}

// hasFiles reports whether any of these directories of a store has a file, or is unreadable.
func hasFiles(store string, dirs ...string) (found bool) {
	for _, dir := range dirs {
		_ = filepath.WalkDir(filepath.Join(store, dir), func(_ string, d fs.DirEntry, err error) error {
			if os.IsNotExist(err) || err == nil && d.IsDir() {
				return nil
			}
			found = true
			return fs.SkipAll
		})
	}
	return found
}
