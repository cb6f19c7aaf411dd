package datum

// GrowthFactor times its size is the memory that callers reserve for reading or printing a record.
const GrowthFactor = 32

// outsized is held for the one output in the process that outgrows that: defaults and names can
// make MaxBytes of a few kilobytes. Its holder waits for nothing.
var outsized = make(chan struct{}, 1)

// Growth watches one output. End must follow.
type Growth struct {
	reserved int
	held     bool
}

// GrowthOf begins to watch the output of an input of that size.
func GrowthOf(size int) Growth { return Growth{reserved: 64<<10 + GrowthFactor/4*size} } // append copies as it grows

// Fits reports whether the output is within MaxBytes. It may wait for another to end.
func (g *Growth) Fits(size int) bool {
	if size > g.reserved && !g.held {
		outsized <- struct{}{}
		g.held = true
	}
	return size <= MaxBytes
}

// End says that the output is complete.
func (g *Growth) End() {
	if g.held {
		<-outsized
	}
}
