package txn

import "github.com/sluicehq/sluice/actors/supervise"

// pendingMarkers has the work of each marker, from its first attempt until its partition has it.
// Readers of committed records wait that long. No key is Missed.
type pendingMarkers map[Marker]*supervise.Work

func (p pendingMarkers) sent(by *supervise.Incarnation, m Marker) {
	m.Missed = false
	if p[m] == nil {
		p[m] = by.Work("writing a transaction marker to " + m.Partition.String())
		p[m].Begin()
	}
}

func (p pendingMarkers) answered(m Marker, done bool, err error) {
	m.Missed = false
	switch work := p[m]; {
	case work == nil: // it was sent twice
	case done:
		work.Done()
		delete(p, m)
	default:
		work.Attempted(err)
	}
}

func (p pendingMarkers) drop() {
	for _, work := range p {
		work.Done()
	}
	clear(p)
}
