package partition

import "github.com/sluicehq/sluice/persistence/segment"

// limitSegments gives the log, once it is open, the topic's segment settings.
func (p *part) limitSegments() {
	for log := p.log.Load(); log != nil; {
		c := p.config.Load()
		log.SetSegmentLimits(segment.Limits{Bytes: c.SegmentBytes, Age: c.SegmentAge, Jitter: c.SegmentJitter})
		if p.config.Load() == c { // else a newer Configure may have been overwritten
			return
		}
	}
}

// DiskBytes is what this replica takes on disk. Unlike Size it includes frame
// headers, and deleted records in segments that are not released yet.
func (r Ref) DiskBytes() int64 {
	if log := r.p.log.Load(); log != nil {
		return log.DiskBytes(r.Size())
	}
	return r.Size()
}
