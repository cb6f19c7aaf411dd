package syncer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// A follower can only suspect that it has missed tombstones. The coordinator compares such a
// partition with the source, and is unhealthy until both are equal. It does not copy the topic
// again by itself: meanwhile a standby would have no whole copy to fail over to.

var errNotVerified = errors.New(session.MayHaveMissedDeletes + "; it is compared with the source once it has caught up")

// suspect is a mirror partition with a finding of the kind unverified.
type suspect struct {
	Id      partition.ID
	finding controller.Object
}

// Suspects returns a link's partitions that may have missed deletions.
func Suspects(v *mirror.View, link string) (list []suspect) {
	topics := map[string]bool{}
	for _, o := range linkmeta.Owned(v.Image, linkmeta.FindingKind, link) {
		topics[linkmeta.Decode[linkmeta.Finding](o).Topic] = true
	}
	for _, m := range v.Of(link, linkapi.Mirroring) {
		if !topics[m.Topic] {
			continue
		}
		for _, id := range mirror.PartitionsOf(m) {
			o, ok := v.Object(linkmeta.FindingKind, session.Unverified.Name(link, id))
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
	var failed, waiting finding.Findings
	current := map[partition.ID]failedComparison{}
	for _, p := range suspects {
		if last, ok := v.failures[p.Id]; ok && last.version == p.finding.Version {
			current[p.Id] = last
			failed.Fail(p.Id.String(), last.err)
		} else {
			waiting.Fail(p.Id.String(), errNotVerified)
		}
		if !now.Before(current[p.Id].retryAt) {
			due = append(due, p)
		}
	}
	v.failures = current
	return due, cmp.Or(failed.Err(), waiting.Err())
}

// fail notes a comparison of a suspect that step has returned. Later records may undo a
// difference, so it is repeated. As it reads the whole partition, the backoff has no limit.
func (v *verifySchedule) fail(p suspect, err error, began, now time.Time) {
	backoff := max(2*v.failures[p.Id].backoff, now.Sub(began), session.SyncEvery)
	v.failures[p.Id] = failedComparison{p.finding.Version, err, backoff, now.Add(backoff)}
}

// VerifyLoop compares a link's suspects, one at a time, until ctx ends.
func VerifyLoop(ctx context.Context, run *supervise.Run, s *session.Session, throttle cluster.ThrottleFunc) {
	defer s.Close()
	verifying := session.NewWork(run, "verifying the copy", s.Link.Name)
	defer verifying.Done()
	var schedule verifySchedule
	for ; run.Proceed() && ctx.Err() == nil; backoff.Sleep(ctx, session.SyncEvery) {
		due, problem := schedule.step(time.Now(), Suspects(s.View(), s.Link.Name))
		verifying.Blocked(problem)
		if len(due) == 0 {
			continue
		}
		if err := verifySuspects(ctx, s, &schedule, due, throttle); err != nil {
			verifying.Blocked(fmt.Errorf("%w: %s", problem, finding.Describe(err)))
		}
	}
}

// verifySuspects compares those that have caught up, and deletes the findings of the equal ones.
func verifySuspects(ctx context.Context, s *session.Session, schedule *verifySchedule, due []suspect, throttle cluster.ThrottleFunc) error {
	source, local, err := session.BothSides(ctx, s)
	if err != nil {
		return err
	}
	source.Throttle = throttle
	var ids []partition.ID
	for _, p := range due {
		if s.View().Mirrors[p.Id.Topic].CheckIn(source.Known) == nil { // else the sync pass tells why not
			ids = append(ids, p.Id)
		}
	}
	// A partition without a leader is left out, and holds up no other.
	ends, sourceErr := source.List(ctx, cluster.HighWatermark, ids)
	awaitCopy(ctx, s, ends)
	copied, localErr := local.List(ctx, cluster.HighWatermark, ids)
	for _, p := range due {
		if end, listed := ends[p.Id]; !listed || copied[p.Id] < end {
			continue
		}
		began := time.Now()
		if _, err := comparePartition(ctx, s, [2]cluster.Side{source, local}, p.Id, ends[p.Id], p.Id.String()); err != nil {
			schedule.fail(p, err, began, time.Now())
		} else if err := s.Put(ctx, session.Deletions([]controller.Object{p.finding})...); err != nil {
			return err
		}
	}
	return cmp.Or(finding.AtSource("list offsets", sourceErr), localErr)
}
