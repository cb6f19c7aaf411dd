package tiering

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/ownership"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/encryption"
)

// formerName is the object of controller.TierKind with the state that the cluster had in a store
// which it has left. The new --tier may have been a typing error.
func formerName(storeID string) string { return "former-" + storeID }

// formerState is that object.
type formerState struct {
	state
	Sequence int64 `json:"sequence"` // of its last catalog there
}

// hasReturned reports that the cluster is about to start over in a store that it has left.
func (e *env) hasReturned(v *view) bool {
	_, left := v.Object(controller.TierKind, formerName(e.storeID()))
	return left && !v.state.Published
}

// resumeStore continues the backup that the cluster has left in this store, if that is still there.
func (e *env) resumeStore(ctx context.Context, v *view) error {
	name := formerName(e.storeID())
	left, _ := object[formerState](v.Image, name)
	former := left.state
	stored, err := e.catalogs.Get(ctx, former.current().ID)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, encryption.ErrKey), errors.Is(err, tiered.ErrDamaged), len(v.state.Incarnations) > 1:
		return e.controller().AlterObjects(ctx, remove(name))
	case err != nil:
		return err
	}
	switch owner, err := e.catalogs.Liveness(ctx, stored.In); {
	case err != nil:
		return err
	case stored.Sequence > left.Sequence || !ownership.MayDisplace(owner, false): // this is a clone, and its original has stayed
		return e.controller().AlterObjects(ctx, remove(name))
	}
	deleted := stored.Deleted
	for _, t := range stored.Topics { // some may have been deleted meanwhile
		deleted = append(deleted, controller.DeletedTopic{TopicSpec: t, At: time.Now().UnixMilli()})
	}
	for _, d := range deleted {
		_, exists := v.TopicByID(d.ID)
		if _, known := v.Object(controller.TierDeletedKind, d.ID.Hex()); exists || known {
			continue
		}
		if err := e.controller().AlterObjects(ctx, putTombstone(d, 0)); err != nil {
			return err
		}
	}
	e.Log.Info("the cluster continues its earlier backup in this store", "directory", former.current().ID)
	former.version = v.state.version
	return e.controller().AlterObjects(ctx, former.change(), remove(name))
}
