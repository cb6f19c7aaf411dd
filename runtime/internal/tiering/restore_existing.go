package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	replaceRemedy = "--replace-existing deletes each topic here that has the name of a restored one, with its records, and keeps the others. " +
		"To save such records first, stop their producers, and use sluice topic consume --exit"
	// replacedMax bounds order.Replaced.
	replacedMax = 500
)

// inUse refuses to restore a whole cluster over what occupiedBy has found.
func (r *restorer) inUse(occupant string) error {
	if len(r.before.Deployments()) > 0 {
		return refusal("this cluster is in use: it has %s. Restore into empty nodes, or choose --topics and --source", occupant)
	}
	return refusal("this cluster is in use: it has %s. Restore into empty nodes, or choose --topics and --source. If clients have only connected too early, %s", occupant, replaceRemedy)
}

func topicExists(name string) error {
	if inventory.RoleOf(name) != inventory.Records {
		return refusal("topic %s exists already, with this cluster's own state. Restore into empty nodes, or keep it with --accept-loss", name)
	}
	return refusal("topic %s exists already, with other records; a client may have created it. %s", name, replaceRemedy)
}

func (e *env) mayHaveRecords(ctx context.Context, t *controller.Topic) bool {
	var ids []partition.ID
	for i := range t.Partitions {
		ids = append(ids, partition.ID{Topic: t.Name, Index: int32(i)})
	}
	var ends []record.Offset
	err := persist(ctx, stuckMax, func() error {
		if ends = e.Broker().LagReader.Ends(ctx, ids); slices.Contains(ends, -1) { // a client may just have created it
			return partition.ErrNotLeader
		}
		return nil
	})
	return err != nil || slices.Max(ends) > 0
}

// mayDrop reports whether a topic gives way to the source's of that name, whatever records it has.
func (r *restorer) mayDrop(here *controller.Topic) bool {
	role := inventory.RoleOf(here.Name)
	// On empty nodes, the registry and agents begin their topics unasked.
	derived := r.Whole && !r.Same && (role == inventory.Schemas || role == inventory.Positions)
	return r.ReplaceExisting || derived
}

// createInPlace creates t in the place of any other topic of its name, which clients may create at any time.
func (r *restorer) createInPlace(ctx context.Context, t *topicPlan) (err error) {
	_ = persist(ctx, leadersWait, func() error {
		if here, exists := r.view().Topic(t.Name); exists && here.ID != t.ID {
			if err = r.deleteExisting(ctx, here); err != nil {
				return nil
			}
		}
		if err = r.createTopic(ctx, t); errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		return nil
	})
	return err
}

// deleteExisting stops the writes to a topic before it looks for records, so that it drops none unnoticed.
func (r *restorer) deleteExisting(ctx context.Context, here *controller.Topic) error {
	if err := r.mark(ctx, here.ID, false); err != nil {
		return err
	}
	reports, err := r.askAll(ctx, leadersWait, PeerRequest{CatchUp: true, Written: &here.ID})
	written := r.mayHaveRecords(ctx, here) // an earlier release does not report it
	for _, node := range reports {
		written = written || node.Written
	}
	switch {
	case written && !r.mayDrop(here):
		err = topicExists(here.Name)
	case written:
		r.noteDropped(here)
	}
	if err != nil {
		return errors.Join(err, r.controller().AlterObjects(ctx, controller.ObjectChange{Kind: controller.TierRestoringKind, Name: here.ID.Hex()}))
	}
	return r.deleteTopic(ctx, here)
}

// hasWritten reports whether this node has records of a topic, committed or not.
func (e *env) hasWritten(id controller.TopicID) (written bool) {
	e.Broker().Catalog.Partitions(func(ref partition.Ref) { written = written || ref.TopicID() == id && ref.LogEnd() > 0 })
	return written
}

func (o *order) noteDropped(here *controller.Topic) {
	o.noteReplaced("topic %s is replaced: the records that this cluster had in it are deleted", here.Name)
}

func (o *order) noteReplaced(format string, args ...any) {
	note := fmt.Sprintf(format, args...)
	switch {
	case slices.Contains(o.Replaced, note):
	case len(o.Replaced) < replacedMax:
		o.Replaced = append(o.Replaced, note)
	case len(o.Replaced) == replacedMax:
		o.Replaced = append(o.Replaced, "more topics or passwords are replaced than this report can name")
	}
}

func passwordOf(user string) string { return fmt.Sprintf("the password of user %.250q", user) }

// notePasswords notes the logins that the restore changes. Hashes are salted, so the same password may look different.
func (o *order) notePasswords(have, source []inventory.Item) {
	for _, item := range o.itemChanges(have, source) {
		switch _, exists := slices.BinarySearchFunc(have, item, inventory.Compare); {
		case item.Kind != inventory.User || !exists:
		case item.Value == nil:
			o.noteReplaced("%s is removed, as the source does not have that user", passwordOf(item.Name))
		default:
			o.noteReplaced("%s is replaced by the one that it had in the source", passwordOf(item.Name))
		}
	}
}

// NoteLogin tells the user who gets a report that it concerns their own password.
func NoteLogin(r *TierRestored, user string) {
	for i, note := range r.Notes {
		if strings.HasPrefix(note, passwordOf(user)) {
			r.Notes[i] += ". That is your own login: after the restore, log in as you did on the source"
		}
	}
}
