package adminserver

import (
	"github.com/sluicehq/sluice/runtime/admin"
)

var groupNotReady = desc("sluice_streams_group_not_ready", "1 for a streams group that has had this cause for 15 s: missing_source_topics, incorrectly_partitioned_topics, missing_internal_topics, stale_topology; reported by the group's coordinator.", "node", "group", "cause")

func (m meter) unreadyGroups(node string, groups []admin.UnreadyGroup) {
	for _, g := range groups {
		m.gauge(groupNotReady, 1, node, admin.GroupLabel(g.Group), g.Cause)
	}
}
