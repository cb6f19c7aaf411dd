package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// A follower can only suspect that it has missed tombstones. The coordinator compares such a
// partition with the source, and is unhealthy until both are equal. It does not copy the topic
// again by itself: meanwhile a standby would have no whole copy to fail over to.

const mayHaveMissedDeletes = "the link may have lagged by more than delete.retention.ms, and missed deletions"

var errNotVerified = errors.New(mayHaveMissedDeletes + "; it is compared with the source once it has caught up")

// suspect is a mirror partition with a finding of the kind unverified.
type suspect struct {
	id      partition.ID
	finding controller.Object
}

func (v *view) suspects(link string) (list []suspect) {
	topics := map[string]bool{}
	for _, o := range linkmeta.Owned(v.Image, linkmeta.FindingKind, link) {
		topics[linkmeta.Decode[linkmeta.Finding](o).Topic] = true
	}
	for _, m := range v.of(link, linkapi.Mirroring) {
		if !topics[m.Topic] {
			continue
		}
		for _, id := range partitionsOf(m) {
			o, ok := v.Object(linkmeta.FindingKind, unverified.name(link, id))
			if ok && linkmeta.Decode[linkmeta.Finding](o).Created == m.Created {
				list = append(list, suspect{id, o})
			}
		}
	}
	return list
}

// failedComparison is the last comparison of a suspect.
type failedComparison struct {
	version int64 // of the finding
	err     error
	backoff time.Duration
	retryAt time.Time
}

// verifySchedule decides which suspects to compare. It has entries only for current findings.
type verifySchedule struct {
	failures map[partition.ID]failedComparison
}

// step returns the suspects that are due, and what is wrong. A difference comes before a suspicion.
func (v *verifySchedule) step(now time.Time, suspects []suspect) (due []suspect, err error) {
	var failed, waiting findings
	current := map[partition.ID]failedComparison{}
	for _, p := range suspects {
		if last, ok := v.failures[p.id]; ok && last.version == p.finding.Version {
			current[p.id] = last
			failed.fail(p.id.String(), last.err)
		} else {
			waiting.fail(p.id.String(), errNotVerified)
		}
		if !now.Before(current[p.id].retryAt) {
			due = append(due, p)
		}
	}
	v.failures = current
	return due, cmp.Or(failed.err(), waiting.err())
}

// fail notes a comparison of a suspect that step has returned. Later records may undo a
// difference, so it is repeated. As it reads the whole partition, the backoff has no limit.
func (v *verifySchedule) fail(p suspect, err error, began, now time.Time) {
	backoff := max(2*v.failures[p.id].backoff, now.Sub(began), syncEvery)
	v.failures[p.id] = failedComparison{p.finding.Version, err, backoff, now.Add(backoff)}
}

// verifyLoop compares a link's suspects, one at a time, until ctx ends.
func verifyLoop(ctx context.Context, run *service.Run, s *session) {
	defer s.close()
	verifying := newWork(run, "verifying the copy", s.link.Name)
	defer verifying.Done()
	var schedule verifySchedule
	for ; run.Proceed() && ctx.Err() == nil; backoff.Sleep(ctx, syncEvery) {
		due, problem := schedule.step(time.Now(), s.view().suspects(s.link.Name))
		verifying.Blocked(problem)
		if len(due) == 0 {
			continue
		}
		if err := verifySuspects(ctx, s, &schedule, due); err != nil {
			verifying.Blocked(fmt.Errorf("%w: %s", problem, describe(err)))
		}
	}
}

// verifySuspects compares those that have caught up, and deletes the findings of the equal ones.
func verifySuspects(ctx context.Context, s *session, schedule *verifySchedule, due []suspect) error {
	source, local, err := bothSides(ctx, s)
	if err != nil {
		return err
	}
	source.throttle = func(ctx context.Context, bytes int) { s.fetcherOf(s.link.Name).throttle(ctx, bytes) }
	var ids []partition.ID
	for _, p := range due {
		if s.view().mirrors[p.id.Topic].checkIn(source.known) == nil { // else the sync pass tells why not
			ids = append(ids, p.id)
		}
	}
	// A partition without a leader is left out, and holds up no other.
	ends, sourceErr := source.list(ctx, highWatermark, ids)
	awaitCopy(ctx, s, ends)
	copied, localErr := local.list(ctx, highWatermark, ids)
	for _, p := range due {
		if end, listed := ends[p.id]; !listed || copied[p.id] < end {
			continue
		}
		began := time.Now()
		if _, err := comparePartition(ctx, s, [2]side{source, local}, p.id, ends[p.id], p.id.String()); err != nil {
			schedule.fail(p, err, began, time.Now())
		} else if err := s.put(ctx, deletions([]controller.Object{p.finding})...); err != nil {
			return err
		}
	}
	return cmp.Or(atSource("list offsets", sourceErr), localErr)
}
