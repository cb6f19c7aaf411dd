package lineage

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
