package disks

// A log changes its home whenever that is slow or full for a moment, or the disks drift apart. Left at
// that, every log would in time have segments on every disk, and one failure would cost them all. So
// a log is brought back onto one disk, unless that would make the disks uneven.

// settleTicks pass between a change of home and a consolidation, and after one that was not possible.
const settleTicks = 120

// Scattered reports whether the log has segments away from its home, and is due for Consolidate.
func (p *Placement) Scattered() bool {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	return p.scattered()
}

func (p *Placement) scattered() bool {
	return p.settling == 0 && p.home != nil && !p.assigned && p.Failure() == nil && p.count[p.home.Index] < len(p.on)
}

// Consolidate chooses one disk for a scattered log with these bytes, and makes that its home. It then
// calls move, during which the segments elsewhere are misplaced. If move reports progress, the next
// call continues.
func (p *Placement) Consolidate(bytes map[*Disk]int64, move func() (progress bool)) {
	progress := p.beginConsolidation(bytes) && move()
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	p.consolidating = false
	if !progress {
		p.settling = settleTicks
	}
}

func (p *Placement) beginConsolidation(bytes map[*Disk]int64) bool {
	p.set.mu.Lock()
	defer p.set.mu.Unlock()
	if !p.scattered() {
		return false
	}
	var parts []part
	for _, d := range p.set.all {
		if d != p.home && p.count[d.Index] == 0 {
			continue
		}
		if d.slow { // it recovers, or is evacuated
			return false
		}
		parts = append(parts, part{d.candidate(false), d, float64(bytes[d])})
	}
	to := consolidateOn(parts)
	if to < 0 {
		return false
	}
	if parts[to].disk != p.home {
		p.setHome(parts[to].disk, false)
	}
	p.consolidating, p.settling = true, 0
	return true
}

// part is what a log has on one disk.
type part struct {
	candidate
	disk  *Disk
	bytes float64
}

// consolidateOn returns the largest part whose disk can take the others; -1 if there is none.
func consolidateOn(parts []part) int {
	best := -1
	for i := range parts {
		if takesAll(parts, i) && (best < 0 || parts[i].bytes > parts[best].bytes) {
			best = i
		}
	}
	return best
}

// takesAll reports whether the disk of parts[to] has room for the whole log, and the log would then
// have no reason to return to one of the others.
func takesAll(parts []part, to int) bool {
	target, emptiest := parts[to], 0.0
	for i, source := range parts {
		if i == to {
			continue
		}
		target.room -= source.bytes
		source.room += source.bytes
		if source.rank == usable {
			emptiest = max(emptiest, source.share())
		}
	}
	return target.rank == usable && target.room >= resumeBytes && emptiest <= target.share()+tolerance
}
