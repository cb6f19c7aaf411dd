package daemon

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/agent"
	sinks "github.com/sluicehq/sluice/actors/sink/builtin"
	sources "github.com/sluicehq/sluice/actors/source/builtin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/fleet/edge"
	"github.com/sluicehq/sluice/runtime/internal/registry/declared"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
	"github.com/sluicehq/sluice/topologies/load"
)

// LoadOptions say how Load validates a definition.
type LoadOptions struct {
	// AllowExec is config.Node.AllowExec. With it, config filters run their commands
	// while the definition is read.
	AllowExec bool
	// Inspect reports a component that runs a command as a note, whatever AllowExec
	// says. It is for a topology that is only examined here.
	Inspect bool
	// Kinds are as in Options.
	Kinds []kinds.Kind
	// Java is as in Options.
	Java javaclass.Settings
}

// Load reads and validates a definition as a daemon does, without starting anything.
// The topology must not be run if [topologies.Failed] holds for the faults.
func Load(def deploy.Definition, o LoadOptions) (*topologies.Topology, []topologies.Fault) {
	set, err := newKindSet(o.Kinds)
	if err != nil {
		return unreadable(err)
	}
	return loader{allowExec: o.AllowExec, inspect: o.Inspect, kinds: set, java: javaclass.NewFinder(o.Java)}.load(def)
}

func unreadable(err error) (*topologies.Topology, []topologies.Fault) {
	return nil, []topologies.Fault{{Code: "SL0100", Message: err.Error()}}
}

type loader struct {
	allowExec, inspect bool
	kinds              *kinds.Set
	// java belongs to the node: a definition has no say in the class path or JVM options.
	java   *javaclass.Finder
	policy *edge.Policy // nil unless the node is an edge host that takes deployments
}

func (l loader) load(d deploy.Definition) (*topologies.Topology, []topologies.Fault) {
	files, options := d.Inputs(l.allowExec)
	options.Kinds = l.kinds.WithResolver(l.java.Resolver(javaclass.Policy{AllowExec: l.allowExec, Inspect: l.inspect}))
	if l.allowExec {
		options.JavaFilter = agent.JavaFilter
	}
	read := load.Read
	if l.policy != nil { // system properties name files, so only the host's own count
		read, d.Properties = l.policy.Read, l.policy.Properties
	}
	t, faults, err := read(files, load.Options{Options: options})
	if err != nil {
		return unreadable(err)
	}
	clientprops.AddSystem(t, d.Properties)
	addUserHome(t, d.Properties)
	if l.policy != nil {
		l.policy.Confine(t)
	}
	t.DigestFiles()
	builtIn := agent.Kinds{Sources: sources.Kinds(), Sinks: sinks.Kinds(nil)}
	faults = agent.Reconsider(t, append(faults, builtIn.Check(t, faults)...))
	faults = load.LeaveToHosts(t, append(faults, uncheckedServers(t, d.Properties)...))
	faults = append(faults, declared.Check(t.Schemas)...)
	topologies.SortFaults(faults)
	if !l.inspect {
		faults = l.validateCommands(faults)
	}
	if d.Name != "" {
		t.Name = d.Name
	}
	if d.Agent == "" {
		return t, faults
	}
	return only(d.Agent, t, faults)
}

// runsCommand is the code of the note that a source runs a command.
const runsCommand = "SL0333"

// validateCommands drops those notes where commands are allowed, and else makes them errors.
func (l loader) validateCommands(faults []topologies.Fault) []topologies.Fault {
	faults = slices.DeleteFunc(faults, func(f topologies.Fault) bool { return l.allowExec && f.Code == runsCommand })
	for i := range faults {
		if faults[i].Code == runsCommand {
			faults[i].Severity = topologies.Error
		}
	}
	return faults
}

// only is the agent called name of t, with the faults that concern it.
func only(name string, t *topologies.Topology, faults []topologies.Fault) (*topologies.Topology, []topologies.Fault) {
	var concern []topologies.Fault
	for _, f := range faults {
		if f.Agent == "" || f.Agent == name {
			concern = append(concern, f)
		}
	}
	a, ok := t.Agent(name)
	if !ok {
		return nil, concern
	}
	for _, other := range t.Agents {
		if other.Name != name {
			t.Origin.OtherAgents = append(t.Origin.OtherAgents, other.Name)
		}
	}
	t.Agents = []topologies.Agent{*a}
	return t, concern
}

// addUserHome puts TAILDIR's default position file below -Duser.home, where Flume keeps it.
func addUserHome(t *topologies.Topology, properties map[string]string) {
	const name = "positionFile"
	home := properties["user.home"]
	if home == "" {
		return
	}
	for _, a := range t.Agents {
		for i := range a.Sources {
			c := &a.Sources[i]
			if c.Kind == nil || c.Settings.Has(name) {
				continue
			}
			if p, ok := c.Kind.Property(name); ok && strings.HasPrefix(p.Default, "~/") {
				values, at := c.Settings.Values(), topologies.Pos{File: "-Duser.home"}
				values[name] = topologies.Value{Text: filepath.Join(home, p.Default[2:]), Pos: at, Key: at}
				c.Settings = c.Settings.WithValues(values)
			}
		}
	}
}
