package dlq

import (
	"cmp"
	"context"
	"time"

	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/runtime/admin"
)

// sweep is a pass over a queue that takes the selected letters out of it.
type sweep struct {
	service *Service
	name    deadletter.Name
	rewrite *deadletter.Rewrite
	matcher *matcher
	dryRun  bool

	uncommitted removals
	nextCommit  time.Time
}

// beginSweep checks a request. The caller closes the sweep's rewrite.
func (s *Service) beginSweep(selection admin.DeadLetterSelection, all, dryRun bool) (*sweep, error) {
	// So that an empty list of ids does not mean everything.
	if selection.IsAll() != all {
		return nil, invalid("select letters by ids, code or where, or else set all")
	}
	m, err := compile(s.closing, selection, s.Schemas)
	if err != nil {
		return nil, err
	}
	name, q, err := s.find(selection.Queue)
	if err != nil {
		return nil, err
	}
	r, err := rewrite(name, q)
	if err != nil {
		return nil, err
	}
	return &sweep{service: s, name: name, rewrite: r, matcher: m, dryRun: dryRun, nextCommit: time.Now().Add(commitEvery)}, nil
}

func (w *sweep) status(action string) admin.DeadLetterJob {
	return admin.DeadLetterJob{Queue: w.name.String(), Action: action, DryRun: w.dryRun, Total: w.rewrite.Letters}
}

// each calls visit with the selected letters, until it fails or ctx ends.
func (w *sweep) each(ctx context.Context, j *job, visit func(index int, l deadletter.Letter) error) error {
	var failure error
	err := w.rewrite.Scan(0, func(e deadletter.Entry) bool {
		l, ok, err := w.matcher.match(e)
		j.update(func(status *admin.DeadLetterJob) {
			status.Scanned, status.FilterErrors = int64(e.Index)+1, w.matcher.misfits
		})
		if failure = cmp.Or(err, context.Cause(ctx)); ok && failure == nil {
			failure = visit(e.Index, l)
		}
		return failure == nil
	})
	return cmp.Or(failure, err)
}

// A commit copies the queue, so after a slow one the next waits longer: commits take a tenth of
// a redrive's time at most. What is not committed at a crash is redriven twice.
const (
	commitEvery = time.Second
	commitShare = 10
)

func (w *sweep) commit(ctx context.Context) error {
	began := time.Now()
	if err := w.rewrite.Commit(ctx); err != nil {
		return err
	}
	w.nextCommit = time.Now().Add(max(commitEvery, commitShare*time.Since(began)))
	s := w.service
	s.mu.Lock()
	defer s.mu.Unlock()
	total := s.removed[w.name.String()]
	s.removed[w.name.String()] = removals{total.redriven + w.uncommitted.redriven, total.purged + w.uncommitted.purged}
	w.uncommitted = removals{}
	return nil
}

// Purge starts to delete letters: all that are selected or, if it fails or is cancelled, none.
func (s *Service) Purge(request admin.DeadLetterPurge) (admin.DeadLetterJob, error) {
	w, err := s.beginSweep(request.DeadLetterSelection, request.All, request.DryRun)
	if err != nil {
		return admin.DeadLetterJob{}, err
	}
	j, err := s.start(w.status("purge"), w.purge)
	if err != nil {
		w.rewrite.Close()
		return admin.DeadLetterJob{}, err
	}
	return j.await(answerWait), nil
}

func (w *sweep) purge(ctx context.Context, j *job) error {
	defer w.rewrite.Close()
	err := w.each(ctx, j, func(index int, _ deadletter.Letter) error {
		w.rewrite.Remove(index)
		w.uncommitted.purged++
		return nil
	})
	purged := w.uncommitted.purged
	if err == nil && !w.dryRun {
		err = w.commit(ctx)
	}
	if err == nil {
		j.update(func(status *admin.DeadLetterJob) { status.Done = purged })
	}
	return err
}
