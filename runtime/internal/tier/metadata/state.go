package metadata

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// The objects of controller.TierKind, besides controller.TierBackup.
const (
	stateName        = "cluster"
	ProgressName     = "progress"
	OrderName        = "restore"
	ReportName       = "restored"
	TopicsReportName = "restored-topics"
	RefilledName     = "refilled"
	DroppedName      = "backup-dropped" // until the files of a backup that was switched off are deleted
	GraceName        = "backup-grace"   // a BackupGrace
	LacksName        = "point-lacks"    // the TierStatus.RestorePointLacks of all nodes
)

// Object decodes one of them; the zero value and controller.ObjectAbsent if there is none.
func Object[T any](image *controller.Image, name string) (value T, version int64) {
	o, ok := image.Object(controller.TierKind, name)
	if !ok {
		return value, controller.ObjectAbsent
	}
	_ = json.Unmarshal(o.Value, &value) // Put wrote it
	return value, o.Version
}

// Put writes one of them.
func Put(name string, value any) controller.ObjectChange {
	return controller.ObjectChange{Kind: controller.TierKind, Name: name, Value: Encode(value)}
}

// Remove deletes one of them.
func Remove(name string) controller.ObjectChange {
	return controller.ObjectChange{Kind: controller.TierKind, Name: name}
}

// Encode is for the tier's own types, which always encode.
func Encode(value any) json.RawMessage {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return text
}

// State says which directories of the store are the cluster's.
type State struct {
	Incarnations []catalog.Incarnation `json:"incarnations"` // the newest first
	// Replaces is catalog.Origin.Replaces of the newest.
	Replaces []tierstore.IncarnationID `json:"replaces,omitempty"`
	// Published says that the newest has a catalog. A node that does not see it has another store.
	Published bool `json:"published,omitempty"`
	unorderedRestore
	// Unused describes records in the incarnations that are not owned, which the cluster lacks.
	Unused []string `json:"unused,omitempty"`

	// Version is that of the object when it was read.
	Version int64 `json:"-"`
}

// unusedMax bounds State.Unused.
const unusedMax = 100

// Progress describes the last catalog, and is committed before that is written.
type Progress struct {
	Sequence   int64  `json:"sequence"`
	Generation string `json:"generation"`
	// Epoch is that of the metadata in the catalog.
	Epoch record.Offset `json:"epoch"`
	// Store is a hash of the store's URL.
	Store string `json:"store"`
	// Keys are the ids of the keys that the catalog in the store may need.
	Keys []string `json:"keys,omitempty"`
}

// StateOf decodes a State that the caller may change.
func StateOf(image *controller.Image) State {
	s, version := Object[State](image, stateName)
	s.Version = version
	return s
}

// Change writes s, unless it has changed since it was read.
func (s *State) Change() controller.ObjectChange {
	c := Put(stateName, s)
	c.IfVersion = s.Version
	return c
}

// Current is the incarnation that is written to; zero before the first.
func (s *State) Current() catalog.Incarnation {
	if len(s.Incarnations) == 0 {
		return catalog.Incarnation{}
	}
	return s.Incarnations[0]
}

// WithOwnership returns the incarnations that are owned, or those that are not.
func (s *State) WithOwnership(owned bool) []tierstore.IncarnationID {
	return catalog.IDsOf(slices.DeleteFunc(slices.Clone(s.Incarnations), func(in catalog.Incarnation) bool { return in.Owned != owned }))
}

// SetOwned applies to all incarnations.
func (s *State) SetOwned(owned bool) {
	for i := range s.Incarnations {
		s.Incarnations[i].Owned = owned
	}
}

// Borrow adds the incarnations that s lacks, which are searched after the current one.
func (s *State) Borrow(list []catalog.Incarnation) {
	var added []catalog.Incarnation
	for _, in := range list {
		if !slices.Contains(catalog.IDsOf(s.Incarnations), in.ID) {
			in.Owned = false
			added = append(added, in)
		}
	}
	s.Incarnations = slices.Insert(s.Incarnations, min(1, len(s.Incarnations)), added...)
}

// Begin starts an incarnation, which replaces the current one and others.
func (s *State) Begin(encrypted bool, others ...tierstore.IncarnationID) {
	was := s.Current()
	next := catalog.Incarnation{ID: tierstore.IncarnationID(1 + mathrand.Uint64N(math.MaxUint64)), Since: max(time.Now().UnixMicro(), was.Since), Owned: true}
	if encrypted {
		next.Key = make([]byte, 32)
		_, _ = rand.Read(next.Key) // never fails
	}
	for _, id := range append([]tierstore.IncarnationID{was.ID}, others...) {
		if id != 0 && !slices.Contains(s.Replaces, id) {
			s.Replaces = append(s.Replaces, id)
		}
	}
	s.Incarnations = slices.Insert(s.Incarnations, 0, next)
	s.Published = false
}

// RecordsOf is an entry of State.Unused.
func RecordsOf(topic string, in tierstore.IncarnationID) string {
	return fmt.Sprintf("records of %s in %s", topic, in)
}

// AddUnused adds to Unused, as far as that has room.
func (s *State) AddUnused(list ...string) {
	for _, text := range list {
		if len(s.Unused) < unusedMax && !slices.Contains(s.Unused, text) {
			s.Unused = append(s.Unused, text)
		}
	}
}

// Usable returns the incarnations as a tierstore.Tier takes them.
func Usable(list []catalog.Incarnation) []tierstore.Incarnation {
	out := make([]tierstore.Incarnation, len(list))
	for i, in := range list {
		out[i] = tierstore.Incarnation{ID: in.ID, Owned: in.Owned}
		if in.Key != nil {
			out[i].Cipher = encryption.CipherOf(in.Key)
		}
	}
	return out
}

// BackupGrace is in the metadata, so that a start which omits a flag deletes nothing.
type BackupGrace struct {
	Period time.Duration `json:"period"`
	// Since is when no node had --tier-backup any more; zero while one has.
	Since time.Time `json:"since,omitzero"`
}

// Step takes the present period, and whether a node may have --tier-backup. It reports that the backup ends.
func (g BackupGrace) Step(period time.Duration, wanted bool, now time.Time) (_ BackupGrace, ends bool) {
	if wanted {
		return BackupGrace{Period: period}, false
	}
	since := cmp.Or(g.Since, now)
	return BackupGrace{period, since}, now.Sub(since) >= period
}

// PutTombstone writes the object of a deleted topic.
func PutTombstone(d controller.DeletedTopic, ifVersion int64) controller.ObjectChange {
	return controller.ObjectChange{Kind: controller.TierDeletedKind, Name: d.ID.Hex(), Value: Encode(d), IfVersion: ifVersion}
}

// Order is a restore in progress. It is in the metadata from the first change to the last, so
// that the next controller can finish it. It keeps the decisions that those changes would falsify.
type Order struct {
	tierapi.TierRestore
	// Whole says that the cluster becomes a continuation of the source. Otherwise it only gains topics.
	Whole bool `json:"whole,omitempty"`
	// Same says that the cluster is a copy of the source already, from backup files or a snapshot.
	Same bool `json:"same,omitempty"`
	// Newer says that the source's metadata replaces the cluster's, and NewerPoint that its group offsets do.
	Newer      bool `json:"newer,omitempty"`
	NewerPoint bool `json:"newerPoint,omitempty"`
	// Generation is the id of the one to begin; "" if the nodes have begun it, with its offset gaps.
	Generation string `json:"generation,omitempty"`
	// Created are the topics that a restore of chosen topics creates.
	Created []controller.TopicID `json:"created,omitempty"`
	// Replaced are notes on the topics and passwords that the cluster gives up.
	Replaced []string `json:"replaced,omitempty"`
	// Undeleted are the topics that stay although the source had deleted them, and Retention the configs that stay although it had lowered them.
	Undeleted []controller.TopicID                     `json:"undeleted,omitempty"`
	Retention map[controller.TopicID]map[string]string `json:"retention,omitempty"`
	// Finished says that only the fence is left to lift.
	Finished bool `json:"finished,omitempty"`
}
