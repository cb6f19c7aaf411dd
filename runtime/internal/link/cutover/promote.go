package cutover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/moved"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

// promotion is one attempt of promote, up to its decision: a sync pass, the checks, and the final copies.
// Until Run stores the decision the topics are mirrors and the source is unchanged, so an
// attempt may end at any point. It needs the link's turn.
type promotion struct {
	*syncer.Pass
	request linkapi.LinkRequest
	wanted  func(topic string) bool
	moving  []mirror.Topic // the wanted topics that are still mirrored

	lastLook *Look // of the last attempt, which this one replaces
	before   Look  // the first look at the source
	// ends and groups are those of moving at the source. checkClients sets them.
	ends   cluster.Offsets
	groups map[string]*cluster.Group

	transactions txnPlan                // checkTransactions sets it
	shareStates  map[string]shareStates // by group; checkShareGroups sets them
}

// promotionStep refuses a promotion with fail, or with waitFor. An error also skips the later steps.
type promotionStep func(context.Context, *promotion) error

// promotionChecks change nothing, and are all that a dry run does. Those before checkClients run
// while the source is watched, and so add nothing to the clients' pause.
var promotionChecks = []promotionStep{
	watchSource,
	checkTransactions,
	checkClients,
	checkRecords,
	checkRecorded,
	checkShareGroups,
	checkGroups,
}

// finalCopies run only while there is no problem. Each can be repeated, and must do no harm if the
// clients then go on at the source.
var finalCopies = []promotionStep{
	copyLastPositions,
	copyLastOffsets,
	copyTransactions,
	copyShareStates,
	confirmUnwritten, // the last
}

// Promote makes one attempt. If the source is still in use it changes nothing, and says what it waits for.
func Promote(ctx context.Context, s *syncer.Turn, lastLook *Look, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	wanted, err := linkapi.Filter(q.Topics, nil)
	if err != nil {
		return r, finding.Invalid("topics: %s", err)
	}
	p := &promotion{Pass: s.NewPass(), request: q, wanted: wanted, lastLook: lastLook}
	if err := p.checkState(); err != nil {
		return r, err
	}
	err = p.checkWayBack(ctx)
	if len(s.Problems) > 0 { // no waiting would change them
		return linkapi.LinkResult{Summary: "promote --copy-back is refused; nothing was changed"}, nil
	}
	if err == nil {
		err = p.prepare(ctx)
	}
	if errors.Is(err, finding.ErrInvalid) {
		return r, err
	}
	s.Fail("", err)
	if q.DryRun {
		return p.dryRunResult(), nil
	}
	if len(s.Problems) > 0 {
		return waiting(s.Session), nil
	}
	if err := p.prepareWayBack(ctx); err != nil {
		return r, err
	}
	if r, err = Run(ctx, s, q.Topics, false); err != nil {
		return r, err
	}
	if len(p.moving) == 0 {
		s.Fail("", recopyTransactions(ctx, p))
	}
	p.reportLateWrites(ctx)
	return r, nil
}

// checkState refuses what no waiting would change.
func (p *promotion) checkState() error {
	switch p.Link.State {
	case linkapi.Paused:
		return errors.New("the link is paused; run sluice link resume first")
	case linkapi.Rehearsing:
		return Rehearsing(p.Link)
	case linkapi.RolledBack:
		return errors.New("the link is rolled-back; to move in again, delete it with --delete-topics, and create it again; if no client has used the source since, sluice link failover is enough")
	case linkapi.Reversing:
		return fmt.Errorf("the link is %s; see sluice link status", p.Link.State)
	}
	return p.checkFrozen()
}

func (p *promotion) wholeLink() bool { return len(p.request.Topics) == 0 }

// wantedIn returns the wanted topics in one of states, or all.
func (p *promotion) wantedIn(states ...linkapi.State) []mirror.Topic {
	return slices.DeleteFunc(p.Mirrors(states...), func(m mirror.Topic) bool { return !p.wanted(m.Topic) })
}

// waitFor is fail for what ends when the clients stop: their activity, and lag. A dry run only notes it.
func (p *promotion) waitFor(topic string, err error) {
	if !p.request.DryRun {
		p.Fail(topic, err)
	} else if err != nil {
		p.Note("promote would wait: %s", finding.Problem{Topic: topic, Text: err.Error()})
	}
}

// prepare adds a problem for each reason not to promote yet.
func (p *promotion) prepare(ctx context.Context) error {
	if p.Link.State == linkapi.Mirroring {
		if err := p.sync(ctx); err != nil {
			return err
		}
	}
	if _, err := mirror.Chosen(p.Mirrors(), p.request.Topics); err != nil {
		return err
	}
	if p.Link.State != linkapi.Mirroring || p.repeats() {
		return nil
	}
	// The pass has refused those that the source has lost, and a dry run goes on with the others.
	p.moving = slices.DeleteFunc(p.wantedIn(linkapi.Mirroring), func(m mirror.Topic) bool { return slices.Contains(p.Plan.Lost, m.Topic) })
	if err := p.awaitUndeploy(ctx); err != nil {
		return err
	}
	if len(p.Problems) > 0 && !p.request.DryRun {
		return nil
	}
	for _, check := range promotionChecks {
		if err := check(ctx, p); err != nil {
			return err
		}
	}
	if p.request.DryRun {
		return nil
	}
	return p.copyRest(ctx)
}

// repeats reports whether earlier cut-overs have decided all that is asked for. A standby as a whole
// has more to take over than its topics.
func (p *promotion) repeats() bool {
	if p.wholeLink() && p.Link.Standby {
		return false
	}
	return len(p.wantedIn()) > 0 && len(p.wantedIn(linkapi.Mirroring)) == 0
}

// sync makes an ordinary pass, and keeps the problems that concern the wanted topics.
func (p *promotion) sync(ctx context.Context) error {
	p.Progress("checking that the source has stopped")
	if p.repeats() { // the source may be gone
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, cluster.StepTimeout)
		defer cancel()
	}
	err := p.Run(ctx)
	repeats := p.repeats()
	if !p.wholeLink() { // the checks read the offsets of the wanted topics again
		p.Problems = p.Problems[:len(p.Problems)-p.OffsetProblems]
	}
	p.Problems = slices.DeleteFunc(p.Problems, func(f finding.Problem) bool {
		if f.Topic == "" {
			return repeats
		}
		return !p.wanted(f.Topic)
	})
	switch {
	case err == nil:
		return nil
	case repeats:
		p.Note("the source is not checked for new topics: %s", err)
		return nil
	case errors.Is(err, syncer.ErrOlder):
		return err
	}
	return fmt.Errorf("%w; sluice link failover needs no source", err)
}

// awaitUndeploy keeps a topology from running in both clusters. It asks for an undeploy only if the
// pass has found nothing else in the way.
func (p *promotion) awaitUndeploy(ctx context.Context) error {
	running := runningTopologies(p.Export)
	if !p.wholeLink() || len(running) == 0 {
		return nil
	}
	if p.request.DryRun {
		for _, key := range running {
			p.waitFor("", fmt.Errorf("%s runs at the source; undeploy it only when promote asks for that", key))
		}
		return nil
	}
	if len(p.Problems) > 0 {
		return nil
	}
	if !p.Link.KeepTopologies {
		p.Link.KeepTopologies = true
		if err := p.Save(ctx); err != nil {
			return err
		}
	}
	for _, key := range running {
		p.Fail("", fmt.Errorf("%s runs at the source; undeploy it there now: the link keeps its copy", key))
	}
	return nil
}

func (p *promotion) copyRest(ctx context.Context) error {
	for _, step := range finalCopies {
		if len(p.Problems) > 0 {
			return nil
		}
		if err := step(ctx, p); err != nil {
			return err
		}
	}
	if len(p.Problems) == 0 && p.wholeLink() {
		p.SkipCheckpoints()
	}
	return nil
}

// copyLastPositions is needed since topics that hold positions are copied only as far as they are released.
func copyLastPositions(ctx context.Context, p *promotion) error {
	syncer.ReleaseIdle(ctx, p.Pass, p.ends)
	p.AskCopy(ctx)
	for _, m := range p.moving {
		p.Fail(m.Topic, undrained(m, p.Copied.Reports, p.ends))
	}
	return nil
}

// copyLastOffsets follows the records, so that no offset is clamped to a shorter log.
func copyLastOffsets(ctx context.Context, p *promotion) error {
	p.State.Checkpoints.Supersede(p.wanted, p.groups)
	if err := cmp.Or(syncer.CopyCommits(ctx, p.Turn, p.groups), syncer.DropDeletedCommits(ctx, p.Turn, p.groups, p.wanted)); err != nil {
		return err
	}
	for _, g := range p.groups {
		p.reportGroup(g)
	}
	return nil
}

// confirmUnwritten finds a producer that has started during the final copies.
func confirmUnwritten(ctx context.Context, p *promotion) error {
	ends, err := p.Source.List(ctx, cluster.HighWatermark, mirror.PartitionsOf(p.moving...))
	if err == nil && !maps.Equal(ends, p.ends) {
		addActivity(&p.Findings, activity{ends: p.ends}, activity{ends: ends, stable: ends}, "at the source", true)
	}
	return finding.AtSource("read offsets", err)
}

func (p *promotion) dryRunResult() linkapi.LinkResult {
	noteFences(p.Session, p.moving)
	if len(p.Problems) > 0 {
		return linkapi.LinkResult{Summary: "promote would be refused; nothing was changed"}
	}
	return linkapi.LinkResult{Summary: fmt.Sprintf("%s would be writable here; nothing was changed", mirror.Count(p.wantedIn()))}
}

// reportLateWrites names what reached the source between the last check and the cut-over.
func (p *promotion) reportLateWrites(ctx context.Context) {
	if p.Topics == nil { // the sync loop looks later
		return
	}
	problems := len(p.Problems)
	syncer.WatchEnds(ctx, p.Turn, p.Topics)
	others := func(f finding.Problem) bool { return !p.wanted(f.Topic) }
	p.Problems = append(p.Problems[:problems], slices.DeleteFunc(p.Problems[problems:], others)...)
	session.AddRecorded(&p.Findings, p.View(), p.Link.Name, p.wanted)
}

// noteFences names copied ACLs that may have been meant to stop the source's producers only.
func noteFences(s *session.Session, mirrors []mirror.Topic) {
	for key := range session.CopiedItems(s) {
		if a, ok := moved.ACLOf(key); ok && a.Permission == kmsg.ACLPermissionTypeDeny && (a.Operation == kmsg.ACLOperationWrite || a.Operation == kmsg.ACLOperationAll) &&
			s.View().LocalItems()[key] != nil && slices.ContainsFunc(mirrors, func(m mirror.Topic) bool { return syncer.CoversTopic(a, m.Topic) }) {
			s.Note("a copied ACL denies %s writing to %q here too; remove it if it was to fence the source", a.Principal, a.Name)
		}
	}
}
