package dlq

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// Dial makes a Kafka client with the permissions of whoever asked for a redrive.
type Dial func(...kgo.Opt) (*kgo.Client, error)

const (
	batchLetters = 500
	batchBytes   = 256 << 10
	rateMin      = 0.01
	// stopGrace is how long the batch on its way may still take when a redrive is stopped.
	stopGrace = 3 * time.Second
)

// Redrive starts to send letters again. Each leaves its queue only after its target has
// acknowledged it, so a crash can repeat an event and cannot lose one.
func (s *Service) Redrive(ctx context.Context, request admin.DeadLetterRedrive, dial Dial, peers *peerhttp.Network) (admin.DeadLetterJob, error) {
	if request.Rate != 0 && request.Rate < rateMin {
		return admin.DeadLetterJob{}, invalid("rate %g is too low: give at least %g letters per second, or 0 for no limit", request.Rate, rateMin)
	}
	w, err := s.beginSweep(request.DeadLetterSelection, request.All, request.DryRun)
	if err != nil {
		return admin.DeadLetterJob{}, err
	}
	to, err := s.target(ctx, w.name, request, dial, peers)
	if err != nil {
		w.rewrite.Close()
		return admin.DeadLetterJob{}, err
	}
	r := &redrive{sweep: w, target: to, rate: request.Rate, maskedOnly: request.Topic != "" && !request.Unredacted}
	r.batchMax, r.bytesMax = to.batchMax()
	r.topicSink, _ = to.(*topicSinkTarget)
	if r.rate > 0 {
		perBatch := r.rate / 10
		if r.topicSink != nil {
			perBatch = r.rate // each batch closes a lake's files
		}
		r.batchMax = int(min(float64(r.batchMax), math.Ceil(perBatch)))
	}
	status := w.status("redrive")
	status.Target = to.String()
	j, err := s.start(status, r.run)
	if err != nil {
		r.close()
		return admin.DeadLetterJob{}, err
	}
	return j.await(answerWait), nil
}

// redrive is the state of one job.
type redrive struct {
	*sweep
	job      *job
	target   target
	rate     float64
	batchMax int
	bytesMax int
	// maskedOnly says that the target runs no interceptor, and may get nothing in clear.
	maskedOnly bool

	topicSink *topicSinkTarget // target, or nil

	letters  []deadletter.Letter // of the next batch
	indexes  []int
	bytes    int
	nextSend time.Time
}

func (r *redrive) close() {
	r.target.close()
	r.rewrite.Close()
}

func (r *redrive) run(ctx context.Context, j *job) error {
	defer r.close()
	r.job = j
	if !r.dryRun {
		r.rewrite.MakeRoom()
	}
	if !r.dryRun && r.topicSink == nil {
		before := r.returned()
		defer func() {
			returned := r.returned() - before
			j.update(func(status *admin.DeadLetterJob) { status.Returned = min(returned, status.Done) })
		}()
	}
	// A batch that is abandoned on its way may be delivered and also stay in the queue.
	sending, abandon := context.WithCancelCause(context.WithoutCancel(ctx))
	defer abandon(nil)
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopGrace, func() { abandon(context.Cause(ctx)) }) })()
	flush := func() error { return r.flush(ctx, sending) }
	err := r.each(ctx, j, func(index int, l deadletter.Letter) error {
		if l.Code == deadletter.CodeDamaged {
			r.skip(l.ID, errors.New("it is a damaged line"))
			return nil
		}
		if name := l.AwaitedMasking(); name != "" && r.maskedOnly {
			r.skip(l.ID, fmt.Errorf("it has not passed interceptor %s, and a topic gets it as it is; confirm with --unredacted", name))
			return nil
		}
		if len(r.letters) > 0 && (r.bytes+eventBytes(&l) > r.bytesMax || !source.SameWay(&r.letters[0], &l)) {
			if err := flush(); err != nil {
				return err
			}
		}
		r.letters, r.indexes, r.bytes = append(r.letters, l), append(r.indexes, index), r.bytes+eventBytes(&l)
		if len(r.letters) >= r.batchMax {
			return flush()
		}
		return nil
	})
	if err == nil {
		err = flush()
	}
	if err != nil && sending.Err() != nil {
		err = context.Cause(sending)
	}
	if failure := r.commit(ctx); failure != nil {
		return fmt.Errorf("%d redriven letters are still in the queue: %w", r.uncommitted.redriven, failure)
	}
	return err
}

func (r *redrive) returned() int64 {
	stats, _ := r.service.store.Queue(r.name).Stats() // the count does not depend on the file
	return stats.Returned
}

func eventBytes(l *deadletter.Letter) int {
	size := len(l.Body)
	for key, value := range l.Headers {
		size += len(key) + len(value)
	}
	return size
}

// flush sends the batch when the rate allows it.
func (r *redrive) flush(ctx, sending context.Context) error {
	letters, indexes := r.letters, r.indexes
	r.letters, r.indexes, r.bytes = nil, nil, 0
	if r.dryRun || len(letters) == 0 {
		r.job.update(func(status *admin.DeadLetterJob) { status.Done += int64(len(letters)) })
		return nil
	}
	if r.rate > 0 {
		if !backoff.Sleep(ctx, time.Until(r.nextSend)) {
			return context.Cause(ctx)
		}
		r.nextSend = time.Now().Add(time.Duration(float64(len(letters)) / r.rate * float64(time.Second)))
	}
	r.job.setSending(time.Now())
	err := r.send(sending, letters, indexes)
	r.job.setSending(time.Time{})
	if err == nil && time.Now().After(r.nextCommit) {
		err = r.commit(ctx)
	}
	return err
}

// send removes the letters that the target acknowledges. What it refuses is sent again in halves.
func (r *redrive) send(ctx context.Context, letters []deadletter.Letter, indexes []int) error {
	failed, err := r.target.send(ctx, letters)
	var left []deadletter.Letter
	var leftIndexes []int
	for i := range letters {
		if err != nil && (failed == nil || failed[i]) {
			left, leftIndexes = append(left, letters[i]), append(leftIndexes, indexes[i])
		} else {
			r.rewrite.Remove(indexes[i])
		}
	}
	sent := int64(len(letters) - len(left))
	r.uncommitted.redriven += sent
	r.job.update(func(status *admin.DeadLetterJob) {
		status.Done += sent
		if r.topicSink != nil {
			r.topicSink.report(status)
		}
	})
	switch {
	case !isRefusal(err):
		return err
	case len(letters) == 1:
		r.skip(letters[0].ID, err)
		return nil
	}
	half := (len(left) + 1) / 2
	if err := r.send(ctx, left[:half], leftIndexes[:half]); err != nil || half == len(left) {
		return err
	}
	return r.send(ctx, left[half:], leftIndexes[half:])
}

func (r *redrive) skip(id string, why error) {
	r.job.update(func(status *admin.DeadLetterJob) { noteSkipped(status, id, why) })
}
