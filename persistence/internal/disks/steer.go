package disks

// A log writes to one disk, its home, and keeps it for as long as it can: a failed disk costs every
// log that has a segment on it. Disks get load in proportion to their room, so they fill up together.

const (
	// A log's weight is what it has written lately. That halves in about a minute.
	decay = 0.994
	// Every log weighs idleWeight more, which spreads logs that have written nothing yet.
	idleWeight = 64 << 10
	// A log leaves a working disk only for one whose share of room is higher by tolerance.
	tolerance = 0.05
)

// rank says how fit a disk is for new segments.
type rank int

const (
	unusable   rank = iota // offline, full, read-only or draining
	lastResort             // the main disk in its headroom
	avoided                // slow or cordoned
	usable
)

// candidate is a disk as choose sees it.
type candidate struct {
	rank           rank
	room, capacity float64
	load           float64
}

func (c candidate) share() float64 { return c.room / max(c.capacity, 1) }

// lasts is proportional to the time until the disk is full, with so much more load.
func (c candidate) lasts(more float64) float64 { return c.room / (c.load + more) }

// choose returns the disk for a log of this weight. home, unless -1, is the one whose load includes it.
func choose(disks []candidate, home int, weight float64) int {
	best := home
	for i, c := range disks {
		switch {
		case best < 0 || c.rank > disks[best].rank:
			best = i
		case c.rank < disks[best].rank:
		case home >= 0 && c.rank == disks[home].rank && !worthLeaving(disks[home], c, weight):
		case best == home || c.lasts(weight) > disks[best].lasts(weight):
			best = i
		}
	}
	return best
}

func worthLeaving(from, to candidate, weight float64) bool {
	return to.share() > from.share()+tolerance && to.lasts(weight) > from.lasts(0)
}

// candidate is called under Set.mu.
func (d *Disk) candidate(atHome bool) candidate {
	return candidate{d.rankFor(atHome), float64(d.room()), float64(d.size.Load() - d.floor.Load()), d.load}
}

// rankFor is called under Set.mu. A cordon does not concern the logs that are at home.
func (d *Disk) rankFor(atHome bool) rank {
	switch {
	case d.Main() && d.full:
		return lastResort
	case d.full || d.draining || d.ReadOnly() || !d.Main() && !d.registered || d.period.Load().Err() != nil:
		return unusable
	case d.slow || d.cordoned && !atHome:
		return avoided
	}
	return usable
}

// steer weighs the logs, and moves the homes that should move; mu is held.
func (s *Set) steer() {
	for _, d := range s.all {
		d.load = 0
	}
	for _, p := range s.placements {
		p.recent, p.settling = p.recent*decay, max(p.settling-1, 0)
		if p.home != nil {
			p.home.load += p.weight()
		}
	}
	for _, p := range s.placements {
		if p.home != nil && (p.home.rankFor(true) != usable || p.active && !p.assigned) {
			p.chooseHome()
		}
		p.active = false
	}
}

// meanRecent is what a new log is expected to write; mu is held.
func (s *Set) meanRecent() (load float64) {
	for _, d := range s.all {
		load += d.load
	}
	return max(load/float64(max(len(s.placements), 1))-idleWeight, 0)
}

func (p *Placement) weight() float64 { return p.recent + idleWeight }

// chooseHome gives p the home that it should have now; Set.mu is held.
func (p *Placement) chooseHome() {
	home := -1
	switch {
	case p.home == nil:
		p.recent = p.set.meanRecent()
	case p.Failure() != nil:
		return
	default:
		home = p.home.Index
	}
	candidates := make([]candidate, len(p.set.all))
	for i, d := range p.set.all {
		candidates[i] = d.candidate(i == home)
	}
	if next := choose(candidates, home, p.weight()); next != home {
		p.setHome(p.set.all[next], false)
	}
}

func (p *Placement) setHome(d *Disk, assigned bool) {
	if p.home != nil {
		p.home.load -= p.weight()
	}
	d.load += p.weight()
	p.home, p.assigned, p.unsaved = d, assigned, true
	p.settling, p.consolidating = settleTicks, false
}
