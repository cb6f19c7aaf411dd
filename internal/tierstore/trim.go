package tierstore

import (
	"context"
	"errors"

	"github.com/sluicehq/sluice/persistence/record"
)

// Retention says which objects have expired.
type Retention struct {
	Before int64 // those whose Age and Stored are less
	// ExpirableTo is the offset below which Age alone decides.
	ExpirableTo record.Offset
	// Bytes is how many the tier keeps at least; math.MaxInt64: all.
	Bytes int64
}

// Expires reports whether the oldest object of a tier with so many bytes is to be deleted.
func (r Retention) Expires(oldest Extent, bytes int64) bool {
	aged := oldest.Age < r.Before && (oldest.Stored < r.Before || oldest.End <= r.ExpirableTo)
	return oldest.Bytes > 0 && (aged || bytes-oldest.Bytes >= r.Bytes)
}

// Trim deletes the objects that have expired or lie below the Head's start, and returns the oldest that is left.
//
// It calls retention between two uploads, as each changes the tier's share of the bytes. Finding the
// objects may take long, so it asks whether that still holds before records expire. If not, it changes
// nothing and returns no object.
func Trim(lock Exclusive, retention func() Retention, holds func(context.Context) (bool, error)) (oldest Extent, err error) {
	var was snapshot
	var r Retention
	err = lock.loaded(func(w *Writer) error {
		was, r = w.snapshot(), retention()
		return nil
	})
	if err != nil || was.head.Empty() && was.head.Bytes == 0 {
		return Extent{}, err
	}
	if was.head.Empty() {
		return Extent{}, trimAll(lock)
	}
	plan, err := was.planTrim(r)
	if err != nil || plan.to == plan.from {
		return plan.oldest, err
	}
	var garbage []string
	err = lock.loaded(func(w *Writer) error {
		if ok, err := w.commitStart(plan, holds); !ok {
			return err
		}
		pages, err := w.publishTrimmed(plan)
		// The start is committed, so the objects go even if a full store refuses the manifest.
		oldest, garbage = plan.oldest, append(plan.objects, pages...)
		return err
	})
	if len(garbage) < deleteBatchFiles {
		was.tier.DeleteLater(garbage...)
		return oldest, err
	}
	// These fill batches by themselves, and those of a few partitions would fill the queue.
	return oldest, errors.Join(err, was.tier.deleteOwned(was.ctx, garbage))
}

// trimAll does not read the old manifest, so it is also the way out when that is lost.
func trimAll(lock Exclusive) error {
	if _, err := Sweep(lock); err != nil {
		return err
	}
	return lock.loaded(func(w *Writer) error {
		if !w.head.Empty() { // an upload has replaced the manifest
			return nil
		}
		return w.publish(*w.current)
	})
}

// trimPlan moves the start of a manifest.
type trimPlan struct {
	from, to record.Offset
	objects  []string // that end at or below to
	bytes    int64    // of those
	oldest   Extent   // of the others
	early    bool     // it deletes records that have not expired
}

func (s snapshot) planTrim(r Retention) (trimPlan, error) {
	m := s.current
	plan := trimPlan{from: m.Start, to: max(m.Start, s.head.Start)}
	err := s.walk(m, selection{from: m.Start, to: m.End}, func(o Extent) error {
		expired := r.Expires(o, m.Bytes-plan.bytes)
		if !expired && max(o.First, m.Start) < s.head.Start {
			plan.early = true
		}
		if o.End > plan.to && !expired {
			plan.oldest = o
			return errStop
		}
		plan.to, plan.bytes = max(plan.to, o.End), plan.bytes+o.Bytes
		plan.objects = append(plan.objects, s.objectName(o))
		return nil
	})
	if errors.Is(err, errStop) {
		err = nil
	}
	return plan, err
}

// commitStart moves the Head's start, unless the plan is out of date.
func (w *Writer) commitStart(plan trimPlan, holds func(context.Context) (bool, error)) (ok bool, err error) {
	if w.current.Start != plan.from || w.current.End < plan.to {
		return false, nil
	}
	next := w.head
	if next.Start >= plan.to {
		return true, nil
	}
	if ok, err := holds(w.ctx); err != nil || !ok {
		return false, err
	}
	next.Start = plan.to
	err = w.commit(next)
	return err == nil, err
}

// publishTrimmed returns the files of the pages that the new manifest lacks.
func (w *Writer) publishTrimmed(plan trimPlan) (pages []string, err error) {
	was, m := w.current, *w.current
	m.Start, m.Bytes = plan.to, m.Bytes-plan.bytes
	if plan.early {
		m.Trimmed = plan.to
	}
	m.Pages, m.Objects = within(m.Pages, m.Start, m.End), within(m.Objects, m.Start, m.End)
	if err := w.publish(m); err != nil {
		return nil, err
	}
	for _, page := range was.Pages[:len(was.Pages)-len(m.Pages)] {
		pages = append(pages, w.copies(page.ID, pageSuffix)...)
	}
	return pages, nil
}

// Trim is the package's Trim for a retention that does not change.
func (lock Exclusive) Trim(r Retention) (oldest Extent, err error) {
	return Trim(lock, func() Retention { return r }, func(context.Context) (bool, error) { return true, nil })
}
