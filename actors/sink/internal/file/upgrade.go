package file

import (
	"github.com/sluicehq/sluice/topologies"
)

// warnOfFlatPaths is for a sink that a release up to da169a4f has run. Its identity stores that it keeps
// that release's folders, time zones and SequenceFile keys, since readers depend on them.
func (h *hdfs) warnOfFlatPaths(s topologies.Settings) {
	if h.env.Internal.FlatPaths && h.namesHaveHeaders() && !s.Has(allowSlashProperty) {
		h.env.Log.Warn("keeping the folder layout of an earlier release, where a slash in a header becomes _; " +
			"set pathHeaderAllowSlash = true to make folders as Flume does, or false to keep this layout without the warning")
	}
}

// noteLostWithoutSpan is for an upload of an earlier release, whose record does not say where in the
// topic its records are. They cannot be written again. Under mu.
func (s *files) noteLostWithoutSpan(f *file) {
	s.env.Counters.Lost.Note(f.rec.ID, f.rec.Events)
	s.env.Log.Error("an older version's upload is gone, and so is its object; unless that was moved after it was published, its records are lost", "file", f.rec.location())
}
