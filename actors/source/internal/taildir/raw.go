package taildir

import "slices"

// wasReadRaw reports whether Flume, or a run with gzipFiles = raw, has read the bytes of the compressed
// file f. It has delivered the lines from the log that f was made of.
func (t *taildir) wasReadRaw(f *tailFile) bool {
	if f.gzip == nil || f.reset {
		return false
	}
	for _, s := range slices.Concat(t.storedOf(f), t.renumbered(f)) {
		if s.isIn(f) {
			t.backlog.end(s.name) // its unread bytes are no loss
			return true
		}
	}
	entry, listed := t.entryOf(f)
	if !listed || t.precedence < entriesWin || entry.Pos == 0 || entry.Pos > f.gzip.packed {
		return false
	}
	last := make([]byte, 1)
	_, err := f.f.ReadAt(last, entry.Pos-1)
	return err == nil && (last[0] == '\n' || entry.Pos == f.gzip.packed)
}
