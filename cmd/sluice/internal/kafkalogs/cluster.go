// Package kafkalogs reads the log directories of Apache Kafka. It never writes to them.
package kafkalogs

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
)

const offsetsTopic, transactionsTopic = "__consumer_offsets", "__transaction_state"

// Cluster is the files of a stopped Kafka.
type Cluster struct {
	ID         string
	Metadata   *Metadata      // nil if it was in ZooKeeper
	Brokers    map[int32]bool // whose directories were given
	Topics     []linkapi.ImportedTopic
	Partitions []*Replica // the last leader's of each
	Notes      []string   // Read adds to them

	offsets []*Replica
}

// Open finds the wanted topics in the directories of all brokers.
func Open(paths []string, wanted func(topic string) bool) (c *Cluster, err error) {
	c = &Cluster{Brokers: map[int32]bool{}}
	needed := func(topic string) bool {
		return topic == offsetsTopic || topic == transactionsTopic || wanted(topic) && !linkapi.Internal(topic)
	}
	found := map[string]map[int32][]*Replica{}
	for _, path := range paths {
		dir, err := openLogDir(path)
		if err != nil {
			return nil, err
		}
		if c.ID = cmp.Or(c.ID, dir.cluster); dir.cluster != "" && dir.cluster != c.ID {
			return nil, fmt.Errorf("%s is of cluster %s, and an earlier directory of %s; import one cluster at a time", path, dir.cluster, c.ID)
		}
		c.Brokers[dir.broker] = true
		replicas, err := dir.replicas(needed)
		if err != nil {
			return nil, err
		}
		for _, r := range replicas {
			set(found, r.Topic, r.Index, append(found[r.Topic][r.Index], r))
		}
		if !dir.clean && len(replicas) > 0 {
			c.note("%s: Kafka did not stop in order, so the last records may never have been acknowledged; they are kept", path)
		}
	}
	if c.Metadata, err = ReadMetadata(paths); err != nil {
		return nil, err
	}
	for _, t := range c.describeTopics(found) {
		if needed(t.Name) {
			if err := c.addTopic(t, found[t.Name]); err != nil {
				return nil, err
			}
		}
	}
	if len(c.Topics) == 0 {
		return nil, errors.New("the directories hold no topic that matches")
	}
	c.note("the brokers' defaults are not in these files, so a topic without its own retention.ms or retention.bytes gets -1; set them with sluice topic alter")
	return c, nil
}

func (c *Cluster) note(format string, args ...any) {
	c.Notes = append(c.Notes, fmt.Sprintf(format, args...))
}

func (c *Cluster) describeTopics(found map[string]map[int32][]*Replica) (topics []linkapi.ImportedTopic) {
	if m := c.Metadata; m != nil {
		for id, name := range m.topics {
			topics = append(topics, linkapi.ImportedTopic{Name: name, ID: id, Partitions: len(m.leaders[id]), Configs: m.configs[name]})
			if name == "__share_group_state" {
				c.note("the offsets of share groups are not imported")
			}
		}
	} else {
		c.note("there is no metadata log: check the partition counts, and set topic configs (cleanup.policy above all), ACLs, quotas and users yourself")
		for name, replicas := range found {
			topics = append(topics, linkapi.ImportedTopic{Name: name, Partitions: 1 + int(slices.Max(slices.Collect(maps.Keys(replicas))))})
		}
	}
	slices.SortFunc(topics, func(a, b linkapi.ImportedTopic) int { return strings.Compare(a.Name, b.Name) })
	return topics
}

func (c *Cluster) addTopic(t linkapi.ImportedTopic, found map[int32][]*Replica) error {
	if strings.EqualFold(t.Configs["remote.storage.enable"], "true") {
		return fmt.Errorf("topic %s is tiered, so its older records are not in these files; leave it out with --exclude, and copy it with sluice link", t.Name)
	}
	var chosen []*Replica
	for index := range int32(t.Partitions) {
		leader, whose := int32(-1), "all brokers"
		if c.Metadata != nil {
			if leader = c.Metadata.leaders[t.ID][index]; leader >= 0 {
				whose = fmt.Sprintf("its last leader, broker %d", leader)
			}
		}
		candidates := slices.DeleteFunc(found[index], func(r *Replica) bool {
			return leader >= 0 && r.dir.broker != leader || t.ID != "" && r.topicID != "" && r.topicID != t.ID
		})
		if len(candidates) == 0 {
			return fmt.Errorf("partition %s-%d is missing; give the log.dirs of %s", t.Name, index, whose)
		}
		// A longer replica of an earlier epoch has records that were never committed.
		best := slices.MaxFunc(candidates, func(a, b *Replica) int {
			if a.Epoch != b.Epoch {
				return cmp.Compare(a.Epoch, b.Epoch)
			}
			return cmp.Compare(a.end(), b.end())
		})
		chosen, t.ID = append(chosen, best), cmp.Or(t.ID, best.topicID)
	}
	switch t.Name {
	case transactionsTopic:
		c.note("transactional ids are not imported, so a Flink job with an exactly-once sink cannot start from its savepoint; move its topics with sluice link")
		return c.checkCommitsDone(chosen)
	case offsetsTopic:
		c.offsets = chosen
		return nil
	}
	configs := map[string]string{"retention.ms": "-1", "retention.bytes": "-1"}
	maps.Copy(configs, t.Configs)
	t.Configs = configs
	c.Topics, c.Partitions = append(c.Topics, t), append(c.Partitions, chosen...)
	return nil
}

// checkCommitsDone fails if Kafka has acknowledged a commit, and may not have written all its markers.
func (c *Cluster) checkCommitsDone(logs []*Replica) error {
	for _, log := range logs {
		pending := map[string]bool{}
		err := c.Read(log, eachRecord(func(r *kgo.Record) error {
			var value kmsg.TxnMetadataValue
			if delete(pending, string(r.Key)); value.ReadFrom(r.Value) == nil && value.State == kmsg.TransactionStatePrepareCommit {
				pending[string(r.Key)] = true
			}
			return nil
		}))
		if err != nil {
			return err
		}
		if len(pending) > 0 {
			return fmt.Errorf("%s: Kafka stopped within the commit of a transaction; start it and stop it once more", log)
		}
	}
	return nil
}

// Read calls fn with each batch of r and its last offset. The batch is valid during the call.
// After a crash, a batch that was being written ends the log.
func (c *Cluster) Read(r *Replica, fn func(batch []byte, last int64) error) error {
	next := r.segments[0].offset
	for i, s := range r.segments {
		err := s.each(func(batch []byte, last int64) error {
			if last < next {
				return fmt.Errorf("%s: %w: offset %d follows %d", s.path, ErrDamaged, last, next-1)
			}
			next = last + 1
			return fn(batch, last)
		})
		if errors.Is(err, errTorn) && i == len(r.segments)-1 && !r.dir.clean {
			c.note("%s; %s ends before it, at offset %d", err, r, next)
		} else if errors.Is(err, ErrDamaged) {
			return fmt.Errorf("%w; let Kafka recover the log, or leave the topic out with --exclude", err)
		} else if err != nil {
			return err
		}
	}
	if fsynced := r.dir.recovered[r.key()]; max(next, r.MinEnd()) < fsynced {
		return fmt.Errorf("%s in %s is %w: it ends at offset %d, and Kafka had fsynced it up to %d", r, r.dir.path, ErrDamaged, next, fsynced)
	}
	return nil
}

// GroupOffsets returns the committed offsets for Topics.
func (c *Cluster) GroupOffsets() (list []linkapi.ImportedOffset, err error) {
	partitions := map[string]int32{}
	for _, t := range c.Topics {
		partitions[t.Name] = int32(t.Partitions)
	}
	for _, r := range c.offsets {
		log := offsetLog{map[kmsg.OffsetCommitKey]offsetCommit{}, map[int64][]offsetCommit{}}
		if err := c.Read(r, eachRecord(log.apply)); err != nil {
			return nil, fmt.Errorf("read %s: %w", r, err)
		}
		for key, commit := range log.committed {
			if key.Partition < partitions[key.Topic] && commit.value.Offset >= 0 {
				list = append(list, linkapi.ImportedOffset{Group: key.Group, Topic: key.Topic, Partition: key.Partition, Offset: commit.value.Offset, Metadata: commit.value.Metadata})
			}
		}
	}
	slices.SortFunc(list, func(a, b linkapi.ImportedOffset) int { return strings.Compare(a.Group, b.Group) })
	return list, nil
}

// offsetLog replays a partition of __consumer_offsets.
type offsetLog struct {
	committed map[kmsg.OffsetCommitKey]offsetCommit
	pending   map[int64][]offsetCommit // in transactions, by producer
}

type offsetCommit struct {
	key   kmsg.OffsetCommitKey
	value kmsg.OffsetCommitValue // with offset -1 for a tombstone
	at    int64
}

func (l offsetLog) apply(r *kgo.Record) error {
	if r.Attrs.IsControl() {
		for _, commit := range l.pending[r.ProducerID] {
			if len(r.Key) >= 4 && r.Key[3] == 1 && commit.at >= l.committed[commit.key].at {
				l.committed[commit.key] = commit
			}
		}
		delete(l.pending, r.ProducerID)
		return nil
	}
	if len(r.Key) < 2 || binary.BigEndian.Uint16(r.Key) > 1 { // about members
		return nil
	}
	commit := offsetCommit{value: kmsg.OffsetCommitValue{Offset: -1}, at: r.Offset}
	err := commit.key.ReadFrom(r.Key)
	if commit.key.Version = 0; err == nil && r.Value != nil {
		err = commit.value.ReadFrom(r.Value)
	}
	if err != nil {
		return fmt.Errorf("the commit at offset %d: %w", r.Offset, err)
	}
	if r.Attrs.IsTransactional() {
		l.pending[r.ProducerID] = append(l.pending[r.ProducerID], commit)
	} else {
		l.committed[commit.key] = commit
	}
	return nil
}
