package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

const shareAcknowledgeKey = 79

// ShareAcknowledge (79), versions 1 and 2: what a member of a share group says of
// the records it has, apart from a fetch. It must have a session; epoch -1 ends it.
// What was said is on disk before the answer comes.
//
// The end of a session does not wait for a ShareFetch before it, but cuts that short.
// librdkafka leaves in this way, and the fetch would spend delivery attempts on a member that is gone.
func (h *fetchHandler) shareAcknowledge(r *request) {
	if leaves := r.body.(*kmsg.ShareAcknowledgeRequest).ShareSessionEpoch == -1; !leaves && !r.awaitTurn() {
		r.silence()
		return
	}
	h.toShare(r)
}
