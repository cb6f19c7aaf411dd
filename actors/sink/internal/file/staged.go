package file

import "strings"

func (r Record) inS3() bool { return strings.HasPrefix(r.Store, "s3") }

// StagedEvents counts the committed events that wait in staging files, from a sink's state
// and the names in its staging directory. A file whose events are unknown counts as one.
func StagedEvents(state map[string][]byte, names map[string]bool) (events int64) {
	for key, value := range state {
		if _, ok := keyNumber(key); !ok {
			continue
		}
		rec, err := decodeFileRecord(value) // the sink reports a damaged record
		// No upload has begun of an open file. If that is gone, it is held until the sink reports the loss.
		open := rec.inS3() && !rec.Renaming
		if err == nil && rec.Length > 0 && (open || names[rec.ID] || rec.Output != nil && names[rec.Output.ID]) {
			events += max(rec.Events, 1)
		}
	}
	return events
}

// Unpublished counts the committed events of a portable sink whose objects do not exist yet.
func (h *hdfs) Unpublished() int64 { return h.files.unpublished.Load() }

// CloseFiles finishes the open files, so that their upload begins. It does nothing while
// the sink is busy.
func (h *hdfs) CloseFiles() {
	if !h.mu.TryLock() {
		return
	}
	defer h.mu.Unlock()
	if !h.closed && !h.env.Portable {
		h.endGeneration()
	}
}

// countUnpublished keeps the count of Unpublished as f begins or ends its upload. Under mu.
func (s *files) countUnpublished(f *file, uploading bool) {
	switch {
	case !s.env.Portable || uploading == f.uploading:
	case uploading:
		s.unpublished.Add(f.rec.Events)
	default:
		s.unpublished.Add(-f.rec.Events)
	}
}
