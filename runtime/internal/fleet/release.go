package fleet

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/load"
)

// maxReleaseBytes lets two releases and the names of all hosts fit in one metadata object.
const maxReleaseBytes = 160 << 10

// Release is the edge agents of one version of a topology.
type Release struct {
	Version int               `json:"version"`
	Agents  []AgentDefinition `json:"agents,omitempty"` // by name
	Origin  Origin            `json:"origin,omitzero"`  // the undo of a failed rollout keeps that of the release before
}

// AgentDefinition is one agent without the rest of its topology, whose secrets are not its hosts'.
type AgentDefinition struct {
	Name     string              `json:"name"`
	Selector topologies.Selector `json:"selector,omitempty"`
	Files    []string            `json:"files"` // YAML
	Compat   bool                `json:"compat,omitempty"`
	// Properties are the deployment's -D options that Files refer to.
	Properties map[string]string `json:"properties,omitempty"`
	// IDs tell a host of renames, also of those in versions that it has missed.
	IDs topologies.IDs `json:"ids,omitempty"`
}

// ID is what the agent keeps when it is renamed, also in another topology.
func (a AgentDefinition) ID() string { return cmp.Or(a.IDs["agent/"+a.Name], a.Name) }

// idsOf returns those of ids that are about one agent, or nil.
func idsOf(agent string, ids topologies.IDs) (own topologies.IDs) {
	for path, id := range ids {
		if strings.HasPrefix(path+"/", "agent/"+agent+"/") {
			if own == nil {
				own = topologies.IDs{}
			}
			own[path] = id
		}
	}
	return own
}

// ReleaseOf extracts the edge agents from a definition as package deploy stores it.
func ReleaseOf(stored string) (r Release, err error) {
	var s struct {
		deploy.Definition
		Selectors map[string]string `json:"selectors"`
		IDs       topologies.IDs    `json:"ids"`
	}
	if err := json.Unmarshal([]byte(cmp.Or(stored, "{}")), &s); err != nil {
		return r, err
	}
	files, _ := s.Inputs(false)
	for _, name := range slices.Sorted(maps.Keys(s.Selectors)) {
		a := AgentDefinition{Name: name, Compat: s.Compat, Properties: maps.Clone(s.Properties), IDs: idsOf(name, s.IDs)}
		if a.Selector, err = topologies.ParseSelector(s.Selectors[name]); err != nil {
			return r, err
		}
		if a.Files, err = load.ExtractAgent(files, name); err != nil {
			return r, err
		}
		text := strings.Join(a.Files, "")
		maps.DeleteFunc(a.Properties, func(key, _ string) bool {
			return !strings.Contains(text, "${sys:"+key+"}") && !strings.Contains(text, "${sys:"+key+":-")
		})
		r.Agents = append(r.Agents, a)
	}
	if size := len(encode(r)); size > maxReleaseBytes {
		return r, fmt.Errorf("%w: the agents for hosts take %d KiB, and the limit is %d; split the topology", deploy.ErrBadConfig, size>>10, maxReleaseBytes>>10)
	}
	return r, nil
}

// on returns the part of r that a host runs.
func (r Release) on(h *storedHost) Release {
	part := Release{Version: r.Version, Origin: r.Origin}
	for _, a := range r.Agents {
		if !h.Local && a.Selector.Matches(h.Labels) {
			a.Selector = nil
			part.Agents = append(part.Agents, a)
		}
	}
	return part
}

func (r Release) sameAgents(o Release) bool {
	return slices.EqualFunc(r.Agents, o.Agents, func(a, b AgentDefinition) bool {
		return a.Name == b.Name && a.Compat == b.Compat && slices.Equal(a.Selector, b.Selector) && slices.Equal(a.Files, b.Files) && maps.Equal(a.Properties, b.Properties)
	})
}

func planHosts(hosts []row[storedHost], from, to Release) (p admin.HostPlan) {
	for _, h := range hosts {
		switch was, is := from.on(h.value), to.on(h.value); {
		case len(was.Agents)+len(is.Agents) == 0:
		case len(was.Agents) == 0:
			p.Start = append(p.Start, h.name)
		case len(is.Agents) == 0:
			p.Stop = append(p.Stop, h.name)
		case was.sameAgents(is):
			p.Unchanged++
		default:
			p.Change = append(p.Change, h.name)
		}
	}
	return p
}
