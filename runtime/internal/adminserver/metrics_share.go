package adminserver

import (
	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/runtime/admin"
)

var (
	shareArchived = desc("sluice_share_archived_records_total",
		"Records that a [share group](../kafka/share-groups.md) has archived, by reason: `delivery_limit`, `rejected` or `unreadable`. Reported by the partitions' leaders.",
		"node", "group", "topic", "reason")
	shareLetters        = desc("sluice_share_dead_letters_total", "Records of the topic that have been written to the share group's dead-letter topic.", "node", "group", "topic")
	shareLettersPending = desc("sluice_share_dead_letters_pending", "Records of the topic that wait for their dead letter to be written.", "node", "group", "topic")
)

func (m meter) shareGroups(node string, stats []share.ArchiveStats) {
	for _, s := range stats {
		group := admin.GroupLabel(s.Group)
		m.counter(shareArchived, s.DeliveryLimit, node, group, s.Topic, "delivery_limit")
		m.counter(shareArchived, s.Rejected, node, group, s.Topic, "rejected")
		m.counter(shareArchived, s.Unreadable, node, group, s.Topic, "unreadable")
		m.counter(shareLetters, s.DeadLetters, node, group, s.Topic)
		m.gauge(shareLettersPending, float64(s.Pending), node, group, s.Topic)
	}
}
