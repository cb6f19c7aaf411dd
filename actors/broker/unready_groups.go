package broker

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// unreadyNamedMax bounds the groups that a HealthReport names.
const unreadyNamedMax = 10

// UnreadyGroups are the streams groups that this node coordinates and that need an operator, by name.
// It does not block.
func (c *Coordination) UnreadyGroups() (list []group.Unready) {
	for _, ref := range c.Groups() {
		list = append(list, ref.Unready()...)
	}
	slices.SortFunc(list, func(a, b group.Unready) int { return strings.Compare(a.Group, b.Group) })
	return list
}

// GroupWarnings describe the UnreadyGroups of a node of the cluster, which may be this one.
func (b *Broker) GroupWarnings(node int32) []string { return b.Watchdog.report(node).GroupWarnings }

func groupWarnings(unready []group.Unready) (warnings []string) {
	for i, g := range unready {
		if i == unreadyNamedMax {
			return append(warnings, fmt.Sprintf("sluice health names %s that cannot work", plural.Count(len(unready)-i, "more streams group")))
		}
		warnings = append(warnings, g.Reason)
	}
	return warnings
}
