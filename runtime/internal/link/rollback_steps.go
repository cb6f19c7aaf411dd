package link

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/copyback"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// The decisions of a rollback. They do no I/O.

var (
	errNoRollback          = errors.New("a standby goes back with sluice link reverse, on the other cluster")
	errNoTarget            = errors.New("it was deleted or recreated at the source, or the link may not describe it")
	errRollbackInterrupted = errors.New("the rollback was interrupted; finish it with sluice link rollback, or make the topic writable here with sluice link promote --topics")
)

// canRollBack also means that only a rollback can have frozen the link's topics.
func canRollBack(l linkmeta.Link) bool {
	return !l.Standby && !l.Reversed && l.State != linkapi.Reversing
}

// wentBack reports whether the topic's rollback has finished. Earlier releases marked only the link.
func (m mirror) wentBack(l linkmeta.Link) bool {
	return m.State == linkapi.Frozen && (m.RolledBack || l.State == linkapi.RolledBack)
}

func (m mirror) asRolledBack() mirror {
	m.RolledBack = true
	return m
}

// unfrozen keeps Ends: the way back still begins where the topic was first promoted. After a
// finished rollback the source's newer records are no sign of a forgotten producer.
func (m mirror) unfrozen() mirror {
	m.Failover = m.Failover || m.RolledBack
	m.State, m.RolledBack = linkapi.Promoted, false
	return m
}

// unfinished returns the frozen topics that may have records which the source lacks.
func unfinished(l linkmeta.Link, mirrors []mirror) []mirror {
	return slices.DeleteFunc(inState(mirrors, linkapi.Frozen), func(m mirror) bool { return m.wentBack(l) })
}

// rollbackChoice sorts the topics that a request names.
type rollbackChoice struct {
	moving, done []mirror
	own          []string // created in this cluster
	inherited    []string // see mirror.inheritedBy
}

func chooseRollback(l linkmeta.Link, mirrors []mirror, own, patterns []string) (c rollbackChoice, err error) {
	all := slices.Clone(mirrors)
	for _, topic := range own {
		all = append(all, mirror{Mirror: linkmeta.Mirror{Topic: topic}})
	}
	named, err := chosen(all, patterns)
	if err != nil {
		return c, err
	}
	for _, m := range named {
		switch {
		case m.State == "":
			c.own = append(c.own, m.Topic)
		case m.inheritedBy(l):
			c.inherited = append(c.inherited, m.Topic)
		case m.State == linkapi.Stopping, m.State == linkapi.Sealing, l.State == linkapi.Stopping:
			return c, fmt.Errorf("the promotion of %s is still under way; finish it with sluice link promote, and run this again", m.Topic)
		case m.wentBack(l):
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
		return c, fmt.Errorf("topics that were created here do not go back: %s", some(c.own))
	}
	return c, errors.New("none of these topics is promoted, so the source has all their records")
}

// checkTarget says why the source has no topic that can take m's records.
func (m mirror) checkTarget(topics map[string]sourceTopic) error {
	if count := len(topics[m.Topic].routes); count > 0 && count < m.partitions {
		return fmt.Errorf("give it %d partitions at the source first", m.partitions)
	}
	if m.checkIn(topics) != nil {
		return errNoTarget
	}
	return nil
}

// checkNoneDeleted refuses a topic whose copy at the source would lack records in its middle.
func (m mirror) checkNoneDeleted(starts offsets, progress func(partition.ID) copyback.Progress) error {
	if consistent.PurgedByOwner(m.Topic) {
		return nil
	}
	for _, id := range partitionsOf(m) {
		p := progress(id)
		if deleted := p.Lost.Count + max(starts[id]-p.Local, 0); deleted > 0 {
			return fmt.Errorf("partition %d: retention or a trim has deleted %s here before the copy back, so the source would lack those records; "+
				"--force goes back without them", id.Index, plural.Count(deleted, "offset"))
		}
	}
	return nil
}

// withoutRefused returns the mirrors that no problem concerns. One without a topic concerns all.
func withoutRefused(mirrors []mirror, problems []problem) []mirror {
	refused := map[string]bool{}
	for _, p := range problems {
		refused[p.topic] = true
	}
	return slices.DeleteFunc(slices.Clone(mirrors), func(m mirror) bool { return refused[""] || refused[m.Topic] })
}

// rollbackEndsLink reports whether the link becomes RolledBack. After a rollback with --topics, one
// that still copies goes on.
func rollbackEndsLink(l linkmeta.Link, mirrors []mirror, wholeLink bool) bool {
	staysHere := func(m mirror) bool { return m.State != linkapi.Mirroring && !m.wentBack(l) }
	if l.State == linkapi.RolledBack || slices.ContainsFunc(mirrors, staysHere) {
		return false
	}
	return wholeLink || l.State == linkapi.Promoted
}
