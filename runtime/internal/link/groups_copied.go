package link

import (
	"context"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// A standby stores which groups and topics it has copied offsets of. After a restart it could not
// otherwise tell those that the source has deleted or lost from those of its own consumers.

const (
	// copiedOffsets is the kind of those items. Their name is a topic, a space and a group.
	copiedOffsets = "group-offsets"
	// copiedOffsetsMax bounds their number, and copiedGroupBytesMax a group's name.
	copiedOffsetsMax    = 10_000
	copiedGroupBytesMax = 1000
)

func copiedOffsetsKey(topic, group string) string {
	return linkmeta.Key(copiedOffsets, topic+" "+group)
}

// planCopiedOffsets returns the changes after which the stored items name what the link has written.
func planCopiedOffsets(written map[string]offsets, stored map[string]linkmeta.Item) (changes []linkmeta.Item) {
	missing := map[string]bool{}
	for name, commits := range written {
		if len(name) > copiedGroupBytesMax || !utf8.ValidString(name) {
			continue
		}
		for id := range commits {
			missing[copiedOffsetsKey(id.Topic, name)] = true
		}
	}
	room := copiedOffsetsMax
	for key := range stored {
		if kind, _ := linkmeta.SplitKey(key); kind == copiedOffsets && !missing[key] {
			changes = append(changes, linkmeta.Item{Key: key})
		} else if missing[key] {
			delete(missing, key)
			room--
		}
	}
	for key := range missing {
		if room--; room >= 0 {
			changes = append(changes, linkmeta.Item{Key: key, Sum: linkmeta.Sum(linkmeta.Present)})
		}
	}
	return changes
}

// claimNewOffsets counts the offsets of update that are new here as written, ahead of their commit.
// After a crash or a lost answer they would otherwise pass for a local consumer's, and never be deleted.
func claimNewOffsets(written offsets, update, ours *group) {
	for id, at := range update.commits {
		if !ours.has(id) {
			written[id] = at.offset
		}
	}
}

// storeCopiedOffsets does nothing before recallCopiedOffsets, which only a standby calls.
func (s *session) storeCopiedOffsets(ctx context.Context) error {
	if !s.recalled {
		return nil
	}
	var changes []controller.ObjectChange
	for _, item := range planCopiedOffsets(s.syncOf(s.link.Name).committed, copiedItems(s)) {
		changes = append(changes, item.Change(s.link.Name))
	}
	return s.put(ctx, changes...)
}

// recallCopiedOffsets takes what the stored groups have here as written by the link, once in a session.
func (p *pass) recallCopiedOffsets(ctx context.Context) error {
	if p.recalled {
		return nil
	}
	stored, groups := copiedItems(p.session), map[string]*group{}
	for key := range stored {
		if kind, pair := linkmeta.SplitKey(key); kind == copiedOffsets {
			_, name, _ := strings.Cut(pair, " ")
			groups[name] = (&group{name: name}).empty()
		}
	}
	if err := fetchCommits(ctx, p.local, groups); err != nil {
		return fmt.Errorf("read the group offsets here: %w", err)
	}
	for name, g := range groups {
		written := offsets{}
		for id, at := range g.commits {
			if _, copied := stored[copiedOffsetsKey(id.Topic, name)]; copied {
				written[id] = at.offset
			}
		}
		p.state.committed[name] = written
	}
	p.recalled = true
	return nil
}
