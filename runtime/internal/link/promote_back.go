package link

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/linkapi"
)

// What a promotion does for the way back.

func (p *promotion) startsCopyBack() bool { return p.request.CopyBack != nil && *p.request.CopyBack }

// checkFrozen lets a promotion undo only a rollback that has not finished.
func (p *promotion) checkFrozen() error {
	for _, m := range p.wantedIn(linkapi.Frozen) {
		switch {
		case !canRollBack(p.link):
			return fmt.Errorf("%s is frozen; see sluice link status, or use sluice link failover", m.Topic)
		case m.wentBack(p.link):
			return fmt.Errorf("%s was rolled back, and lacks what the source has got since; delete it here and copy it again, keep it as it is with sluice link failover, or name the other topics with --topics", m.Topic)
		}
	}
	return nil
}

// checkWayBack refuses a copy back that could not start. A dry run without one notes what a rollback would need.
func (p *promotion) checkWayBack(ctx context.Context) error {
	switch {
	case p.startsCopyBack() && !canRollBack(p.link):
		return invalid("--copy-back: %s", errNoRollback)
	case p.startsCopyBack():
		return p.checkCopyBack(ctx)
	case p.request.DryRun && canRollBack(p.link) && p.link.From != "" && p.connect() == nil:
		missing, _ := missingRights(ctx, p.session, p.source, p.wantedIn(linkapi.Mirroring)) // the other checks name a source that fails
		for _, right := range missing {
			p.note("%s", right)
		}
	}
	return nil
}

func (p *promotion) checkCopyBack(ctx context.Context) error {
	p.progress("checking the way back")
	topics, err := p.readSource(ctx)
	if err != nil {
		return err
	}
	p.leaveOutDeleted(topics)
	for _, m := range p.wantedIn() {
		p.fail(m.Topic, m.checkTarget(topics))
	}
	missing, err := missingRights(ctx, p.session, p.local, withoutRefused(p.wantedIn(), p.problems))
	for _, right := range missing {
		p.fail("", right)
	}
	p.fail("", p.control().CanEnable(ctx, controller.FeatureCutover))
	return err
}

// leaveOutDeleted keeps promoted topics that the source no longer has from holding up the others.
func (p *promotion) leaveOutDeleted(topics map[string]sourceTopic) {
	deleted := slices.DeleteFunc(p.wantedIn(linkapi.Promoted), func(m mirror) bool {
		m.partitions = 1 // those that were added here do not count
		return topics[m.Topic].err != nil || m.checkIn(topics) == nil
	})
	if len(deleted) == len(p.wantedIn()) {
		return
	}
	for _, m := range deleted {
		p.note("%s is not copied back: %s", m.Topic, errNoTarget)
	}
	wanted, leftOut := p.wanted, namedIn(deleted)
	p.wanted = func(topic string) bool { return wanted(topic) && !leftOut(topic) }
}

// prepareWayBack precedes the decision, so that a cut-over which ends by itself copies back too.
// A request that says nothing leaves a promoted topic as it is.
func (p *promotion) prepareWayBack(ctx context.Context) error {
	if p.startsCopyBack() {
		if err := p.control().Enable(ctx, controller.FeatureCutover); err != nil {
			return err
		}
	}
	var changed []mirror
	for _, m := range p.wantedIn() {
		if m.CopyBack != p.startsCopyBack() && (p.request.CopyBack != nil || m.State == linkapi.Mirroring) {
			changed = append(changed, m)
		}
	}
	err := changeMirrors(ctx, p.session, changed, func(m mirror) mirror {
		m.CopyBack = p.startsCopyBack()
		return m
	})
	if err != nil {
		return err
	}
	return undoRollback(ctx, p.session, p.wantedIn())
}
