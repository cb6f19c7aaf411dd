package tuning

import "time"

const (
	// headroomMin is how far the heap may always grow between two collections, GOGC permitting.
	headroomMin = 24 << 20
	percentMin  = 25
	// collectEvery is the least time between two collections that the headroom should allow.
	// Each one also empties the buffer pools of NATS.
	collectEvery = 80 * time.Millisecond

	// idleAfter is how often the load is looked at. Bursts that are closer keep their memory:
	// to fault it in again costs more CPU than the records do.
	idleAfter = 10 * time.Second
	// quietBytes is the most that is allocated in that time without load.
	quietBytes = 32 << 20
	// worthBytes is the least gain that is worth two collections.
	worthBytes = 16 << 20
	// againAfter so many more looks there is a second release, for what has a timer of its
	// own: Badger drops one table builder every two seconds.
	againAfter = 2
	// againBytes is the gain that is assumed for it. A heap that needs more leaves those bytes to
	// Go's periodic collection.
	againBytes = 32 << 20
)

// pacer chooses GOGC. A collection costs by the bytes that hold pointers, while a fixed GOGC
// grants headroom by all live bytes. Under load most of those are buffers of records.
type pacer struct {
	most, percent int
	// frugal lowers GOGC to percentMin while idle, when collections are still seconds apart.
	frugal bool
	// at the last collection
	allocated int64
	at        time.Time
}

// next returns the GOGC for u. Setting it stops the world, so small changes are left out.
func (p *pacer) next(u usage, now time.Time) (percent int, changed bool) {
	garbage := int64(float64(u.allocated-p.allocated) * collectEvery.Seconds() / max(now.Sub(p.at), time.Millisecond).Seconds())
	p.allocated, p.at = u.allocated, now
	headroom := max(headroomMin, u.scanned*int64(p.most)/100, garbage)
	percent = int(min(max(100*headroom/max(u.live, 1), percentMin), int64(p.most)))
	if p.frugal && garbage < quietBytes*int64(collectEvery)/int64(idleAfter) {
		percent = percentMin
	}
	if 4*percent > 3*p.percent && 3*percent < 4*p.percent {
		return p.percent, false
	}
	p.percent = percent
	return percent, true
}

// releaser decides when to force a collection. Go collects only as the heap grows, or every
// two minutes, so an idle process would keep what its last burst needed.
type releaser struct {
	allocated int64 // at the last look
	resident  int64 // after memory was last returned
	swept     int64 // since then
	again     int   // quiet looks until the second release; 0: none is planned
}

// due is called every idleAfter, with the bytes that left the buffer pools meanwhile.
func (r *releaser) due(swept int64, u usage) bool {
	quiet := u.allocated-r.allocated < quietBytes
	r.allocated, r.swept = u.allocated, r.swept+swept
	// A large heap takes long to collect, so it takes a larger gain.
	worth := max(worthBytes, u.scanned/2)
	switch {
	case !quiet:
		return false
	case max(u.resident-r.resident, r.swept) >= worth:
		r.again = againAfter
		return true
	case r.again > 0:
		r.again--
		return r.again == 0 && againBytes >= worth
	}
	return false
}

func (r *releaser) released(u usage) {
	r.allocated, r.resident, r.swept = u.allocated, u.resident, 0
}
