package agentstore

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/storeplace"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Earlier releases recorded less about a store's owner, or nothing. A store is chosen before it is opened, so no
// migration can add that. This file has what is presumed instead; the first start then records the owner.

const (
	positionHashes       = "taildir-position.sha256"
	positionFileBytesMax = 16 << 20
)

// unknownOwner names the owner of a store that has no record of one.
const unknownOwner = "an agent of an earlier release"

// fits is for the releases that recorded no owner and went by the name alone. Their
// store stays with an agent whose sources can have run there, and which can deliver its events.
func (s *search) fits(c *candidate) bool {
	state, err := s.readState(c)
	if err != nil {
		return s.shared.Usable() // opening it explains the error
	}
	delete(state.Sources, "") // the positions of an import
	ranHere := len(s.Agent.Sources) == 0 || len(state.Sources) == 0
	for _, source := range s.Agent.Sources {
		if source.Kind != nil && len(state.Sources[source.Name]) > 0 && s.canHaveRun(source, c.Dir, state) {
			ranHere = true
			if source.Kind.Name == "journald" {
				c.journals = append(c.journals, source.Name)
			}
		}
	}
	delivers := backlog(state) == 0 || slices.ContainsFunc(s.Agent.Channels, func(c topologies.Component) bool {
		_, stored := state.Backlogs[c.Name]
		return stored && c.Kind != nil && !c.Kind.Has(kinds.InMemory)
	})
	return s.shared.Usable() && ranHere && delivers
}

// canHaveRun compares a source with what TAILDIR and spooldir leave behind.
func (s *search) canHaveRun(source topologies.Component, store string, state *persistence.AgentState) bool {
	own := filepath.Join(store, "agents", s.Agent.Name, source.Name)
	hashes, _ := os.ReadFile(filepath.Join(own, positionHashes)) // a kill can come before the first write
	wrote := func(path string) bool {
		text, _ := bounded.ReadRegular(path, positionFileBytesMax)
		return len(text) > 0 && bytes.Contains(hashes, fmt.Appendf(nil, "%x", sha256.Sum256(text)))
	}
	logs := tailedLogs(state.Sources[source.Name])
	switch settings := source.Settings; source.Kind.Name {
	case "spooldir":
		dir, tracker := absolute(settings.Path("spoolDir")), settings.String("trackerDir")
		return filepath.IsAbs(tracker) || !isGone(filepath.Join(dir, tracker))
	case "taildir":
		if len(hashes) > 0 && !settings.Has("positionFile") || wrote(settings.Path("positionFile")) {
			return true
		}
		others, _ := filepath.Glob(filepath.Join(filepath.Dir(store), "[^.]*.json"))
		return tailsAny(settings, logs) && !slices.ContainsFunc(others, wrote)
	}
	if len(hashes) == 0 {
		return len(logs) == 0
	}
	// If the store was opened and took events after TAILDIR last wrote, the source had changed its kind by then.
	last := lastWrite(own, positionHashes)
	return last.Before(lastWrite(store, "lock")) && last.UnixMilli() < state.LastEventMillis
}

// tailedLogs are the paths in TAILDIR's checkpoints.
func tailedLogs(checkpoints []persistence.KV) (paths []string) {
	for _, e := range checkpoints {
		var file struct{ Path string }
		if _, n := binary.Uvarint(e.Value); n > 0 && json.Unmarshal(e.Value[n:], &file) == nil && file.Path != "" {
			paths = append(paths, absolute(file.Path))
		}
	}
	return paths
}

func tailsAny(s topologies.Settings, paths []string) bool {
	return slices.ContainsFunc(s.List("filegroups"), func(group string) bool {
		dir, name := filepath.Split(absolute(s.Path("filegroups." + group)))
		pattern, err := regexp.Compile("^" + regexp.QuoteMeta(dir) + "(?:" + name + ")")
		return err == nil && slices.ContainsFunc(paths, pattern.MatchString)
	})
}

// ranUnrecorded reports whether an earlier release may have run the agent in c. Those recorded no
// owner with --data or under sluice serve, and ran instances side by side.
func (s *search) ranUnrecorded(c *candidate) bool {
	if c.name != "" || !storedir.Exists(c.Dir) {
		return false
	}
	if s.Node == "" {
		return true
	}
	state, err := s.readState(c) // a node that has run no file has no owner either
	return err != nil || len(state.Backlogs) > 0 || len(state.Sources) > 0
}

// unregistered returns the stores in the account's home directory, which an earlier release did not register.
func (s *search) unregistered() (dirs []string) {
	if s.AccountHome == "" || s.AccountHome == s.Home {
		return nil
	}
	found, _ := storeplace.Of(s.Agent, s.AccountHome).Stores()
	for _, f := range found {
		dirs = append(dirs, f.Dir)
	}
	return dirs
}

// presumedDirs returns the Dirs of the owner of c. Up to da169a4f none were recorded, but the store's place may tell.
func (s *search) presumedDirs(c *candidate) (dirs []string, known bool) {
	switch {
	case c.owner.Dirs != nil:
		return c.owner.Dirs, true
	case c.Inside || c.Linked:
		return s.me.Dirs, true
	case !c.Default || strings.HasSuffix(c.Dir, ".sluice"):
		return []string{c.Dir}, true
	}
	return nil, !s.shared.Usable() // with a usable home directory, dataDirs had no effect
}

// stakeBesideUnowned is stakeIn if the chosen store has no owner. What its agent had is unknown, but
// an earlier release ran it with no second store in its directories.
func stakeBesideUnowned(c *candidate) stake { return stake{events: c.Inside || c.Linked} }
