package flumelog

import (
	"cmp"
	"context"
	"slices"
)

// replay applies the records after a checkpoint to it.
//
// Flume merges all logs by write order id. A transaction stays in one directory, where ids of
// logs ascend with time, so it is enough to read one log after the other and sort the commits.
type replay struct {
	*checkpoint
	backlog *Backlog
	commits []commit
	taken   map[uint32]*slotSet // by log
}

// commit is a committed transaction of puts.
type commit struct {
	order int64
	puts  []pointer
}

// scan applies the records of l from offset on, and reports each offset that it reaches.
func (r *replay) scan(ctx context.Context, l *logFile, offset int64, reached func(int64)) error {
	defer l.close()
	end, err := l.dataEnd()
	if err != nil {
		return r.backlog.tolerate(err)
	}
	if offset > l.size {
		return r.backlog.tolerate(damaged(l.path, l.size, "the log is truncated: it had %d bytes at the last checkpoint", offset))
	}
	searching := false // for the next record after damage
	for n := 0; offset < end; n++ {
		if n%reportEvery == 0 {
			if reached(offset); ctx.Err() != nil {
				return ctx.Err()
			}
		}
		if searching {
			if op, err := l.read(offset, 1); err != nil {
				return nil // it is reported as damaged already
			} else if op[0] != opRecord {
				offset++
				continue
			}
		}
		h, err := l.readHead(offset)
		if err == nil {
			err = r.apply(l, h)
		}
		switch {
		case err == nil:
			offset, searching = h.end, false
		case searching:
			offset++
		case max(h.end, offset+headBytes) > end:
			// Only fill follows, so this write did not finish and was never acknowledged.
			r.backlog.note("%s ends with an incomplete record at offset %d, which Flume had not committed", l.path, offset)
			return nil
		default:
			if err := r.backlog.tolerate(err); err != nil {
				return err
			}
			offset, searching = offset+1, true
		}
	}
	return nil
}

func (r *replay) apply(l *logFile, h head) error {
	if h.noop || h.order <= r.order {
		return nil
	}
	if h.kind == typePut { // its body is read only if it is still in the channel
		r.puts[h.txn] = append(r.puts[h.txn], pointerTo(l.id, h.offset))
		return nil
	}
	m, err := l.readBody(h)
	if err != nil {
		return err
	}
	switch {
	case h.kind == typeTake:
		r.takes[h.txn] = append(r.takes[h.txn], pointerTo(uint32(m.Uint(1)), int64(m.Uint(2))))
		return nil
	case h.kind == typeCommit && m.Uint(1) == typePut:
		r.commits = append(r.commits, commit{h.order, r.puts[h.txn]})
	case h.kind == typeCommit:
		for _, p := range r.takes[h.txn] {
			r.take(p)
		}
	}
	delete(r.puts, h.txn)
	delete(r.takes, h.txn)
	return nil
}

// take notes that p is delivered. Its log may be deleted already.
func (r *replay) take(p pointer) {
	if l := r.backlog.logs[p.log()]; l != nil && p.offset() < l.size {
		if r.taken[l.id] == nil {
			r.taken[l.id] = new(slotSet)
		}
		r.taken[l.id].add(p.slot())
	}
}

// result is the queue: first the events that sinks held at the checkpoint, then its
// queue, then the later commits; all without what was delivered since.
func (r *replay) result(held []pointer) []pointer {
	queue := slices.Insert(r.queue, 0, held...)
	slices.SortStableFunc(r.commits, func(a, b commit) int { return cmp.Compare(a.order, b.order) })
	for i, c := range r.commits {
		queue, r.commits[i].puts = append(queue, c.puts...), nil
	}
	return slices.DeleteFunc(queue, func(p pointer) bool {
		taken := r.taken[p.log()]
		return taken != nil && taken.has(p.slot())
	})
}

// held returns the events of the takes that were open at the checkpoint, in the order in
// which they were put. The checkpoint does not keep their order.
func (r *replay) held() (held []pointer) {
	order := map[pointer]int64{}
	for _, pointers := range r.takes {
		for _, p := range pointers {
			held = append(held, p)
			if l := r.backlog.use(p.log()); l != nil {
				h, _ := l.readHead(p.offset()) // Each reports damage
				order[p] = h.order
			}
		}
	}
	slices.SortFunc(held, func(a, b pointer) int { return cmp.Or(cmp.Compare(order[a], order[b]), cmp.Compare(a, b)) })
	return slices.Compact(held)
}
