package standby

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
)

// This file decides how a topic of an old primary becomes a mirror of its successor's. It does no I/O.

// fork is one partition in both clusters:
//
//	here    |--- shared ---|--- only here ---|
//	                     branch             end
//	source  |--- shared ---|......... gap .........|--- new ---|
//	                                             resume
type fork struct {
	start, end int64
	epoch      int32
	// stable and branch are the source's last stable offset and end when it stopped copying.
	stable, branch      int64
	sourceStart, resume int64
	// diverged says that the logs differ below branch too: one of them was restored or truncated.
	diverged bool
	// lastDeleted is the time of the source's last record below start; zero if it has none.
	lastDeleted time.Time
	// open has the first offsets of the transactions that were open at branch, by producer.
	open map[int64]int64
}

func (f fork) wentFurther() bool { return f.end > f.branch }

// unsharedFrom is the first offset whose record the source may lack, or have aborted.
func (f fork) unsharedFrom() int64 {
	if f.diverged {
		return f.start
	}
	return max(f.start, f.stable)
}

// lacks reports whether the source never had a record that is committed here. theirs is its
// committed record at that offset, or nil.
func (f fork) lacks(ours, theirs *kgo.Record) bool {
	copied := !f.diverged && ours.Offset < f.branch && !ours.Attrs.IsTransactional()
	return !copied && !sameRecord(ours, theirs)
}

// sameRecord allows nil.
func sameRecord(a, b *kgo.Record) bool {
	if a == nil || b == nil {
		return a == b
	}
	return bytes.Equal(cluster.Canonical(nil, a), cluster.Canonical(nil, b))
}

// forkedTopic is a topic in both clusters.
type forkedTopic struct {
	partitions []fork
	// mismatch, if set, is why the logs were not compared. All partitions then count as diverged.
	mismatch         string
	sourcePartitions int
	compacted        bool
	// suspect says that the source may have missed deletions before it took over.
	suspect bool
	// retention is negative if records do not expire.
	retention time.Duration
	hidden    map[int32][]linkapi.HiddenRange // of earlier failbacks
}

// hasOwn reports whether there may be records that only this cluster has.
func (t forkedTopic) hasOwn() bool {
	return slices.ContainsFunc(t.partitions, func(f fork) bool { return f.diverged || f.wentFurther() })
}

// rejoin is what to do with a topic, after its own records are saved.
type rejoin struct {
	// recopy is why it must be deleted and copied again; "" if the copy goes on from its end.
	recopy string
	hidden map[int32][]linkapi.HiddenRange
}

func (t forkedTopic) plan(now time.Time) rejoin {
	why := t.mismatch
	if len(t.partitions) > t.sourcePartitions {
		why = cmp.Or(why, "it has fewer partitions at the source")
	}
	if t.suspect {
		why = cmp.Or(why, "the source may have missed deletions before it took over")
	}
	hidden := map[int32][]linkapi.HiddenRange{}
	for n, f := range t.partitions {
		if obstacle := t.obstacle(f, now); obstacle != "" {
			why = cmp.Or(why, fmt.Sprintf("partition %d %s", n, obstacle))
		}
		if list := f.hiddenAfter(t.hidden[int32(n)]); len(list) > 0 {
			hidden[int32(n)] = list
		}
	}
	if why != "" {
		return rejoin{recopy: why}
	}
	return rejoin{hidden: hidden}
}

// obstacle says why a partition cannot become equal to the source's by hiding a range, or "".
func (t forkedTopic) obstacle(f fork, now time.Time) string {
	expired := t.retention >= 0 && !f.lastDeleted.IsZero() && now.Sub(f.lastDeleted) > t.retention
	switch {
	case f.diverged:
		return "differed from the source's before the source took over"
	case f.end > f.resume:
		return "has used offsets that the source uses too"
	case f.wentFurther() && t.compacted:
		return "went further here, which may have compacted older values away"
	case f.start > f.sourceStart && !expired:
		return "has deleted offsets that the source keeps"
	}
	return ""
}

// hiddenAfter returns the ranges of earlier that still matter, and a new one.
func (f fork) hiddenAfter(earlier []linkapi.HiddenRange) (hidden []linkapi.HiddenRange) {
	for _, c := range earlier {
		c.To = min(c.To, f.branch)
		if c.To > max(c.From, f.start) {
			hidden = append(hidden, c)
		}
	}
	if f.wentFurther() {
		hidden = append(hidden, linkapi.HiddenRange{From: f.branch, To: f.end, Epoch: f.epoch, Open: f.open})
	}
	return hidden
}

// probeFunc returns a log's first record or marker in [from, end), or nil.
type probeFunc func(from, end int64) *kgo.Record

// last returns the last one. A log can only be read forward, so it bisects past gaps.
func (first probeFunc) last(from, end int64) (last *kgo.Record) {
	for at := end - 1; from < end; at = from + (end-from)/2 {
		if r := first(at, end); r != nil {
			last = r
			from = r.Offset + 1
		} else {
			end = at
		}
	}
	return last
}

// diverge reports whether two logs differ in [from, end). Logs that have parted never meet again,
// so their last records decide.
func diverge(source, local probeFunc, from, end int64, compacted bool) bool {
	theirs := source.last(from, end)
	ours := local.last(from, end)
	if !compacted || ours == nil || theirs != nil && theirs.Offset >= ours.Offset {
		return !sameRecord(ours, theirs)
	}
	// The source may have compacted ours away, and this cluster theirs.
	if theirs == nil {
		return false
	}
	ours = local(theirs.Offset, theirs.Offset+1)
	return ours != nil && !sameRecord(ours, theirs)
}
