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
	// The logs of a fenced cluster, or of a topic that a restore is filling, may be older than the tier's.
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

// DeletedPartition is what the replicas of a deleted topic's partition have reported of their logs.
// Its keys are short, so that the largest topic fits in one object.
type DeletedPartition struct {
	Created record.Offset `json:"c"` // as in Partition
	// Term is that of the last entry of the most up-to-date log, in Raft's sense. The records of that
	// log end at End, and its offsets at Next.
	Term uint64        `json:"t,omitempty"`
	End  record.Offset `json:"e,omitempty"`
	Next record.Offset `json:"n,omitempty"`
	// Start is the highest log start.
	Start record.Offset `json:"s,omitempty"`
	// Nodes have reported a log with all that they had acknowledged.
	Nodes []int32 `json:"r,omitempty"`
}

// EndKnown reports whether a majority of a partition's replicas has reported its log, so that the
// most up-to-date one has every committed record.
func (d DeletedTopic) EndKnown(index int32) bool {
	return int(index) < len(d.Logs) && 2*len(d.Logs[index].Nodes) > int(d.Replicas)
}

// DeletedTopic returns the tombstone of a topic, and the version of its object; zero if there is none.
func (i *Image) DeletedTopic(id TopicID) (d DeletedTopic, version int64) {
	o, _ := i.Object(TierDeletedKind, id.Hex())
	_ = json.Unmarshal(o.Value, &d) // zero without one
	return d, o.Version
}
