package file

import (
	"context"
	"path"
	"regexp"
	"strings"
	"time"
)

// orphanAge is for how long before the start nobody may have written to an
// orphan: a file is not locked in the moment in which it is made.
const orphanAge = time.Second

// adoptOrphans gives the files that a killed Flume left in use their final
// names; Flume itself never does. A file that somebody has locked, as every
// sink of sluice does while it writes, and one of which this sink's state tells
// are left alone, and so is a name that is not made as this sink makes them.
func (h *hdfs) adoptOrphans(ctx context.Context) {
	if h.inUsePrefix == "" && h.inUseSuffix == "" && !h.files.Rows {
		return // a file in use looks like any other
	}
	adopter, ok := h.files.backend.(OrphanAdopter)
	if !ok {
		return
	}
	mine := h.recordedPaths()
	adopter.AdoptOrphans(ctx, func(name string) string {
		if mine[name] {
			return ""
		}
		return h.finalName(name)
	}, h.started.Add(-orphanAge))
}

// recordedPaths are the files of this sink's state: files takes care of them.
func (h *hdfs) recordedPaths() map[string]bool {
	mine := map[string]bool{}
	for key := range h.env.State {
		if rec, err := decodeFileRecord(h.env.State[key]); err == nil && rec.Dir == h.at.Dir {
			mine[rec.Path] = true
		}
	}
	return mine
}

var numbered = regexp.MustCompile(`\.\d{10,}$`)

// scratchName matches the in-use names of row files and their outputs.
var scratchName = regexp.MustCompile(`^\..*-[a-z2-7]{8}.*\.(rows|[a-z2-7]{8})\.tmp$`)

// finalName is the final name of a file in use, "" for any other.
func (h *hdfs) finalName(name string) string {
	folder, base := path.Split(name)
	if isRepackName(base) {
		return name // only an empty one is removed
	}
	if h.files.Rows {
		if scratchName.MatchString(base) {
			return name // a crash before its record was committed may have left it empty
		}
		return ""
	}
	base, prefixed := strings.CutPrefix(base, h.inUsePrefix)
	base, suffixed := strings.CutSuffix(base, h.inUseSuffix)
	stem, ended := strings.CutSuffix(base, h.suffix)
	if !prefixed || !suffixed || !ended || !numbered.MatchString(stem) {
		return ""
	}
	if !h.hasOwnPrefix(stem) {
		return ""
	}
	return folder + base
}

// hasOwnPrefix tells "log.N" from another sink's "log2.N". An escape may stand for anything.
func (h *hdfs) hasOwnPrefix(stem string) bool {
	_, prefix := path.Split(h.filePrefix)
	if literal, _, escaped := strings.Cut(prefix, "%"); escaped {
		return strings.HasPrefix(stem, literal)
	}
	return numbered.ReplaceAllString(stem, "") == prefix
}
