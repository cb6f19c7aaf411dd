package kafka

// LeaveGroup (13), versions 0 to 5: members leave a classic group at once. From
// version 3 on several, which may be named by their instance ids alone, as
// operators do.
func (h *groupHandler) leaveGroup(r *request) { h.toGroup(r, groupOf(r.body)) }
