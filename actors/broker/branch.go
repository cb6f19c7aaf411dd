package broker

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// A restore or a forced recovery leaves a branch in the store. If that node becomes the controller
// before it has registered, the cluster goes on from its state, and the first registration begins a
// generation. If another node registers it, that one has begun the generation, or the cluster has
// outlived the loss. Either way the branch is then cleared.

var (
	branchKey    = persistence.NodeKey("branch")
	rehearsalKey = persistence.NodeKey("rehearsal")
)

// branch is the value of branchKey. The zero value is a cleared one.
type branch struct {
	Cause lineage.Cause `json:"cause,omitempty"`
	At    time.Time     `json:"at,omitzero"` // see lineage.Generation.Branch
	// Parent is the id of the store's generation, set by the first start. Once the cluster is in
	// another, the branch has no effect: so all nodes together begin one generation.
	Parent string `json:"parent,omitempty"`
}

func (b branch) keyValue() persistence.KV {
	value, _ := json.Marshal(b) // strings and a time
	return persistence.KV{Key: branchKey, Value: value}
}

func (b branch) save(store *persistence.Store) error {
	return store.Do(&persistence.Write{Sets: []persistence.KV{b.keyValue()}})
}

// due reports whether b has yet to begin its generation in l. A store without metadata has no Parent.
func (b branch) due(l lineage.Lineage) bool {
	return b.Cause != "" && (b.Parent == l.Current().ID || b.Parent == "" && len(l) == 1)
}

func readBranch(store *persistence.Store) (b branch, err error) {
	value, found, err := store.Get(branchKey)
	if err != nil {
		return b, err
	}
	if found {
		err = json.Unmarshal(value, &b)
		return b, err
	}
	return unmarkedBranch(store)
}

// RestoreMarks are the keys that a restore adds to those of a backup.
func RestoreMarks(taken time.Time, rehearsal bool) []persistence.KV {
	marks := []persistence.KV{branch{Cause: lineage.Restore, At: taken}.keyValue()}
	if rehearsal {
		marks = append(marks, persistence.KV{Key: rehearsalKey, Value: []byte{1}})
	}
	return marks
}

// IsRehearsal reports whether store was restored for a rehearsal. It stays one.
func IsRehearsal(store *persistence.Store) bool {
	_, is, _ := store.Get(rehearsalKey) // Start fails on a store that cannot be read
	return is
}

// RehearsalFence is the fence of a cluster of such stores.
func RehearsalFence() lineage.Fence {
	return lineage.Fence{Kind: lineage.Rehearsal, By: "backup", Why: "it was restored with --rehearse, so it runs no topologies and changes nothing outside its disks"}
}

// markRecovery leaves the branch of a forced recovery, unless that completes a restore.
func markRecovery(store *persistence.Store) error {
	b, err := readBranch(store)
	if err != nil {
		return err
	}
	if b.Cause == "" {
		b = branch{Cause: lineage.Recovery, At: lastMetadataChange(store)}
	}
	b.Parent = ""
	return b.save(store)
}

// lastMetadataChange is the last time at which store is known to have followed its cluster; zero if none is.
func lastMetadataChange(store *persistence.Store) (at time.Time) {
	if log := raftLogs(store)[metadataLogName]; log != nil {
		eachBatch(log, func(b record.Batch, err error) bool {
			if err == nil && b.MaxTimestamp() > 0 {
				at = time.UnixMilli(b.MaxTimestamp())
			}
			return true
		})
	}
	return at
}

// brancher has this node's controller begin the generation of the store's branch.
type brancher struct {
	store     *persistence.Store
	rehearsal bool

	mu      sync.Mutex
	pending branch
	floors  map[controller.TopicID][]inventory.Item // the growth floors of a pending restore
	// lost is set by an unclean election of this node, which begins a generation too: a survivor
	// that restored nodes elect may lack what they had committed.
	lost bool
}

// load runs before the metadata starts.
func (b *brancher) load(store *persistence.Store) (err error) {
	b.store = store
	b.rehearsal = IsRehearsal(store)
	b.pending, err = readBranch(store)
	if err != nil || b.pending.Cause == "" {
		return err
	}
	if image, _, unread := StoredMetadata(store); unread == nil { // otherwise peers repair the log, and lead it
		b.pending.Parent = cmp.Or(b.pending.Parent, image.Lineage().Current().ID)
		if b.pending.Cause == lineage.Restore {
			b.floors, err = restoredFloors(store, image)
		}
	}
	return cmp.Or(err, b.pending.save(store))
}

// dueFloors returns the growth floors to put once the node has registered: none if the cluster has outlived the loss.
func (b *brancher) dueFloors(image *controller.Image) (items []inventory.Item) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending.due(image.Lineage()) {
		return nil
	}
	for id, floor := range b.floors {
		if _, exists := image.TopicByID(id); exists { // its name may be another topic's by now
			items = append(items, floor...)
		}
	}
	return items
}

func (b *brancher) electedUnclean() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lost = true
}

// next implements controller.Settings.Branch.
func (b *brancher) next(l lineage.Lineage) *controller.AlterLineage {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lost && !b.pending.due(l) {
		b.pending = branch{Cause: lineage.Recovery, Parent: l.Current().ID}
	}
	b.lost = false
	if !b.pending.due(l) {
		return nil
	}
	q := &controller.AlterLineage{Begin: &controller.NewGeneration{ID: rand.Text(), Cause: b.pending.Cause, Branch: b.pending.At}}
	if b.rehearsal {
		q.Fence = new(RehearsalFence())
	}
	return q
}

// clear runs when the node has registered.
func (b *brancher) clear() error {
	b.mu.Lock()
	was := b.pending
	b.pending, b.floors = branch{}, nil
	b.mu.Unlock()
	if was.Cause == "" {
		return nil
	}
	return branch{}.save(b.store)
}
