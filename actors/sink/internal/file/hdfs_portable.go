package file

import "time"

// With api.Env.Portable the next run may be on another node, which cannot finish a file
// of this one. So a commit closes all open files, and happens only when a rolling rule
// asks to close one of them. A file is then either committed whole or not at all, and its
// records are read again.

// generation is what was delivered since the last Pending of a portable sink.
type generation struct {
	began  time.Time
	due    bool // a file is full or finished
	ranges int  // in the spans of its files
}

// uniquePart makes a name one that no other file has had or will have: a portable sink
// removes files by name, also after it was fenced, and does not ask whether a name is free.
func (h *hdfs) uniquePart() string {
	if !h.env.Portable || h.files.Rows { // see rowFileNames
		return ""
	}
	return "-" + token()
}

// nameForFailover leaves room for uniquePart, and gives files an in-use name, since they
// may yet be discarded.
func (h *hdfsSettings) nameForFailover() {
	if h.files.Rows {
		return // see rowFileNames
	}
	h.prefixMax -= len("-") + tokenBytes
	if h.inUsePrefix+h.inUseSuffix == "" {
		h.inUseSuffix = ".tmp"
		h.prefixMax -= len(h.inUseSuffix)
	}
}

// noteDelivery applies the rolling rules to b after a batch.
func (h *hdfs) noteDelivery(b *bucket) {
	b.written = time.Now()
	if h.generation.began.IsZero() {
		h.generation.began = b.written
	}
	h.generation.due = h.generation.due || b.full(&h.hdfsSettings)
}

// CommitAt tells the sink actor when a portable sink's Pending is due; zero for not yet.
func (h *hdfs) CommitAt() (at time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.generation.due || h.generation.began.IsZero() { // the latter: only dead letters
		return h.started
	}
	if h.rollInterval > 0 {
		at = h.generation.began.Add(h.rollInterval)
	}
	for e := h.used.Back(); e != nil && h.idleTimeout > 0; e = e.Prev() {
		if b := e.Value.(*bucket); b.file != nil {
			if idle := b.written.Add(h.idleTimeout); at.IsZero() || idle.Before(at) {
				at = idle
			}
			break
		}
	}
	return at
}

// endGeneration finishes all files.
func (h *hdfs) endGeneration() {
	for _, b := range h.buckets {
		h.finish(b)
		h.drop(b)
	}
	h.generation = generation{}
}
