package topicreader

import (
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

// branchPrefix begins the journal's keys branch/GENERATION/offset/…, which hold where a generation
// first read across an offset gap. Beyond that, its positions mean nothing to another restore.
const branchPrefix = "branch/"

// branchesKept is how many generations keep those keys.
const branchesKept = 4

func cutBranchKey(key string) (generation, offsetKey string, ok bool) {
	rest, ok := strings.CutPrefix(key, branchPrefix)
	generation, source, _ := strings.Cut(rest, "/offset/")
	return generation, "offset/" + source, ok
}

// noteBranches adds to changes the gaps that position has crossed. Under mu.
func (s *Session) noteBranches(changes map[string][]byte, position Position) {
	l, before := s.reader.cfg.lineage(), len(changes)
	for slot, offset := range position {
		key := branchPrefix + l.Current().ID + "/" + s.offsetKey(slot)
		s.progress.change(slot, func(o *offsets) {
			if len(l) > 1 && o.gap.to > 0 && offset > o.gap.from && s.journal.values[key] == nil {
				changes[key] = strconv.AppendInt(nil, o.gap.from, 10)
			}
		})
	}
	if len(changes) == before {
		return
	}
	recent := l[max(0, len(l)-branchesKept):]
	for key := range s.journal.values {
		if generation, _, ok := cutBranchKey(key); ok && !recent.Has(generation) {
			changes[key] = nil
		}
	}
}

// leaveOtherBranches takes positions back to where generations that are not in l branched off.
func leaveOtherBranches(values map[string][]byte, l lineage.Lineage) {
	for key := range values {
		if generation, offsetKey, ok := cutBranchKey(key); ok && !l.Has(generation) {
			values[offsetKey] = strconv.AppendInt(nil, min(offsetIn(values, offsetKey), offsetIn(values, key)), 10)
			delete(values, key)
		}
	}
}
