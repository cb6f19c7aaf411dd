package tiering

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"math"
	mathrand "math/rand/v2"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/encryption"
)

const stateKind, stateName = controller.TierKind, "cluster"

// state is the cluster's object in the metadata.
type state struct {
	Incarnations []incarnation `json:"incarnations"` // the newest first
	// Published says that the newest has a catalog. A node that does not see it has another store.
	Published bool `json:"published,omitempty"`
	// Restoring is set from the first change of a restore to the last.
	Restoring bool `json:"restoring,omitempty"`

	version int64
}

type incarnation struct {
	ID    tiered.IncarnationID `json:"id"`
	Since int64                `json:"since"` // µs
	// Key encrypts its files. The metadata and the catalog that hold it are encrypted by each node.
	Key   []byte `json:"key,omitempty"`
	Owned bool   `json:"owned,omitempty"`
}

func stateOf(image *controller.Image) state {
	s := state{version: controller.ObjectAbsent}
	if o, ok := image.Object(stateKind, stateName); ok {
		s.version = o.Version
		_ = json.Unmarshal(o.Value, &s) // alter wrote it
	}
	return s
}

// current is the incarnation that is written to; zero before the first.
func (s *state) current() incarnation {
	if len(s.Incarnations) == 0 {
		return incarnation{}
	}
	return s.Incarnations[0]
}

func (s *state) borrowed() []incarnation {
	return slices.DeleteFunc(slices.Clone(s.Incarnations), func(in incarnation) bool { return in.Owned })
}

func usable(list []incarnation) []tiered.Incarnation {
	out := make([]tiered.Incarnation, len(list))
	for i, in := range list {
		if out[i] = (tiered.Incarnation{ID: in.ID, Owned: in.Owned}); in.Key != nil {
			out[i].Cipher = encryption.CipherOf(in.Key)
		}
	}
	return out
}

// alter commits what edit does to the state, if it reports a change.
func (e *env) alter(ctx context.Context, edit func(*state) (changed bool)) (state, error) {
	for {
		s := stateOf(e.controller().Image())
		if !edit(&s) {
			return s, nil
		}
		value, err := json.Marshal(s)
		if err == nil {
			err = e.controller().AlterObjects(ctx, controller.ObjectChange{Kind: stateKind, Name: stateName, Value: value, IfVersion: s.version})
		}
		if !errors.Is(err, controller.ErrObjectChanged) {
			return stateOf(e.controller().Image()), err
		}
	}
}

// incarnate starts a new incarnation if this node must not write to the current one. forked is one
// that another cluster was seen to write to, or 0.
func (e *env) incarnate(ctx context.Context, forked tiered.IncarnationID) (state, error) {
	restored, err := e.Disk.Restored()
	if err != nil {
		return state{}, err
	}
	return e.alter(ctx, func(s *state) bool {
		was := s.current()
		// While nodes are converted one by one, encryption begins once the catalog's writer has it.
		encrypted := e.Disk.Cipher() != nil && (was.ID == 0 || was.Key != nil || e.isController())
		// The cluster that a backup was taken of may still be running.
		fork := was.ID == forked || int64(restored.Incarnation) > was.Since
		if !fork && (!encrypted || was.Key != nil) {
			return false
		}
		next := incarnation{ID: tiered.IncarnationID(1 + mathrand.Uint64N(math.MaxUint64)), Owned: true}
		next.Since = max(time.Now().UnixMicro(), int64(restored.Incarnation), was.Since)
		if encrypted {
			next.Key = make([]byte, 32)
			_, _ = rand.Read(next.Key) // never fails
		}
		for i := range s.Incarnations {
			s.Incarnations[i].Owned = s.Incarnations[i].Owned && !fork
		}
		s.Incarnations, s.Published = slices.Insert(s.Incarnations, 0, next), false
		return true
	})
}
