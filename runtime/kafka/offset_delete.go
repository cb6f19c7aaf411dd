package kafka

// OffsetDelete (47), version 0: forget offsets of topics that no member of the group
// reads (GROUP_SUBSCRIBED_TO_TOPIC otherwise).
func (h *groupHandler) offsetDelete(r *request) { h.toGroup(r, groupOf(r.body)) }
