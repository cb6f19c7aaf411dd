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

// readsMax is how many stores one start reads for warnings.
const readsMax = 8

// warnOfOtherStores warns of events that the choice leaves behind.
func (c *choice) warnOfOtherStores(ctx context.Context, chosen string) {
	isNew := !persistence.Exists(chosen)
	stopped := slices.DeleteFunc(c.lastUsedFirst(), func(s *candidate) bool { return s.running || sameFile(s.Dir, chosen) })
	reads := 0
	for _, s := range stopped {
		abandoned := !s.owned || s.where == goneFile || c.owns(s)
		if reads < readsMax && (isNew || abandoned) && c.Log.Enabled(ctx, slog.LevelWarn) {
			reads++
			c.warnOfBacklog(s)
		}
	}
	if isNew && c.Log.Enabled(ctx, slog.LevelWarn) {
		c.warnOfVanishedAgents(chosen)
	}
}

func (c *choice) warnOfBacklog(s *candidate) {
	const remedy = "; if it is this agent's, start once with --data and its path"
	log := c.Log.With("store", s.Dir, "owner", s.ownerName())
	state, err := s.state()
	staged := hasFiles(filepath.Join(s.Dir, "staging"))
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

// hasFiles reports whether there is a file below dir, or something unreadable.
func hasFiles(dir string) (found bool) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if os.IsNotExist(err) || err == nil && d.IsDir() {
			return nil
		}
		found = true
		return fs.SkipAll
	})
	return found
}
