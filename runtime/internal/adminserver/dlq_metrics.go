package adminserver

import "github.com/sluicehq/sluice/runtime/admin"

var (
	dlqLetters  = desc("sluice_dead_letter_queue_events", "Dead letters that wait in the queue; category is source or sink.", "node", "agent", "component", "category")
	dlqBytes    = desc("sluice_dead_letter_queue_bytes", "Size of the dead-letter queue's file.", "node", "agent", "component", "category")
	dlqMaxBytes = desc("sluice_dead_letter_queue_max_bytes", "deadLetter.maxBytes of the queue; absent if it has no limit.", "node", "agent", "component", "category")
	dlqFull     = desc("sluice_dead_letter_queue_full", "1 when the dead-letter queue is at its limit, and so blocks or discards.", "node", "agent", "component", "category")
	dlqRemoved  = desc("sluice_dead_letters_removed_total", "Dead letters that are gone, by reason: redriven, purged, discarded (by a full queue).", "node", "agent", "component", "category", "reason")
)

func (m meter) deadLetterQueues(queues []admin.DeadLetterQueue) {
	for _, q := range queues {
		on := []string{q.Node, q.Agent, q.Component, q.Category}
		m.gauge(dlqLetters, float64(q.Letters), on...)
		m.gauge(dlqBytes, float64(q.Bytes), on...)
		m.gauge(dlqFull, truth(q.Full), on...)
		if q.MaxBytes > 0 {
			m.gauge(dlqMaxBytes, float64(q.MaxBytes), on...)
		}
		m.byReason(dlqRemoved, map[string]int64{"redriven": q.Redriven, "purged": q.Purged, "discarded": q.Discarded}, on)
	}
}
