// Package lineage says where a cluster's state comes from.
//
// As with PostgreSQL's timelines, each restore, failover or forced recovery begins a generation
// that records where it branched. Whoever meets two copies of a cluster compares their lineages,
// and within one generation their progress, before it lets one change the other.
package lineage

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Cause is what began a generation.
type Cause string

// The causes.
const (
	Founding  Cause = "founding"
	Restore   Cause = "restore"   // from backup files or the tier
	Failover  Cause = "failover"  // to a standby, without the primary
	Promotion Cause = "promotion" // of a standby that had everything
	Recovery  Cause = "recovery"  // forced, with what was left
)

// ByStandby reports whether a standby begins such a generation.
func (c Cause) ByStandby() bool { return c == Failover || c == Promotion }

// Generation is a stretch of a cluster's history without a branch.
type Generation struct {
	// ID is random. That of the first generation is the id of the cluster that was founded.
	ID string `json:"id"`
	// Number is one more than the parent's. Two restores of one backup have the same.
	Number int   `json:"number"`
	Cause  Cause `json:"cause"`
	// Began is after that of every ancestor, whatever the clocks say. It is zero for the first.
	Began time.Time `json:"began,omitzero"`
	// Branch is the time up to which the generation has its parent's state; zero if unknown.
	Branch time.Time `json:"branch,omitzero"`
	// CaughtUp is a later such time, if it began from backup files and then got the rest from the tier.
	CaughtUp time.Time `json:"caughtUp,omitzero"`
	// FirstVersion is the least version of a topology that is deployed in it.
	FirstVersion int `json:"firstVersion,omitempty"`
	// Takeover says that it has made another site the primary. Without it, that is unknown; see Cause.ByStandby.
	Takeover bool `json:"takeover,omitempty"`
}

func (g Generation) String() string {
	if g.Began.IsZero() {
		return fmt.Sprintf("generation %d", g.Number)
	}
	return fmt.Sprintf("generation %d (%s at %s)", g.Number, g.Cause, g.Began.UTC().Format(time.RFC3339))
}

// Micros is Began in microseconds since the Unix epoch, or 0 for the first generation. It is above
// every producer id of an earlier one.
func (g Generation) Micros() int64 {
	if g.Began.IsZero() {
		return 0
	}
	return g.Began.UnixMicro()
}

// Lineage is a generation and its ancestors, the oldest first. It is never changed in place.
// An empty one is unknown.
type Lineage []Generation

// generationsMax bounds a Lineage. Beyond it the oldest but the first are forgotten.
const generationsMax = 100

// Founded is the lineage of a cluster that has never branched.
func Founded(clusterID string) Lineage {
	return Lineage{{ID: clusterID, Number: 1, Cause: Founding}}
}

// Current is the last generation; zero if l is unknown.
func (l Lineage) Current() Generation {
	if len(l) == 0 {
		return Generation{}
	}
	return l[len(l)-1]
}

// Has reports whether a generation is the current one, or an ancestor.
func (l Lineage) Has(id string) bool {
	return slices.ContainsFunc(l, func(g Generation) bool { return g.ID == id })
}

// Rewound is when the last generation began that may lack changes of its parent, such as the
// revocation of a token. It is zero if there is none.
func (l Lineage) Rewound() time.Time {
	for _, g := range slices.Backward(l) {
		if g.Cause != Founding && g.Cause != Promotion {
			return g.Began
		}
	}
	return time.Time{}
}

// Begin returns l with a new generation. lastVersion is the highest known version of any topology.
func (l Lineage) Begin(id string, cause Cause, branch, now time.Time, lastVersion int) Lineage {
	parent := l.Current()
	began := slices.MaxFunc([]time.Time{now, branch, parent.Began.Add(time.Millisecond)}, time.Time.Compare)
	next := Generation{ID: id, Number: parent.Number + 1, Cause: cause, Began: began.UTC(), Branch: branch.UTC(), Takeover: cause.ByStandby()}
	next.FirstVersion = max(lastVersion, parent.FirstVersion) + versionGap(next.Unseen())
	l = append(slices.Clone(l), next)
	if len(l) > generationsMax {
		l = slices.Delete(l, 1, 2)
	}
	return l
}

// Unseen is for how long the parent may have gone on after the branch; 0 if that is unknown.
func (g Generation) Unseen() time.Duration {
	if g.Branch.IsZero() {
		return 0
	}
	return g.Began.Sub(g.Branch)
}

// Relation is how one lineage stands to another.
type Relation int

// The relations.
const (
	Unrelated  Relation = iota // another cluster, or unknown
	Same                       // only their progress tells them apart
	Ancestor                   // the other has replaced this one
	Descendant                 // this one has replaced the other
	Diverged                   // each has a generation that the other lacks
)

// Compare returns what l is to other.
func (l Lineage) Compare(other Lineage) Relation {
	switch {
	case len(l) == 0 || len(other) == 0 || l[0].ID != other[0].ID:
		return Unrelated
	case l.Current().ID == other.Current().ID:
		return Same
	case other.Has(l.Current().ID):
		return Ancestor
	case l.Has(other.Current().ID):
		return Descendant
	}
	return Diverged
}

// FenceKind is why a cluster must not act as the current one.
type FenceKind string

// The kinds. Under each, a cluster runs no topologies and gives its hosts no orders.
const (
	// Rehearsal is a copy beside its original. It takes writes, and changes nothing outside its
	// disks: neither the tier, nor the source of a link.
	Rehearsal FenceKind = "rehearsal"
	// Restoring may be behind the tier, and is being brought up to it.
	Restoring FenceKind = "restoring"
	// Superseded has learned of a later generation, or of a copy that is ahead of it.
	Superseded FenceKind = "superseded"
)

// Fence keeps a cluster from acting. The zero Fence is none.
type Fence struct {
	Kind FenceKind `json:"kind,omitempty"`
	// By is the feature that has set the fence, and will lift it.
	By string `json:"by,omitempty"`
	// Why tells the operator which side has what, and what to run.
	Why string `json:"why,omitempty"`
	// Successor is the id of the generation that a standby has begun, if that is the reason.
	Successor string `json:"successor,omitempty"`
}

// Set reports whether there is a fence.
func (f Fence) Set() bool { return f.Kind != "" }

// RefusesWrites reports whether clients may not produce.
func (f Fence) RefusesWrites() bool { return f.Set() && f.Kind != Rehearsal }

func (f Fence) String() string { return "the cluster is fenced (" + string(f.Kind) + "): " + f.Why }

// Fences are a cluster's fence, and the one that follows when that is lifted.
type Fences struct{ Current, Next Fence }

// With returns the fences of a cluster with lineage l after f is set. A standby's fence waits for
// any other: a restore has to end first, and may bring the very generation that was missing.
func (fs Fences) With(f Fence, l Lineage) Fences {
	switch {
	case f.Successor != "" && fs.Current.Set() && fs.Current.By != f.By:
		return Fences{fs.Current, f}
	case f.Set():
		return Fences{f, fs.Next}
	case l.Has(fs.Next.Successor):
		return Fences{}
	}
	return Fences{Current: fs.Next}
}

// Clients, sinks and hosts remember numbers that the parent gave out after the branch, so a
// generation continues beyond them. The gaps grow with the time that it has not seen, which also
// keeps two restores of one backup apart.
const (
	// WideGapMin is the least WideGap.
	WideGapMin       = 1 << 24
	offsetsPerSecond = 1_000_000
	offsetGapMax     = 1 << 40 // Kafka sinks have 46 bits for a channel's position

	// peakMargin is by what factor a partition may have exceeded its Peak.
	peakMargin = 10
	// The floor is for a partition that had been quiet. A reader that takes 10,000 offsets at a
	// time crosses it in at most ten steps.
	floorMin       = 10_000
	floorPerSecond = 1000
	floorMax       = 100_000

	termGapMin = 1000
	termGapMax = 1 << 24 // leader epochs have 31 bits

	versionGapMin = 100
)

// PeakWindow is the time in which a Peak is counted.
const PeakWindow = time.Minute

// Peak is how many offsets a partition gave to records in its busiest PeakWindow. It is at least 1,
// or 0 if it is unknown.
type Peak int64

// PeakOf is the Peak to assume for so many offsets that nobody has timed: they may have come at
// once, up to the rate that WideGap allows for.
func PeakOf(offsets int64) Peak {
	return Peak(min(max(offsets, 1), seconds(PeakWindow)*offsetsPerSecond/peakMargin))
}

// Gap sizes the offset gaps of one restore or failover. A burst can outrun such a gap, so nothing
// may recognize a branch by its size; see Branched.
type Gap struct {
	// Unseen is for how long the parent may have gone on.
	Unseen time.Duration `json:"unseen"`
	// Fixed is the operator's choice, or nil.
	Fixed *int64 `json:"fixed,omitempty"`
}

// Offsets is how many a partition of a user's topic skips.
func (g Gap) Offsets(peak Peak) int64 {
	if g.Fixed != nil {
		return *g.Fixed
	}
	unseen := max(g.Unseen, 0)
	floor := min(floorMin+unseen.Seconds()*floorPerSecond, floorMax)
	windows := 1 + unseen.Seconds()/PeakWindow.Seconds() // a window's records may come in its first moment
	return int64(min(floor+peakMargin*float64(peak)*windows, offsetGapMax))
}

// CheckFixedGap refuses a Gap.Fixed that a partition cannot skip, or that contradicts keepOffsets.
func CheckFixedGap(offsets *int64, keepOffsets bool) error {
	if offsets != nil && keepOffsets {
		return errors.New("--offset-gap and --keep-offsets exclude each other")
	}
	if offsets != nil && (*offsets < 0 || *offsets > offsetGapMax) {
		return fmt.Errorf("--offset-gap is %d; choose 0 to %d, or leave it out", *offsets, int64(offsetGapMax))
	}
	return nil
}

func seconds(d time.Duration) int64 { return int64(max(d, 0) / time.Second) }

// WideGap is how many offsets a log skips whatever its rate. Channels and sluice's own topics get
// it: their offsets are also sequence numbers, and no client has to cross the gap.
func WideGap(unseen time.Duration) int64 {
	return min(WideGapMin+seconds(unseen)*offsetsPerSecond, offsetGapMax)
}

// TermGap is how many Raft terms, and so leader epochs, a partition skips.
func TermGap(unseen time.Duration) int64 { return min(termGapMin+seconds(unseen), termGapMax) }

// Branched reports whether a TermGap lies between the leader epochs of two batches. It allows for
// elections that the parent held after the branch.
func Branched(earlier, later int32) bool { return int64(later)-int64(earlier) >= termGapMin/2 }

func versionGap(unseen time.Duration) int { return versionGapMin + int(seconds(unseen)) }
