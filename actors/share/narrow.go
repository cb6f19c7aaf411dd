package share

import (
	"cmp"
	"math"
	"slices"
)

// A record that crashes its consumer takes every record that the consumer holds into another
// attempt. So records that keep coming back are handed out in ever smaller parts, as in Kafka,
// and each is alone in its last attempt.

// narrowed reports whether available records have come back too often to go out with others.
func (p *Partition) narrowed(r Run) bool {
	return r.Count >= p.narrowFrom() || p.lastAttempt(r)
}

// narrowFrom is the number of deliveries after which each further one takes half as many records.
func (p *Partition) narrowFrom() int16 { return max(2, (p.DeliveryMax+1)/2) }

func (p *Partition) lastAttempt(r Run) bool { return r.Count > 0 && r.Count+1 >= p.DeliveryMax }

// horizon is the last offset that one acquisition from an offset on may include.
func (p *Partition) horizon(from int64) int64 {
	leading := true
	for i, r := range p.runs {
		if r.State != Available || r.Last < from {
			continue
		}
		switch first := max(r.First, from); {
		case !p.narrowed(r):
			leading = false
		case !leading:
			return first - 1
		case p.lastAttempt(r):
			return first
		default:
			p.runs[i].span = cmp.Or(r.span, r.Last-r.First+1)
			return min(r.Last, first+max(1, p.runs[i].span>>(r.Count-p.narrowFrom()+1))-1)
		}
	}
	return math.MaxInt64 - 1
}

// lastAttemptIsNext reports whether the next record to be handed out has one attempt left.
func (p *Partition) lastAttemptIsNext() bool {
	i := slices.IndexFunc(p.runs, func(r Run) bool { return r.State == Available })
	return i >= 0 && p.lastAttempt(p.runs[i])
}

// isolate returns those of the ready partitions from which f may acquire records. A member holds
// nothing else during a record's last attempt, neither of other partitions nor from earlier
// fetches, which clients pipeline. It gets no more records until that is possible.
func (f *fetch) isolate(ready []*part) []*part {
	last := slices.IndexFunc(ready, func(p *part) bool { return p.state.lastAttemptIsNext() })
	for _, p := range f.waits {
		if p.state != nil && !p.gone && slices.ContainsFunc(p.state.runs, func(r Run) bool {
			return r.State == Acquired && r.Member == f.session.id.member && (r.final || last >= 0)
		}) {
			return nil
		}
	}
	if last >= 0 {
		return ready[last : last+1]
	}
	return ready
}
