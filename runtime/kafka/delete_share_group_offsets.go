package kafka

// DeleteShareGroupOffsets (92), version 0: make a share group that has no members forget
// topics.
func (h *groupHandler) deleteShareGroupOffsets(r *request) { h.changeShareOffsets(r) }
