package kafka

// Heartbeat (12), versions 0 to 4: a member of a classic group lives, and hears
// whether the group rebalances (REBALANCE_IN_PROGRESS).
func (h *groupHandler) heartbeat(r *request) { h.toGroup(r, groupOf(r.body)) }
