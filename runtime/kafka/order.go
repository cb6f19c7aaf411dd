package kafka

// Kafka serves one request of a connection at a time, and clients rely on it: a request sees
// all effects of those before it, and no older state than their answers show. A consumer that
// is told of an end offset below the high watermark of its last Fetch has a negative lag.
//
// So a request begins only when the answers before it are written. That they are ready is not
// enough: a Fetch reads its partitions while it is written. The exceptions are a run of
// requests of one API that is api.pipelined, and the end of a share session; see shareAcknowledge.

// follows reports whether a request of a may begin behind the unwritten requests in queue.
// The last of them has passed the same test, so it stands for the others.
func (a *api) follows(queue []*request) bool {
	if len(queue) == 0 {
		return true
	}
	last := queue[len(queue)-1].api
	return a.pipelined && last == a || a.key == shareAcknowledgeKey && last.key == shareFetchKey
}

// awaitOrder waits until a request of a may begin, and returns false if the connection ends first.
// The reader calls it before it reads the body, so a request holds no memory behind a long poll.
func (c *conn) awaitOrder(a *api) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.closed && !a.follows(c.queue) {
		c.room.Wait()
	}
	return !c.closed
}

// awaitTurn waits until the answers before r are written, and returns false if the connection
// ends first. A request that may have begun early calls it before it reads state.
func (r *request) awaitTurn() bool {
	c := r.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.closed && c.queue[0] != r {
		c.room.Wait()
	}
	return !c.closed
}
