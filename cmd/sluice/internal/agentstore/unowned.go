package agentstore

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// evidence is what a store without an owner says of the starting agent. The greater one counts.
type evidence int

const (
	noEvidence evidence = iota
	contradicts
	confirms
)

func evidenceOf(matches bool) evidence {
	if matches {
		return confirms
	}
	return contradicts
}

// askMax is how long a running agent has to name its configuration.
const askMax = 3 * time.Second

// inherits reports whether a store without an owner is the agent's. Without evidence it is, as
// it was in the release that wrote it.
func (c *choice) inherits(ctx context.Context, s *candidate) bool {
	if s.running {
		if config := runningConfig(ctx, s.Dir); config != nil {
			if where := locate(config, c.me.Config); where != goneFile {
				return where == sameConfig
			}
		}
	}
	state, err := s.state()
	if err != nil {
		c.Log.Warn("cannot tell whose store this is; if it is another agent's, start that one first", "store", s.Dir, "err", err)
		c.unreadable = true
		return true
	}
	found := c.weigh(s.Dir, state)
	if found == noEvidence && !s.running && backlog(state) > 0 {
		c.Log.Warn("taking over a store of an earlier release: it fits this agent, but does not record its configuration", "store", s.Dir, "events", backlog(state))
	}
	return found != contradicts
}

// runningConfig asks the agent that has the store open. It returns nil without an answer.
func runningConfig(ctx context.Context, store string) (config []string) {
	ctx, cancel := context.WithTimeout(ctx, askMax)
	defer cancel()
	client, err := admin.NewClient("unix:" + store)
	if err != nil {
		return nil
	}
	status, err := client.Status(ctx)
	if err != nil {
		return nil
	}
	for _, d := range status.Deployed {
		if d.Origin == deploy.OriginAPI {
			continue
		}
		for _, path := range d.Files {
			if d.Origin != deploy.OriginRemote && !filepath.IsAbs(path) {
				cwd, _ := os.Readlink(fmt.Sprintf("/proc/%d/cwd", status.PID)) // without /proc, ours is the best guess
				path = absolute(filepath.Join(cwd, path))
			}
			config = append(config, path)
		}
	}
	return config
}

func (c *choice) weigh(store string, state *persistence.AgentState) (found evidence) {
	if !channelsFit(c.Agent, state) {
		if backlog(state) > 0 {
			return contradicts // the agent could not deliver them
		}
		found = contradicts
	}
	var host struct{ Name string }
	if c.HostName != "" && json.Unmarshal(state.FleetIdentity, &host) == nil && host.Name != c.HostName {
		found = contradicts
	}
	found = max(found, c.sourceEvidence(store, state))
	if found == noEvidence { // agents may share a destination, so it overrules nothing
		return sinkEvidence(c.Agent, state)
	}
	return found
}

// channelsFit reports whether a and the store have a file channel in common, or both have none.
func channelsFit(a *topologies.Agent, state *persistence.AgentState) bool {
	fit := len(state.Backlogs) == 0
	for _, c := range a.Channels {
		if c.Kind == nil || c.Kind.Has(kinds.InMemory) {
			continue
		}
		if _, stored := state.Backlogs[c.Name]; stored {
			return true
		}
		if c.Kind.Name == "file" && len(state.Sources) > 0 { // else nothing has run there yet
			fit = false
		}
	}
	return fit
}

// sourceFiles are left in the store by the sources of these kinds.
var sourceFiles = map[string]string{"taildir": "taildir-position.sha256", "spooldir": "spooldir-meta.sha256", "kafka": "committed.json"}

// sourceEvidence looks at the sources that the agent and the store both name. The store also has those
// that were removed long ago.
func (c *choice) sourceEvidence(store string, state *persistence.AgentState) (found evidence) {
	a := c.Agent
	known := false
	for _, source := range a.Sources {
		entries := state.Sources[source.Name]
		if source.Kind == nil || len(entries) == 0 {
			continue
		}
		known = true
		if e, decides := c.positionFileEvidence(store, state, source); decides {
			found = max(found, e)
			continue
		}
		if source.Kind.Name == "spooldir" && neverSpooled(source.Settings) {
			found = max(found, contradicts)
		}
		for kind, file := range sourceFiles {
			_, err := os.Stat(filepath.Join(store, "agents", a.Name, source.Name, file))
			isKind := source.Kind.Name == kind
			if err == nil && !isKind || err != nil && isKind && kind == "taildir" { // only taildir always writes it
				found = max(found, contradicts)
			}
		}
		for _, e := range entries {
			_, stream, isPosition := strings.Cut(string(e.Key), "/")
			if _, n := binary.Uvarint(e.Value); isPosition && n > 0 {
				found = max(found, positionEvidence(source, stream, e.Value[n:]))
			}
		}
	}
	_, imported := state.Sources[""] // an import has positions under the empty name
	if !known && (len(state.Sources) > 1 || len(state.Sources) == 1 && !imported) && len(a.Sources) > 0 {
		return contradicts
	}
	return found
}

// neverSpooled reports whether a local spoolDir lacks the trackerDir that its source makes at the start.
// That says nothing of a directory that is new each day.
func neverSpooled(s topologies.Settings) bool {
	dir, tracker := absolute(s.Path("spoolDir")), s.String("trackerDir")
	if !filepath.IsAbs(tracker) {
		tracker = filepath.Join(dir, tracker)
	}
	_, err := os.Stat(dir)
	return err == nil && isGone(tracker) && !date.MatchString(dir)
}

// positionEvidence says whether a stored position is in something that source reads.
func positionEvidence(source topologies.Component, stream string, data []byte) evidence {
	s := source.Settings
	switch kind := source.Kind.Name; {
	case kind == "taildir":
		var file struct{ Path string }
		_ = json.Unmarshal(data, &file) // another kind's position has no path
		return evidenceOf(slices.ContainsFunc(s.List("filegroups"), func(group string) bool {
			return inFileGroup(absolute(s.Path("filegroups."+group)), file.Path)
		}))
	case kind == "kafka" && s.String("kafka.topics.regex") == "":
		topic, _, _ := strings.Cut(stream, "/")
		return evidenceOf(slices.Contains(strings.Fields(strings.ReplaceAll(s.String("kafka.topics"), ",", " ")), topic))
	case kind == "exec", source.Kind.Has(kinds.Pushed):
		return contradicts // they keep no positions
	}
	return noEvidence
}

// inFileGroup errs towards yes: it accepts any directory below a wildcard, any suffix of a
// rotated file, and a pattern that Go cannot compile.
func inFileGroup(group, path string) bool {
	mask := anyRelease
	if anyRun(group) != anyRelease(group) { // else its pattern may need the digits of a date
		mask = anyRun
	}
	dir, pattern := filepath.Split(mask(group))
	at, file := filepath.Split(mask(absolute(path)))
	if i := strings.IndexAny(dir, "*?"); i >= 0 && strings.HasPrefix(at, dir[:i]) {
		at = dir
	}
	matches, err := regexp.MatchString("^(?:"+pattern+")", file)
	return path != "" && (at == dir || sameFile(at, dir)) && (matches || err != nil)
}

// sinkEvidence says whether the files that the store's sinks left unfinished are in the
// directories of a's file_roll sinks.
func sinkEvidence(a *topologies.Agent, state *persistence.AgentState) (found evidence) {
	for _, sink := range a.Sinks {
		dir := sink.Settings.Path("sink.directory")
		for _, e := range state.Sinks[sink.Name] {
			var file struct{ Dir string }
			if dir != "" && strings.HasPrefix(string(e.Key), "file/") && json.Unmarshal(e.Value, &file) == nil {
				found = max(found, evidenceOf(anyRun(absolute(file.Dir)) == anyRun(absolute(dir)) || sameFile(file.Dir, dir)))
			}
		}
	}
	return found
}
