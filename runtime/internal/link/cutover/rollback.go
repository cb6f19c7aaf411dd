package cutover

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
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/copyback"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// rollbackAttempt returns promoted topics to the source: it checks, waits for the clients, freezes
// the topics and drains them. It needs the link's turn.
//
// A topic that does not go back ends in the state in which it began, unless the attempt is killed.
// Nothing here changes the offsets at which a topic was promoted, so any later attempt can go on.
type rollbackAttempt struct {
	*session.Session
	back    *copyback.State
	request linkapi.LinkRequest
	// moving are the topics that are not refused so far, as they were at the start.
	moving []mirror.Topic
}

// Rollback makes one attempt. If clients still use the topics here it changes nothing, and says what it waits for.
func Rollback(ctx context.Context, s *session.Session, back *copyback.State, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	if !mirror.CanRollBack(s.Link) {
		return r, errNoRollback
	}
	choice, err := chooseRollback(s.Link, append(s.Mirrors(), s.View().Inherited(s.Link)...), s.View().OwnTopics(), q.Topics)
	if err != nil {
		return r, err
	}
	a := &rollbackAttempt{Session: s, back: back, request: q, moving: choice.moving}
	for _, topic := range choice.inherited {
		s.Fail(topic, mirror.ErrInherited)
	}
	if len(a.moving)+len(choice.done) == 0 && len(s.Problems) > 0 {
		return r, a.refusal()
	}
	if len(a.moving) == 0 {
		return a.repeat(ctx, choice.done)
	}
	for _, names := range finding.NameLists(choice.own) {
		s.Note("topics that were created here do not go back: %s", names)
	}
	var clients []string
	if err = a.check(ctx); err == nil {
		clients, err = a.watchClients(ctx)
	}
	switch {
	case kerr.IsRetriable(err): // an election on either side
		return linkapi.LinkResult{Waiting: []string{finding.Describe(err)}}, nil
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
func (a *rollbackAttempt) repeat(ctx context.Context, done []mirror.Topic) (r linkapi.LinkResult, err error) {
	if !a.request.DryRun {
		err = a.endLink(ctx)
	}
	for _, m := range done { // the first answer may have been lost
		copyback.NoteStoredDifferences(a.Session, m)
	}
	r.Summary = mirror.Count(done) + " rolled back already"
	if a.Link.State == linkapi.RolledBack {
		r.Summary = "the link is rolled back already"
	}
	return r, err
}

// check changes nothing, and leaves in moving the topics that can go back.
func (a *rollbackAttempt) check(ctx context.Context) error {
	a.Progress("checking the source")
	topics, err := a.ReadSource(ctx)
	if err != nil {
		return err
	}
	for _, m := range a.moving {
		a.Fail(m.Topic, m.CheckTarget(topics))
	}
	a.dropRefused()
	missing, err := missingRights(ctx, a.Session, a.Local, a.moving)
	if err != nil {
		return err
	}
	for _, right := range missing {
		a.Fail("", right) // of all topics: granting it is easier than an application in two clusters
	}
	limits := checkTargetConfigs(ctx, a.Session, a.moving, topics, a.request.DryRun)
	noteACLsBack(ctx, a.Session, a.moving)
	noteTransactionsBack(ctx, a.Session, a.moving...)
	copyback.Preview(ctx, a.Session, a.back, a.moving, limits, a.request)
	a.dropRefused()
	return nil
}

func (a *rollbackAttempt) dropRefused() { a.moving = withoutRefused(a.moving, a.Problems) }

// refusal is the answer when no topic has gone back.
func (a *rollbackAttempt) refusal() error {
	return fmt.Errorf("no topic is rolled back: %s", strings.Join(a.ProblemTexts(), ". "))
}

// watchClients watches the topics here for IdleFor, and names each sign of a client.
func (a *rollbackAttempt) watchClients(ctx context.Context) ([]string, error) {
	if len(a.moving) == 0 {
		return nil, nil
	}
	a.Progress("checking that the clients here have stopped")
	before, err := a.lookHere(ctx)
	if err != nil {
		return nil, err
	}
	backoff.Sleep(ctx, IdleFor)
	if !a.request.AllowActive && !a.request.DryRun {
		ctx = kadm.RequireStable(ctx)
	}
	after, err := a.lookHere(ctx)
	var signs finding.Findings
	addActivity(&signs, before, after, "here", a.request.AllowActive)
	return signs.ProblemTexts(), err
}

// lookHere leaves out the ends of frozen topics, in which no producer can end a transaction.
func (a *rollbackAttempt) lookHere(ctx context.Context) (activity, error) {
	ids := mirror.PartitionsOf(mirror.InState(a.moving, linkapi.Promoted)...)
	groups, groupsErr := session.ReadGroups(ctx, a.Session, a.Local, a.moving)
	stable, stableErr := a.Local.ListAll(ctx, cluster.LastStable, ids)
	ends, endsErr := a.Local.ListAll(ctx, cluster.HighWatermark, ids)
	if err := cmp.Or(groupsErr, stableErr, endsErr); err != nil {
		return activity{}, fmt.Errorf("read the offsets here: %w", err)
	}
	return activity{ends, stable, groups}, nil
}

func (a *rollbackAttempt) dryRunResult(ctx context.Context, clients []string) linkapi.LinkResult {
	for _, sign := range clients {
		a.Note("rollback would wait: %s", sign)
	}
	checkSharesBack(ctx, a.Session, a.moving, a.request.AllowActive || len(clients) > 0) // workers that run may yet finish
	if a.dropRefused(); len(a.moving) == 0 {
		return linkapi.LinkResult{Summary: "rollback would be refused; nothing was changed"}
	}
	if rest := a.Mirrors(linkapi.Mirroring); len(rest) > 0 && len(a.request.Topics) == 0 {
		a.Note("without --topics the link would also stop copying its other %s", plural.Count(len(rest), "topic"))
	}
	return linkapi.LinkResult{Summary: mirror.Count(a.moving) + " would go back to the source; nothing was changed"}
}

func (a *rollbackAttempt) act(ctx context.Context) (r linkapi.LinkResult, err error) {
	ends, err := a.freeze(ctx)
	if err != nil {
		a.Fail("", fmt.Errorf("make the topics read-only: %w", err))
		a.undoFreeze(ctx, a.moving)
		return r, a.refusal()
	}
	back := copyback.Drain(ctx, a.Session, a.back, a.View().Current(a.moving), ends, a.request)
	var done, failed []mirror.Topic
	for _, m := range a.moving {
		if err := back.Failed[m.Topic]; err != nil {
			a.Fail(m.Topic, err)
			failed = append(failed, m)
		} else {
			done = append(done, m)
		}
	}
	a.undoFreeze(ctx, failed)
	if len(done) == 0 {
		return r, a.refusal()
	}
	finish := func(m mirror.Topic) mirror.Topic {
		m.Shifts = back.Shifts[m.Topic]
		return asRolledBack(m)
	}
	if err := changeMirrors(ctx, a.Session, done, finish); err != nil {
		return r, fmt.Errorf("%w; run the command again", err)
	}
	r.Summary = fmt.Sprintf("the source has gained %s and the offsets of %s; %s read-only here", plural.Count(back.Records, "record"), plural.Count(back.Groups, "group"), mirror.Count(done))
	if len(a.Problems) > 0 {
		for _, names := range finding.NameLists(mirror.Names(done)) {
			a.Note("only these topics have gone back: %s", names)
		}
	}
	return r, a.endLink(ctx)
}

// freeze returns the final offsets. It seals only the topics that have an open transaction, since a
// seal also forgets the producers, which may come back after a failure.
func (a *rollbackAttempt) freeze(ctx context.Context) (map[partition.ID]session.ReplicaReport, error) {
	a.Progress("making the topics read-only")
	ends, err := Freeze(ctx, a.Session, a.View().Current(a.moving))
	if err != nil {
		return nil, err
	}
	var open []string
	for _, id := range mirror.PartitionsOf(a.moving...) {
		if r := ends[id]; r.Stable < r.End {
			a.Fail(id.Topic, fmt.Errorf("partition %d: a transaction began during the rollback, at offset %d, and is aborted; send its records again", id.Index, r.Stable))
			open = append(open, id.Topic)
		}
	}
	if len(open) == 0 {
		return ends, nil
	}
	return AwaitFrozen(ctx, a.Session, a.moving, slices.Compact(open))
}

// undoFreeze makes those of mirrors writable again that this attempt has frozen.
func (a *rollbackAttempt) undoFreeze(ctx context.Context, mirrors []mirror.Topic) {
	for _, m := range mirror.InState(mirrors, linkapi.Frozen) {
		a.Fail(m.Topic, mirror.ErrRollbackInterrupted)
	}
	if err := unfreeze(ctx, a.Session, mirror.InState(mirrors, linkapi.Promoted)); err != nil {
		a.Fail("", errors.Join(err, mirror.ErrRollbackInterrupted))
	}
}

// endLink stops a link that has nothing more to do.
func (a *rollbackAttempt) endLink(ctx context.Context) error {
	if !rollbackEndsLink(a.Link, a.Mirrors(), len(a.request.Topics) == 0) {
		return nil
	}
	if rest := a.Mirrors(linkapi.Mirroring); len(rest) > 0 {
		a.Note("the link also stops copying its other %s; delete it, and create it again", plural.Count(len(rest), "topic"))
	}
	a.Link.State = linkapi.RolledBack
	return a.Save(ctx)
}

// The decisions of a rollback. They do no I/O.

var errNoRollback = errors.New("a standby goes back with sluice link reverse, on the other cluster")

func asRolledBack(m mirror.Topic) mirror.Topic {
	m.RolledBack = true
	return m
}

// unfrozen keeps Ends: the way back still begins where the topic was first promoted. After a
// finished rollback the source's newer records are no sign of a forgotten producer.
func unfrozen(m mirror.Topic) mirror.Topic {
	m.Failover = m.Failover || m.RolledBack
	m.State, m.RolledBack = linkapi.Promoted, false
	return m
}

// rollbackChoice sorts the topics that a request names.
type rollbackChoice struct {
	moving, done []mirror.Topic
	own          []string // created in this cluster
	inherited    []string // see mirror.Topic.InheritedBy
}

func chooseRollback(l linkmeta.Link, mirrors []mirror.Topic, own, patterns []string) (c rollbackChoice, err error) {
	all := slices.Clone(mirrors)
	for _, topic := range own {
		all = append(all, mirror.Topic{Mirror: linkmeta.Mirror{Topic: topic}})
	}
	named, err := mirror.Chosen(all, patterns)
	if err != nil {
		return c, err
	}
	for _, m := range named {
		switch {
		case m.State == "":
			c.own = append(c.own, m.Topic)
		case m.InheritedBy(l):
			c.inherited = append(c.inherited, m.Topic)
		case m.State == linkapi.Stopping, m.State == linkapi.Sealing, l.State == linkapi.Stopping:
			return c, fmt.Errorf("the promotion of %s is still under way; finish it with sluice link promote, and run this again", m.Topic)
		case m.WentBack(l):
			c.done = append(c.done, m)
		case m.State != linkapi.Mirroring:
			c.moving = append(c.moving, m)
		}
	}
	switch {
	case len(c.moving)+len(c.done)+len(c.inherited) > 0, len(patterns) == 0 && l.State == linkapi.RolledBack:
		return c, nil
	case len(patterns) == 0:
		return c, errors.New("no topic is promoted, so the source has everything; use sluice link delete --delete-topics")
	case len(c.own) > 0:
		return c, fmt.Errorf("topics that were created here do not go back: %s", finding.Some(c.own))
	}
	return c, errors.New("none of these topics is promoted, so the source has all their records")
}

// withoutRefused returns the mirrors that no problem concerns. One without a topic concerns all.
func withoutRefused(mirrors []mirror.Topic, problems []finding.Problem) []mirror.Topic {
	refused := map[string]bool{}
	for _, p := range problems {
		refused[p.Topic] = true
	}
	return slices.DeleteFunc(slices.Clone(mirrors), func(m mirror.Topic) bool { return refused[""] || refused[m.Topic] })
}

// rollbackEndsLink reports whether the link becomes RolledBack. After a rollback with --topics, one
// that still copies goes on.
func rollbackEndsLink(l linkmeta.Link, mirrors []mirror.Topic, wholeLink bool) bool {
	staysHere := func(m mirror.Topic) bool { return m.State != linkapi.Mirroring && !m.WentBack(l) }
	if l.State == linkapi.RolledBack || slices.ContainsFunc(mirrors, staysHere) {
		return false
	}
	return wholeLink || l.State == linkapi.Promoted
}
