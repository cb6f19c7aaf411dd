package controller

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/persistence/record"
)

// change is one step of the metadata: one record of its log, as JSON, so that a
// dump of the log can be read by people. Exactly one field is set. A change
// that does not fit the image, such as one of a topic that is gone, does nothing:
// what was decided is in the log, and replaying must come to the same end.
type change struct {
	Cluster    *clusterMade      `json:"cluster,omitempty"`
	Broker     *Broker           `json:"broker,omitempty"`
	Topic      *topicMade        `json:"topic,omitempty"`
	Gone       *topicGone        `json:"gone,omitempty"`
	Partitions *partitionsAdded  `json:"partitions,omitempty"`
	Replicas   *replicasMoved    `json:"replicas,omitempty"`
	Target     *targetSet        `json:"target,omitempty"`
	Configs    *configsSet       `json:"configs,omitempty"`
	Quota      *Quota            `json:"quota,omitempty"`
	Features   map[string]int16  `json:"features,omitempty"`
	Producers  *producersGiven   `json:"producers,omitempty"`
	Deployed   *topologyDeployed `json:"deployed,omitempty"` // only until change.upgrade
	Deployment *Deployment       `json:"deployment,omitempty"`
	Assigned   *Assignment       `json:"assigned,omitempty"`
	Sink       *sinkScaled       `json:"sink,omitempty"`
	Generation *generationBegun  `json:"generation,omitempty"`
	Sealed     *partitionSealed  `json:"sealed,omitempty"`
	Shrunk     *topicShrunk      `json:"shrunk,omitempty"`
	Object     *Object           `json:"object,omitempty"`
	Scaling    *scalingSet       `json:"scaling,omitempty"`
	// Snapshot stands before the records of one batch of a snapshot.
	Snapshot *snapshotPart `json:"snapshot,omitempty"`
}

// clusterMade is the first entry of all.
type clusterMade struct {
	ID string `json:"id"`
	// Founders are the members of the metadata's log when it began.
	Founders []int32 `json:"founders,omitempty"`
}

// topicMade is a new topic; its partitions are the replicas of each.
type topicMade struct {
	Name     string    `json:"name"`
	ID       TopicID   `json:"id"`
	Replicas [][]int32 `json:"replicas"`
	// ThirdVoters are the partitions whose last replica is one. Here and below it needs Image.GivesThirdVoters.
	ThirdVoters []int32 `json:"thirdVoters,omitempty"`
	// Epochs, Founders, Moved and Created stand in snapshots, where they are not what
	// they would be of a new topic.
	Epochs      []int32           `json:"epochs,omitempty"`
	Founders    [][]int32         `json:"founders,omitempty"`
	Moved       []int32           `json:"moved,omitempty"` // partitions
	Created     []record.Offset   `json:"created,omitempty"`
	Configs     map[string]string `json:"configs,omitempty"`
	Ordered     bool              `json:"ordered,omitempty"`
	Generations []Generation      `json:"generations,omitempty"`
}

type topicGone struct {
	Name string  `json:"name"`
	ID   TopicID `json:"id"`
}

// partitionsAdded are the replicas of the partitions from From on.
type partitionsAdded struct {
	ID          TopicID   `json:"id"`
	From        int32     `json:"from"`
	Replicas    [][]int32 `json:"replicas"`
	ThirdVoters []int32   `json:"thirdVoters,omitempty"`
}

// replicasMoved is a partition that has other replicas now, or the same in
// another order. It is not on its way any more.
type replicasMoved struct {
	ID         TopicID `json:"id"`
	Index      int32   `json:"index"`
	Replicas   []int32 `json:"replicas"`
	ThirdVoter bool    `json:"thirdVoter,omitempty"`
}

// targetSet sends a partition on its way to other replicas.
type targetSet struct {
	ID         TopicID `json:"id"`
	Index      int32   `json:"index"`
	Replicas   []int32 `json:"replicas"`
	ThirdVoter bool    `json:"thirdVoter,omitempty"`
	// At is where it was decided, in snapshots.
	At record.Offset `json:"at,omitempty"`
}

// configsSet are all configs of a resource; none removes it from the list.
type configsSet struct {
	Resource
	Values map[string]string `json:"values,omitempty"`
}

// producersGiven says how many producer ids are handed out in all.
type producersGiven struct {
	Next int64 `json:"next"`
}

// sinkScaled is how many instances of a sink run; 0 is what its definition says.
type sinkScaled struct {
	SinkID
	Instances int32 `json:"instances"`
}

// generationBegun gives an ordered topic another generation.
type generationBegun struct {
	ID         TopicID `json:"id"`
	Partitions int32   `json:"partitions"`
	At         int64   `json:"at,omitempty"` // ms since the epoch
}

// partitionSealed says where a partition of an older generation ends.
type partitionSealed struct {
	ID         TopicID       `json:"id"`
	Generation int32         `json:"generation"`
	Index      int32         `json:"index"`
	Offset     record.Offset `json:"offset"`
}

// topicShrunk takes the partitions from Partitions on away.
type topicShrunk struct {
	ID         TopicID `json:"id"`
	Partitions int32   `json:"partitions"`
}

// snapshotPart says that the records behind it are part Part of Of of all that
// the metadata amounts to. The last one that is whole takes the place of
// everything before it.
type snapshotPart struct {
	Part int `json:"part"`
	Of   int `json:"of"`
}

// internal are the topics in which coordinators keep what they know.
var internal = map[string]bool{
	"__consumer_offsets": true, "__transaction_state": true, "__share_group_state": true,
}

// InternalTopic says whether a topic of this name belongs to a coordinator.
func InternalTopic(name string) bool { return internal[name] }

// likeness is the same for names that metrics cannot tell apart.
func likeness(name string) string { return strings.ReplaceAll(name, ".", "_") }

// encode makes one batch of the changes.
func encode(changes []change, now int64) ([]byte, error) {
	s := record.NewSlab(256 * len(changes))
	defer s.Release()
	s.SetTime(now)
	for i := range changes {
		text, err := json.Marshal(&changes[i])
		if err != nil {
			return nil, fmt.Errorf("encode metadata: %w", err)
		}
		s.Append(text)
	}
	codec := record.None
	if s.BodyBytes() > compressFrom {
		codec = record.LZ4
	}
	return s.Encode(nil, codec)
}

// compressFrom is the bytes from which a batch of changes is compressed. The
// replicas of many partitions are much alike.
const compressFrom = 2 << 10

// limits are those of batches that this package has written: replicas of many
// partitions are compressed a thousand times.
var limits = record.Limits{Bytes: 1 << 30, Ratio: 1 << 20}

// decodeChange refuses what it does not know: without it, this node's image would differ from the others'.
func decodeChange(text []byte) (change, error) {
	var c change
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	err := d.Decode(&c)
	c.upgrade()
	return c, err
}

// decode reads the changes of one batch; a marker has none.
func decode(b record.Batch) ([]change, error) {
	if b.Control() {
		return nil, nil
	}
	payload, pooled, err := b.Payload(limits)
	if err != nil {
		return nil, fmt.Errorf("metadata at %d: %w", b.BaseOffset(), err)
	}
	if pooled {
		defer record.PutBuffer(payload)
	}
	list := make([]change, 0, b.Count())
	for it := record.Iterate(payload, b.Count()); ; {
		if !it.Next() {
			if err := it.Err(); err != nil {
				return nil, fmt.Errorf("metadata at %d: %w", b.BaseOffset(), err)
			}
			return list, nil
		}
		c, err := decodeChange(it.Value())
		if err != nil {
			return nil, fmt.Errorf("metadata at %d: %w", b.BaseOffset(), err)
		}
		list = append(list, c)
	}
}

// ClusterIn is the id of the cluster if b, a batch of the metadata, says it.
func ClusterIn(b record.Batch) (id string, err error) {
	list, err := decode(b)
	for _, c := range list {
		if c.Cluster != nil {
			id = c.Cluster.ID
		}
	}
	return id, err
}
