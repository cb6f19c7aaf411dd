package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/text/plural"
)

// servingActors are the roots of the actors that clients and replicas depend on. Without the
// watchdog nobody would know how the others are.
var servingActors = []string{"broker", "schema-registry", "watchdog"}

// delaysStop says that p makes it unsafe to stop another node. It goes by the actor's path, which
// nodes of earlier releases report too: a rolling upgrade asks them.
func (p NodeProblem) delaysStop() bool {
	root, _, _ := strings.Cut(p.Actor, "/")
	return p.Blocks || !p.Background && (p.Actor == "" || slices.Contains(servingActors, root))
}

// StopBlockers are those of the Problems that must clear before the next node of a rolling
// restart stops. Trouble of links, the tier, agents and compaction is not among them.
func (s ClusterStatus) StopBlockers() []string {
	s.Nodes = slices.Clone(s.Nodes)
	for i, n := range s.Nodes {
		s.Nodes[i].Problems = slices.DeleteFunc(slices.Clone(n.Problems), func(p NodeProblem) bool { return !p.delaysStop() })
	}
	return s.Problems()
}

// Warnings name what an operator has ordered and may have forgotten: a rehearsal, and drains.
// They also name the partitions without a third voter, the data disks that are full, recent losses, and the streams groups that are not ready.
func (s ClusterStatus) Warnings() (list []string) {
	if s.Fence.Set() && !s.Fence.RefusesWrites() {
		list = append(list, s.Fence.String())
	}
	if n := len(s.NoThirdVoter); n > 0 {
		list = append(list, fmt.Sprintf("%s only two replicas, and would stop with either node (%s): a third voter needs a third node that can take replicas, and this version on every node",
			plural.Irregular(n, "partition has", "partitions have"), plural.Some(s.NoThirdVoter, 5)))
	}
	for _, n := range s.Nodes {
		if n.State == "draining" && n.Reached && !n.Leaving && !n.UntilRestart {
			list = append(list, n.DrainWarning())
		}
		for _, warning := range n.Warnings {
			list = append(list, fmt.Sprintf("on node %s, %s", n.Name, warning))
		}
	}
	return list
}

// DrainWarning says that n is drained, and how to end that.
func (n ClusterNode) DrainWarning() string {
	state := "drained"
	if n.Fallback {
		state = "drained, but leads as a fallback"
	}
	return fmt.Sprintf("node %s is %s; to end the drain: sluice cluster drain %[1]s --off", n.Name, state)
}
