package kafka

// SyncGroup (14), versions 0 to 5: the leader of a classic group brings everybody's
// assignment, the others wait for theirs. A member that does not ask for it within
// the rebalance's timeout is taken out.
func (h *groupHandler) syncGroup(r *request) { h.toGroup(r, groupOf(r.body)) }
