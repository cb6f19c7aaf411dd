package repair

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/segscan"
)

// A partition with small batches may have no segment of its own. Without Badger only its name is
// left, but its newest batches may be in the shared segments, and its offsets must not be used again.

// metadataLog is of no use without its first batches, so it is never recovered by name.
const metadataLog = "topic/00000000000000000000000000000001/0"

// notedNames returns the names of the logs that the main directory knows without Badger or a segment, by gid.
func notedNames(dd *datadir.Dir) map[uint32]string {
	// The check has reported damage to these two files.
	atLastStop, _ := dd.LastEnds()
	since, _ := durability.NewNames(dd)
	names := map[uint32]string{}
	for _, e := range slices.Concat(atLastStop, since) {
		names[e.GID] = e.Name
	}
	return names
}

// lostPartitions returns the names of the partitions that Badger has lost, by gid.
func (r *Repair) lostPartitions() map[uint32]string {
	if !r.behind {
		return nil
	}
	names := notedNames(r.Dir)
	newest := map[string]uint32{}
	for gid, name := range names {
		newest[name] = max(newest[name], gid)
	}
	for _, l := range r.Catalogue.Indexes() {
		delete(newest, l.Name)
	}
	maps.DeleteFunc(names, func(gid uint32, name string) bool {
		return newest[name] != gid || !strings.HasPrefix(name, "topic/") || name == metadataLog || r.Reclaimer.Forgets(gid)
	})
	return names
}

// withNamed makes up a scan for each of the named logs that has no state frame.
func withNamed(all []*segscan.Log, names map[uint32]string) []*segscan.Log {
	byGID, known := map[uint32]*segscan.Log{}, map[string]bool{}
	for _, v := range all {
		byGID[v.GID], known[v.Reg.Name] = v, true
	}
	for gid, name := range names {
		v := cmp.Or(byGID[gid], &segscan.Log{GID: gid})
		if v.Known || known[name] {
			continue
		}
		// The node sets the flush policy and the other prefixes when it opens the log.
		v.Reg = layout.Registration{Name: name, Flush: layout.Always, State: [][]byte{keys.Log(gid, keys.Mark)}}
		v.Known, v.LastEntry.Term, byGID[gid] = true, max(v.LastEntry.Term, 1), v
	}
	return slices.SortedFunc(maps.Values(byGID), func(a, b *segscan.Log) int { return cmp.Compare(a.GID, b.GID) })
}
