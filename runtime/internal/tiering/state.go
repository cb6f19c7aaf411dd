package tiering

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

// The objects of controller.TierKind, besides controller.TierBackup.
const (
	stateName        = "cluster"
	progressName     = "progress"
	orderName        = "restore"
	reportName       = "restored"
	topicsReportName = "restored-topics"
	refilledName     = "refilled"
	droppedName      = "backup-dropped" // until the files of a backup that was switched off are deleted
)

// object decodes one of them; the zero value and controller.ObjectAbsent if there is none.
func object[T any](image *controller.Image, name string) (value T, version int64) {
	o, ok := image.Object(controller.TierKind, name)
	if !ok {
		return value, controller.ObjectAbsent
	}
	_ = json.Unmarshal(o.Value, &value) // put wrote it
	return value, o.Version
}

func put(name string, value any) controller.ObjectChange {
	return controller.ObjectChange{Kind: controller.TierKind, Name: name, Value: encode(value)}
}

func remove(name string) controller.ObjectChange {
	return controller.ObjectChange{Kind: controller.TierKind, Name: name}
}

// encode is for this package's own types, which always encode.
func encode(value any) json.RawMessage {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return text
}

// state says which directories of the store are the cluster's.
type state struct {
	Incarnations []catalog.Incarnation `json:"incarnations"` // the newest first
	// Replaces is catalog.Origin.Replaces of the newest.
	Replaces []tiered.IncarnationID `json:"replaces,omitempty"`
	// Published says that the newest has a catalog. A node that does not see it has another store.
	Published bool `json:"published,omitempty"`
	// Restoring is set if an earlier release has left a restore incomplete.
	Restoring bool `json:"restoring,omitempty"`
	// Unused describes records in the incarnations that are not owned, which the cluster lacks.
	Unused []string `json:"unused,omitempty"`

	version int64
}

// unusedMax bounds state.Unused.
const unusedMax = 100

// progress describes the last catalog, and is committed before that is written. It is not part of
// state, from which the nodes of an earlier release would drop it.
type progress struct {
	Sequence   int64  `json:"sequence"`
	Generation string `json:"generation"`
	// Epoch is that of the metadata in the catalog.
	Epoch record.Offset `json:"epoch"`
	// Store is a hash of the store's URL.
	Store string `json:"store"`
	// Keys are the ids of the keys that the catalog in the store may need.
	Keys []string `json:"keys,omitempty"`
}

func (e *env) storeID() string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(e.URL))) }

func stateOf(image *controller.Image) state {
	s, version := object[state](image, stateName)
	s.version = version
	return s
}

// change writes s, unless it has changed since it was read.
func (s *state) change() controller.ObjectChange {
	c := put(stateName, s)
	c.IfVersion = s.version
	return c
}

// current is the incarnation that is written to; zero before the first.
func (s *state) current() catalog.Incarnation {
	if len(s.Incarnations) == 0 {
		return catalog.Incarnation{}
	}
	return s.Incarnations[0]
}

// withOwnership returns the incarnations that are owned, or those that are not.
func (s *state) withOwnership(owned bool) []tiered.IncarnationID {
	return idsOf(slices.DeleteFunc(slices.Clone(s.Incarnations), func(in catalog.Incarnation) bool { return in.Owned != owned }))
}

func (s *state) setOwned(owned bool) {
	for i := range s.Incarnations {
		s.Incarnations[i].Owned = owned
	}
}

// borrow adds the incarnations that s lacks, which are searched after the current one.
func (s *state) borrow(list []catalog.Incarnation) {
	var added []catalog.Incarnation
	for _, in := range list {
		if !slices.Contains(idsOf(s.Incarnations), in.ID) {
			in.Owned = false
			added = append(added, in)
		}
	}
	s.Incarnations = slices.Insert(s.Incarnations, min(1, len(s.Incarnations)), added...)
}

// begin starts an incarnation, which replaces the current one and others.
func (s *state) begin(encrypted bool, others ...tiered.IncarnationID) {
	was := s.current()
	next := catalog.Incarnation{ID: tiered.IncarnationID(1 + mathrand.Uint64N(math.MaxUint64)), Since: max(time.Now().UnixMicro(), was.Since), Owned: true}
	if encrypted {
		next.Key = make([]byte, 32)
		_, _ = rand.Read(next.Key) // never fails
	}
	for _, id := range append([]tiered.IncarnationID{was.ID}, others...) {
		if id != 0 && !slices.Contains(s.Replaces, id) {
			s.Replaces = append(s.Replaces, id)
		}
	}
	s.Incarnations = slices.Insert(s.Incarnations, 0, next)
	s.Published = false
}

// recordsOf is an entry of state.Unused.
func recordsOf(topic string, in tiered.IncarnationID) string {
	return fmt.Sprintf("records of %s in %s", topic, in)
}

func (s *state) addUnused(list ...string) {
	for _, text := range list {
		if len(s.Unused) < unusedMax && !slices.Contains(s.Unused, text) {
			s.Unused = append(s.Unused, text)
		}
	}
}

func idsOf(list []catalog.Incarnation) (ids []tiered.IncarnationID) {
	for _, in := range list {
		ids = append(ids, in.ID)
	}
	return ids
}

func usable(list []catalog.Incarnation) []tiered.Incarnation {
	out := make([]tiered.Incarnation, len(list))
	for i, in := range list {
		out[i] = tiered.Incarnation{ID: in.ID, Owned: in.Owned}
		if in.Key != nil {
			out[i].Cipher = encryption.CipherOf(in.Key)
		}
	}
	return out
}

// alter commits what edit does to the state, if it reports a change, and with it other changes.
func (e *env) alter(ctx context.Context, edit func(*state) (changed bool), others ...controller.ObjectChange) error {
	for {
		s := stateOf(e.controller().Image())
		if !edit(&s) {
			return nil
		}
		if err := e.controller().AlterObjects(ctx, append(others, s.change())...); !errors.Is(err, controller.ErrObjectChanged) {
			return err
		}
	}
}

// incarnate starts the first incarnation, or the first that is encrypted.
func (e *env) incarnate(ctx context.Context) error {
	encrypted := e.Disk.Cipher() != nil
	needed := func(s *state) bool {
		// While nodes are converted one by one, encryption begins once the catalog's writer has it.
		return s.current().ID == 0 || encrypted && s.current().Key == nil && e.isController()
	}
	if !needed(&e.view().state) {
		return nil
	}
	return e.alter(ctx, func(s *state) bool {
		if !needed(s) {
			return false
		}
		s.begin(encrypted)
		return true
	})
}

// fork leaves an incarnation as it is, because it has records that the cluster has lost.
func (e *env) fork(ctx context.Context, from tiered.IncarnationID, lost string) error {
	if !e.genuine.Load() { // the new one would replace the original's
		return errReadOnly
	}
	return e.alter(ctx, func(s *state) bool {
		if s.current().ID == from {
			s.setOwned(false)
			s.begin(s.current().Key != nil)
		}
		s.addUnused(lost)
		return true
	})
}
