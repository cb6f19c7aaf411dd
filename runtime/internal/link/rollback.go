package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/plural"
)

// rollbackAttempt returns promoted topics to the source: it checks, waits for the clients, freezes
// the topics and drains them. It needs the link's turn.
//
// A topic that does not go back ends in the state in which it began, unless the attempt is killed.
// Nothing here changes the offsets at which a topic was promoted, so any later attempt can go on.
type rollbackAttempt struct {
	*session
	request linkapi.LinkRequest
	// moving are the topics that are not refused so far, as they were at the start.
	moving []mirror
}

func rollback(ctx context.Context, s *session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	if !canRollBack(s.link) {
		return r, errNoRollback
	}
	choice, err := chooseRollback(s.link, append(s.mirrors(), s.view().inherited(s.link)...), s.view().ownTopics(), q.Topics)
	if err != nil {
		return r, err
	}
	a := &rollbackAttempt{session: s, request: q, moving: choice.moving}
	for _, topic := range choice.inherited {
		s.fail(topic, errInherited)
	}
	if len(a.moving)+len(choice.done) == 0 && len(s.problems) > 0 {
		return r, a.refusal()
	}
	if len(a.moving) == 0 {
		return a.repeat(ctx, choice.done)
	}
	for _, names := range nameLists(choice.own) {
		s.note("topics that were created here do not go back: %s", names)
	}
	var clients []string
	if err = a.check(ctx); err == nil {
		clients, err = a.watchClients(ctx)
	}
	switch {
	case kerr.IsRetriable(err): // an election on either side
		return linkapi.LinkResult{Waiting: []string{describe(err)}}, nil
	case err != nil:
		return r, err
	case q.DryRun:
		return a.dryRunResult(ctx, clients), nil
	case len(clients) > 0:
		return linkapi.LinkResult{Waiting: clients}, nil
	}
	checkSharesBack(ctx, s, a.moving, q.AllowActive)
	if a.dropRefused(); len(a.moving) == 0 {
		return r, a.refusal()
	}
	return a.act(ctx)
}

// repeat answers a request whose topics have all gone back.
func (a *rollbackAttempt) repeat(ctx context.Context, done []mirror) (r linkapi.LinkResult, err error) {
	if !a.request.DryRun {
		err = a.endLink(ctx)
	}
	for _, m := range done { // the first answer may have been lost
		a.noteDifferences(a.Service, m, checkpointStore{service: a.Service}.progress)
	}
	r.Summary = countOf(done) + " rolled back already"
	if a.link.State == linkapi.RolledBack {
		r.Summary = "the link is rolled back already"
	}
	return r, err
}

// check changes nothing, and leaves in moving the topics that can go back.
func (a *rollbackAttempt) check(ctx context.Context) error {
	a.progress("checking the source")
	topics, err := a.readSource(ctx)
	if err != nil {
		return err
	}
	for _, m := range a.moving {
		a.fail(m.Topic, m.checkTarget(topics))
	}
	a.dropRefused()
	missing, err := missingRights(ctx, a.session, a.local, a.moving)
	if err != nil {
		return err
	}
	for _, right := range missing {
		a.fail("", right) // of all topics: granting it is easier than an application in two clusters
	}
	limits := checkTargetConfigs(ctx, a.session, a.moving, topics, a.request.DryRun)
	noteACLsBack(ctx, a.session, a.moving)
	noteTransactionsBack(ctx, a.session, a.moving...)
	previewBack(ctx, a.session, a.moving, limits, a.request)
	a.dropRefused()
	return nil
}

func (a *rollbackAttempt) dropRefused() { a.moving = withoutRefused(a.moving, a.problems) }

// refusal is the answer when no topic has gone back.
func (a *rollbackAttempt) refusal() error {
	return fmt.Errorf("no topic is rolled back: %s", strings.Join(a.problemTexts(), ". "))
}

// watchClients watches the topics here for quietFor, and names each sign of a client.
func (a *rollbackAttempt) watchClients(ctx context.Context) ([]string, error) {
	if len(a.moving) == 0 {
		return nil, nil
	}
	a.progress("checking that the clients here have stopped")
	before, err := a.lookHere(ctx)
	if err != nil {
		return nil, err
	}
	backoff.Sleep(ctx, quietFor)
	if !a.request.AllowActive && !a.request.DryRun {
		ctx = kadm.RequireStable(ctx)
	}
	after, err := a.lookHere(ctx)
	var signs findings
	signs.addActivity(before, after, "here", a.request.AllowActive)
	return signs.problemTexts(), err
}

// lookHere leaves out the ends of frozen topics, in which no producer can end a transaction.
func (a *rollbackAttempt) lookHere(ctx context.Context) (activity, error) {
	ids := partitionsOf(inState(a.moving, linkapi.Promoted)...)
	groups, groupsErr := readGroups(ctx, a.session, a.local, a.moving)
	stable, stableErr := a.local.listAll(ctx, lastStable, ids)
	ends, endsErr := a.local.listAll(ctx, highWatermark, ids)
	if err := cmp.Or(groupsErr, stableErr, endsErr); err != nil {
		return activity{}, fmt.Errorf("read the offsets here: %w", err)
	}
	return activity{ends, stable, groups}, nil
}

func (a *rollbackAttempt) dryRunResult(ctx context.Context, clients []string) linkapi.LinkResult {
	for _, sign := range clients {
		a.note("rollback would wait: %s", sign)
	}
	checkSharesBack(ctx, a.session, a.moving, a.request.AllowActive || len(clients) > 0) // workers that run may yet finish
	if a.dropRefused(); len(a.moving) == 0 {
		return linkapi.LinkResult{Summary: "rollback would be refused; nothing was changed"}
	}
	if rest := a.mirrors(linkapi.Mirroring); len(rest) > 0 && len(a.request.Topics) == 0 {
		a.note("without --topics the link would also stop copying its other %s", plural.Count(len(rest), "topic"))
	}
	return linkapi.LinkResult{Summary: countOf(a.moving) + " would go back to the source; nothing was changed"}
}

func (a *rollbackAttempt) act(ctx context.Context) (r linkapi.LinkResult, err error) {
	ends, err := a.freeze(ctx)
	if err != nil {
		a.fail("", fmt.Errorf("make the topics read-only: %w", err))
		a.undoFreeze(ctx, a.moving)
		return r, a.refusal()
	}
	back := drainBack(ctx, a.session, a.view().current(a.moving), ends, a.request)
	var done, failed []mirror
	for _, m := range a.moving {
		if err := back.failed[m.Topic]; err != nil {
			a.fail(m.Topic, err)
			failed = append(failed, m)
		} else {
			done = append(done, m)
		}
	}
	a.undoFreeze(ctx, failed)
	if len(done) == 0 {
		return r, a.refusal()
	}
	finish := func(m mirror) mirror {
		m.Shifts = back.shifts[m.Topic]
		return m.asRolledBack()
	}
	if err := changeMirrors(ctx, a.session, done, finish); err != nil {
		return r, fmt.Errorf("%w; run the command again", err)
	}
	r.Summary = fmt.Sprintf("the source has %s more and the offsets of %s; %s read-only here", plural.Count(back.records, "record"), plural.Count(back.groups, "group"), countOf(done))
	if len(a.problems) > 0 {
		for _, names := range nameLists(topicNames(done)) {
			a.note("only these topics have gone back: %s", names)
		}
	}
	return r, a.endLink(ctx)
}

// freeze returns the final offsets. It seals only the topics that have an open transaction, since a
// seal also forgets the producers, which may come back after a failure.
func (a *rollbackAttempt) freeze(ctx context.Context) (map[partition.ID]replicaReport, error) {
	a.progress("making the topics read-only")
	ends, err := freeze(ctx, a.session, a.view().current(a.moving))
	if err != nil {
		return nil, err
	}
	var open []string
	for _, id := range partitionsOf(a.moving...) {
		if r := ends[id]; r.Stable < r.End {
			a.fail(id.Topic, fmt.Errorf("partition %d: a transaction began during the rollback, at offset %d, and is aborted; send its records again", id.Index, r.Stable))
			open = append(open, id.Topic)
		}
	}
	if len(open) == 0 {
		return ends, nil
	}
	return awaitFrozen(ctx, a.session, a.moving, slices.Compact(open))
}

// undoFreeze makes those of mirrors writable again that this attempt has frozen.
func (a *rollbackAttempt) undoFreeze(ctx context.Context, mirrors []mirror) {
	for _, m := range inState(mirrors, linkapi.Frozen) {
		a.fail(m.Topic, errRollbackInterrupted)
	}
	if err := unfreeze(ctx, a.session, inState(mirrors, linkapi.Promoted)); err != nil {
		a.fail("", errors.Join(err, errRollbackInterrupted))
	}
}

// endLink stops a link that has nothing more to do.
func (a *rollbackAttempt) endLink(ctx context.Context) error {
	if !rollbackEndsLink(a.link, a.mirrors(), len(a.request.Topics) == 0) {
		return nil
	}
	if rest := a.mirrors(linkapi.Mirroring); len(rest) > 0 {
		a.note("the link also stops copying its other %s; delete it, and create it again", plural.Count(len(rest), "topic"))
	}
	a.link.State = linkapi.RolledBack
	return a.save(ctx)
}
