package controller

import (
	"encoding/json"

	"github.com/sluicehq/sluice/persistence/record"
)

// TierBackup names the object of TierKind that exists while the tier keeps a backup of the cluster.
const TierBackup = "backup"

// BackedUp reports whether the tier keeps a backup of the cluster.
func (i *Image) BackedUp() bool {
	_, ok := i.Object(TierKind, TierBackup)
	return ok
}

// TopicSpec is what a copy of the cluster needs to create a topic.
type TopicSpec struct {
	Name       string            `json:"name"`
	ID         TopicID           `json:"id"`
	Partitions int32             `json:"partitions"`
	Replicas   int16             `json:"replicas"`
	Configs    map[string]string `json:"configs,omitempty"`
}

// Tiered reports whether the topic has remote.storage.enable.
func (t TopicSpec) Tiered() bool { return isTrue(t.Configs[remoteStorageEnable]) }

// Spec describes t.
func (t *Topic) Spec() TopicSpec {
	spec := TopicSpec{t.Name, t.ID, int32(len(t.Partitions)), t.ReplicationFactor(), t.Configs}
	if t.Ordered {
		spec.Configs = cloned(t.Configs)
		spec.Configs["scale"] = "ordered"
	}
	return spec
}

// DeletedTopic is a topic that can still be restored from the backup.
type DeletedTopic struct {
	TopicSpec
	Generations []Generation `json:"generations,omitempty"`
	At          int64        `json:"at"` // ms; 0: it is purged at once
	// UploadIn is the id of the cluster's generation in which the nodes upload the rest of its logs; "": none.
	UploadIn string `json:"uploadIn,omitempty"`
	// Logs has every partition, or none if the logs were deleted with the topic.
	Logs []DeletedPartition `json:"logs,omitempty"`
	// RemovedEnds are the end offsets of the partitions that shrinks have removed, or recoveries may have lost.
	RemovedEnds []record.Offset `json:"removedEnds,omitempty"`
	// GrowthFloor is its Image.GrowthFloor.
	GrowthFloor record.Offset `json:"growthFloor,omitempty"`
}

func (m *machine) rememberDeleted(t *Topic, in Input) {
	if !m.now().BackedUp() {
		return
	}
	d := DeletedTopic{TopicSpec: t.Spec(), Generations: t.Generations, At: in.Now, RemovedEnds: m.now().removedEnds(t.ID), GrowthFloor: m.now().GrowthFloor(t.ID)}
	if m.now().isMirror(t.ID) {
		d.At = 0 // its link copies it again, and needs the id
	}
	// The logs of a fenced cluster, or of a topic that a restore is filling, may be older than the store's.
	var restore struct{ Created bool }
	marker, _ := m.now().Object(TierRestoringKind, t.ID.Hex())
	_ = json.Unmarshal(marker.Value, &restore) // zero without one
	if d.At != 0 && !restore.Created && !m.now().Fence().Set() {
		d.UploadIn = m.now().Lineage().Current().ID
		for _, p := range t.Partitions {
			d.Logs = append(d.Logs, DeletedPartition{Created: p.Created})
		}
	}
	m.putObject(Object{Kind: TierDeletedKind, Name: t.ID.Hex(), Value: mustJSON(d), Version: max(in.Now, 1)})
}
