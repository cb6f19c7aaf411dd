package agent

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/actors/agent/internal/rename"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Identities knows which state in a data directory belongs to which agent and component, so that
// it follows them through renames. persistence/FORMAT.md describes its file.
type Identities struct {
	deadLetters *deadletter.Store // may be nil
	channels    []rename.Names    // those that had a log at startup

	mu    sync.Mutex
	file  *rename.File
	table rename.Table // maps names to state as the stored table does
	err   error        // of reading file; nothing can be identified then
}

// OpenIdentities reads the identities of a data directory. deadLetters, unless nil, is told of renames.
// logs are the names of all logs in its store; a caller that runs no agent may omit them.
func OpenIdentities(dir string, deadLetters *deadletter.Store, logs ...string) *Identities {
	s := &Identities{file: rename.FileIn(dir), deadLetters: deadLetters}
	for _, log := range logs {
		if names, ok := strings.CutPrefix(log, "channel/"); ok {
			agent, channel, _ := strings.Cut(names, "/")
			s.channels = append(s.channels, rename.Names{Agent: agent, Component: channel})
		}
	}
	s.read()
	return s
}

// BeginIdentities follows the opening of a store in which agents may run. If nothing was ever
// written to it, it records that no agent has run there: see rename.File.Begin.
func BeginIdentities(dir string, store *persistence.Store) error {
	if store.OpenedAt() > 0 {
		return nil
	}
	return rename.FileIn(dir).Begin()
}

// RenameIn gives the state of an agent in a data directory to another name. No agent may run there.
func RenameIn(dir, from, to string) error {
	file := rename.FileIn(dir)
	table, err := file.Read()
	if err != nil {
		return err
	}
	return file.Write(table.WithAgentRenamed(from, to))
}

// ReadsJournalIn reports whether a source in a data directory reads a unit of the journald source,
// whether one overlaps because either reads all units, and whether a removed one did any of that.
func ReadsJournalIn(dir string, source topologies.Component) (now, partly, formerly bool) {
	return OpenIdentities(dir, nil).table.ReadsJournal(source)
}

// StateNameIn returns the state name of an agent in a data directory. dir is empty if it is unknown.
func StateNameIn(dir string, a *topologies.Agent) string {
	if dir != "" && a.Identity.State == "" {
		a = IdentifiedIn(dir, a)
	}
	return a.StateName()
}

// IdentifiedIn returns a with the identities that it has in a data directory, or as it is if
// those cannot be read.
func IdentifiedIn(dir string, a *topologies.Agent) *topologies.Agent {
	if identified, err := OpenIdentities(dir, nil).byName(a); err == nil {
		return identified
	}
	return a
}

// IdentifiedAsNew returns t with the identities that it gets where nothing has run.
func IdentifiedAsNew(t *topologies.Topology) *topologies.Topology {
	return rename.Table{}.Resolve(t, nil).Topology
}

// Related reports whether next looks like a version of old, by what the two read and write.
func Related(old, next *topologies.Topology) bool { return rename.Related(old, next) }

func (s *Identities) read() {
	table, err := s.file.Read()
	s.use(table)
	s.err = err
}

// Identified is a topology whose agents and components have their identities.
type Identified struct {
	*topologies.Topology
	// Returning are its agents that were undeployed, or belonged to another topology.
	Returning []string
	// Warnings say what is repeated or stays behind where a rename is unclear, by topologies.Change.Part.
	Warnings map[string]string

	from map[string]rename.Names
}

// HasRun reports whether the component with this topologies.Change.Part continues one that has run here.
func (t Identified) HasRun(component string) bool {
	_, found := t.from[component]
	return found
}

// Annotate adds to a plan that leads to the topology what a comparison of two versions cannot know.
func (t Identified) Annotate(p topologies.Plan) {
	for i := range p.Changes {
		c := &p.Changes[i]
		if from, ok := t.from[c.Part()]; ok && c.Action == topologies.Start {
			c.Rename(from.Agent, from.Component)
		}
		if warning := t.Warnings[c.Part()]; warning != "" {
			c.Warning = strings.TrimPrefix(c.Warning+"; "+warning, "; ")
		}
	}
}

// Preview says what Claim would return, and changes nothing.
func (s *Identities) Preview(t *topologies.Topology, busy []string) (Identified, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	identified, _, err := s.resolve(t, busy)
	return identified, err
}

// ErrNotRecorded is wrapped by an error of Claim whose result is valid all the same.
var ErrNotRecorded = errors.New("a rename at the next start may go unnoticed")

// Claim gives the agents and components of t their state, before they start. t replaces the
// topology of its name. busy are the state names of the agents that run for other topologies.
func (s *Identities) Claim(t *topologies.Topology, busy []string) (Identified, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	identified, table, err := s.resolve(t, busy)
	if err != nil {
		return identified, err
	}
	if err = s.file.Write(table); err != nil {
		if !maps.Equal(table.Renamed(), s.table.Renamed()) {
			return Identified{}, fmt.Errorf("record a rename: %w", err)
		}
		err = fmt.Errorf("%w; %w", err, ErrNotRecorded) // sinks must be able to drain a full disk
	}
	s.use(table)
	return identified, err
}

func (s *Identities) resolve(t *topologies.Topology, busy []string) (Identified, rename.Table, error) {
	if s.err != nil {
		s.read() // it may have been restored
	}
	if s.err != nil {
		return Identified{}, nil, s.err
	}
	resolve := s.table.Resolve
	if s.file.Partial {
		resolve = s.table.ResolvePartial
	}
	r := resolve(t, busy, s.channels...)
	return Identified{Topology: r.Topology, Returning: r.Returning, Warnings: r.Warnings, from: r.From}, r.Table, nil
}

func (s *Identities) use(table rename.Table) {
	s.table = table
	if s.deadLetters == nil {
		return
	}
	files := map[deadletter.Name]deadletter.Name{}
	for _, a := range table {
		for _, c := range a.WithInstances() {
			if c.Category != kinds.Channel {
				source := c.Category == kinds.Source
				files[deadletter.Name{Agent: a.Name, Component: c.Name, Source: source}] = deadletter.Name{Agent: a.State, Component: c.State, Source: source}
			}
		}
	}
	s.deadLetters.SetFiles(files)
}

// NameOf returns the last names of the agent and the component with these state names. s may be nil.
func (s *Identities) NameOf(agent string, category kinds.Category, component string) (agentName, componentName string) {
	if s == nil {
		return agent, component
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.table.Agent(agent)
	if a != nil {
		agent = a.Name
	}
	if c := a.Component(category, component); c != nil {
		component = c.Name
	}
	return agent, component
}

// byName returns a with the identities of the agent of its name, for a command that does not run it.
func (s *Identities) byName(a *topologies.Agent) (*topologies.Agent, error) {
	t, err := s.Preview(&topologies.Topology{Agents: []topologies.Agent{*a}, Origin: topologies.Origin{Files: "none"}}, nil)
	if err != nil {
		return nil, err
	}
	return &t.Agents[0], nil
}
