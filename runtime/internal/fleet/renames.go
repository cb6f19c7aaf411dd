package fleet

import (
	"cmp"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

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
