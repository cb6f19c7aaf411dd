package standin

import (
	"errors"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
	"github.com/sluicehq/sluice/topologies/load"
)

// placeholder is the value of every ${file:PATH}, and the key of redact interceptors
// that name a key file.
const placeholder = "sluice-test-placeholder"

// Load reads the topology as Start does: without this process's environment, secret files
// or config filter commands. Its error lists all that is wrong, with places.
func Load(in Input) (*topologies.Topology, error) {
	files, err := load.Files(in.Paths)
	if err != nil {
		return nil, err
	}
	return read(files, in)
}

// Read is Load for texts that are at hand. It returns the errors and warnings as they are.
func Read(files []flume.File, in Input) (*topologies.Topology, []topologies.Fault, error) {
	host := map[string]string{"name": "test-host"} // for edge agents
	for key, value := range in.Sys {
		if name, ok := strings.CutPrefix(key, "host."); ok {
			host[name] = value
		}
	}
	t, faults, err := load.Read(files, load.Options{
		Host: host,
		Options: flume.Options{Agent: in.Agent, Env: in.Env, Sys: in.Sys, Lenient: in.Lenient, Compat: in.Compat,
			Kinds: (*kinds.Set)(nil).WithResolver(anyClass{})},
		File: func(string) ([]byte, error) { return []byte(placeholder), nil },
	})
	if err != nil {
		return nil, nil, err
	}
	other := func(agent string) bool { return in.Agent != "" && agent != "" && agent != in.Agent }
	t.Agents = slices.DeleteFunc(t.Agents, func(a topologies.Agent) bool { return other(a.Name) })
	return t, slices.DeleteFunc(faults, func(f topologies.Fault) bool { return other(f.Agent) }), nil
}

func read(files []flume.File, in Input) (*topologies.Topology, error) {
	t, faults, err := Read(files, in)
	if err != nil {
		return nil, err
	}
	unresolved := slices.ContainsFunc(faults, func(f topologies.Fault) bool { return f.Code == "SL0130" || f.Code == "SL0151" })
	if faults = slices.DeleteFunc(faults, func(f topologies.Fault) bool { return f.Severity != topologies.Error }); len(faults) == 0 {
		return t, nil
	}
	var text strings.Builder
	err = topologies.RenderFaults(&text, faults, func(name string) []byte {
		if i := slices.IndexFunc(files, func(f flume.File) bool { return f.Name == name }); i >= 0 {
			return files[i].Data
		}
		return nil
	})
	if unresolved {
		text.WriteString("a test does not see your environment: set variables under env: in the test file")
	}
	return nil, errors.Join(errors.New("the topology has errors:\n"+strings.TrimSpace(text.String())), err)
}

// anyClass takes every Java class as present, since most are swapped and need no jar.
type anyClass struct{}

// Resolve implements kinds.Resolver.
func (anyClass) Resolve(set *kinds.Set, c kinds.Category, typ string, refused *kinds.Kind) (*kinds.Kind, *kinds.Refusal) {
	class, forced := strings.CutPrefix(strings.TrimSpace(typ), javaclass.Prefix)
	categories := append(kinds.Categories(), kinds.SinkSelector, kinds.DocumentSerializer, kinds.IndexNameBuilder)
	if !slices.Contains(categories, c) || refused == nil && !forced && !isClass(c, class) {
		return nil, nil
	}
	kind := javaclass.Kind(set, c, javaclass.Class{Name: class, Origin: "the class path"})
	if refused != nil {
		kind.BatchProperty = refused.BatchProperty
	}
	return kind, nil
}

// isClass is false for an alias, and for a typo of one of Flume's classes.
func isClass(c kinds.Category, typ string) bool {
	why := topologies.ClassRefusal(nil, c, typ)
	return why != nil && !strings.ContainsAny(typ, " \t{") && !strings.HasPrefix(why.Hint, "did you mean")
}
