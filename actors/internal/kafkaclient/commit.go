package kafkaclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	commitTimeout = 10 * time.Second
	commitBackoff = time.Second
)

// committer remembers what this member has committed, to tell its own offsets in the
// group from those of another member or a tool.
type committer struct {
	group string
	file  string // "": nothing is kept over a restart
	state State  // in the place of file; may be nil
	wake  chan struct{}
	turn  task.Semaphore // full during a commit

	mu      sync.Mutex
	commits map[string]commitment // by partition, as in file
	cluster string                // the ID of the cluster in use
	// lastSeen is when an earlier run was last in the group, and absence the time from then
	// to the first assignment of this one. Both are zero if unknown.
	lastSeen time.Time
	absence  time.Duration
}

// commitment is what the group may hold of a partition if nobody else has committed.
type commitment struct {
	Before  int64  `json:"before"` // known to be in the group; -1: nothing
	Now     int64  `json:"now"`    // perhaps in the group
	Cluster string `json:"cluster,omitempty"`
	Group   string `json:"group,omitempty"`
	SeenMs  int64  `json:"seen,omitempty"` // when this member was last known to own the partition
	// Overridden is set from when the group has overridden the checkpoint until that is dropped.
	Overridden bool     `json:"overridden,omitempty"`
	Read       lastRead `json:"read,omitzero"`
}

func (m *committer) init(group, file string, state State, log *slog.Logger) {
	m.group, m.state = group, state
	m.file, m.wake, m.turn = file, make(chan struct{}, 1), make(chan struct{}, 1)
	text, found, err := m.load()
	if found {
		err = json.Unmarshal(text, &m.commits)
	}
	if err != nil {
		log.Warn("cannot read the last commits; resuming at the group's offsets", "file", file, "err", err)
	}
	if m.commits == nil {
		m.commits = map[string]commitment{}
	}
	var seenMs int64
	for _, c := range m.commits {
		seenMs = max(seenMs, c.SeenMs)
	}
	if seenMs > 0 {
		m.lastSeen = time.UnixMilli(seenMs)
	} else {
		m.lastSeen = undatedLastSeen(file)
	}
}

func (m *committer) load() (text []byte, found bool, err error) {
	if m.state != nil {
		return m.state.Load()
	}
	if m.file == "" {
		return nil, false, nil
	}
	return fileState{path: m.file}.Load()
}

func (m *committer) wakeUp() { task.Notify(m.wake) }

// get returns the commitment of a partition. m.mu is held.
func (m *committer) get(partition Partition) commitment {
	if c, known := m.commits[partition.String()]; known {
		return c
	}
	return commitment{Before: none, Now: none}
}

// Cluster returns the id of the cluster that is read, or "" before it has answered.
func (c *Consumer) Cluster() string {
	c.commits.mu.Lock()
	defer c.commits.mu.Unlock()
	return c.commits.cluster
}

// enter notes which cluster the group is in, and returns for how long the member was away before this run.
func (m *committer) enter(cluster string) (absence time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cluster = cluster
	if m.absence == 0 && !m.lastSeen.IsZero() {
		m.absence = time.Since(m.lastSeen)
	}
	return m.absence
}

// set stores the commitment of a partition that this member owns now. m.mu is held.
func (m *committer) set(partition Partition, c commitment) {
	old := m.get(partition)
	if old.Group == m.group {
		c.Read = old.Read
	}
	c.Cluster = m.cluster
	c.Group = m.group
	c.SeenMs = time.Now().UnixMilli()
	m.commits[partition.String()] = c
}

// touch notes that this member still owns a partition.
func (m *committer) touch(partition Partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.set(partition, m.get(partition))
}

// rejoin is observe for the first assignment of a partition that has a checkpoint.
func (m *committer) rejoin(partition Partition, offset, checkpoint int64, mayHaveExpired bool) groupChange {
	m.mu.Lock()
	defer m.mu.Unlock()
	change := m.get(partition).changeTo(groupState{m.cluster, m.group, offset, mayHaveExpired}, checkpoint)
	m.set(partition, commitment{Before: offset, Now: offset, Overridden: change.overrides()})
	return change
}

// override has a restart follow the group, until the next commit.
func (m *committer) override(partition Partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.get(partition)
	c.Overridden = true
	m.set(partition, c)
}

// elsewhere reports whether the last commit of a partition went to another cluster.
func (m *committer) elsewhere(partition Partition) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	last := m.get(partition).Cluster
	return last != "" && last != m.cluster
}

// confirmedHere reports whether the group has had an offset of a partition in this cluster.
func (m *committer) confirmedHere(partition Partition) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.get(partition)
	return c.Before != none && c.Cluster == m.cluster
}

// partitions lists those of which this member has left an offset in the group and cluster in use.
func (m *committer) partitions() (list []Partition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, c := range m.commits {
		partition, ok := ParsePartition(name)
		if ok && c.Now != none && cmp.Or(c.Group, m.group) == m.group && cmp.Or(c.Cluster, m.cluster) == m.cluster {
			list = append(list, partition)
		}
	}
	return list
}

// observe notes the group's offset, and reports whether it is as this member left it.
func (m *committer) observe(partition Partition, offset int64) (ours bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.get(partition)
	m.set(partition, commitment{Before: offset, Now: offset, Overridden: c.Overridden})
	return offset == c.Before || offset == c.Now
}

// intend notes an offset that is about to be committed.
func (m *committer) intend(partition Partition, offset int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.set(partition, commitment{Before: m.get(partition).Before, Now: offset})
}

// save replaces the file. Its loss in a power cut only causes duplicates, so it is not synced.
func (m *committer) save() error {
	if m.state != nil {
		return m.saveState()
	}
	if m.file == "" {
		return nil
	}
	m.mu.Lock()
	text, err := json.Marshal(m.commits)
	m.mu.Unlock()
	if err == nil {
		err = os.MkdirAll(filepath.Dir(m.file), 0o700)
	}
	if err == nil {
		err = os.WriteFile(m.file+".new", text, 0o600)
	}
	if err == nil {
		err = os.Rename(m.file+".new", m.file)
	}
	return err
}

// saveState stores only the partitions of a link's copies, so that other topics cost no write.
func (m *committer) saveState() error {
	copies := map[string]commitment{}
	m.mu.Lock()
	for partition, c := range m.commits {
		if c.Read.Copy != 0 {
			copies[partition] = commitment{Before: none, Now: none, Group: c.Group, Read: c.Read}
		}
	}
	m.mu.Unlock()
	if len(copies) == 0 {
		return nil
	}
	text, err := json.Marshal(copies)
	if err == nil {
		m.state.Save(text)
	}
	return err
}

// commitLoop commits what is settled as soon as it is, and retries until ctx ends.
func (c *Consumer) commitLoop(ctx context.Context, client *kgo.Client) {
	var retry <-chan time.Time
	for wake := c.commits.wake; ; {
		select {
		case <-wake:
		case <-retry:
		case <-ctx.Done():
			return
		}
		err := c.commit(ctx, client)
		if err == nil || ctx.Err() != nil {
			wake, retry = c.commits.wake, nil
			continue
		}
		if retry == nil && !errors.Is(err, kerr.UnknownTopicID) {
			c.cfg.Log.Warn("cannot commit offsets; retrying", "group", c.cfg.Group, "err", err)
		}
		wake, retry = nil, time.After(commitBackoff)
	}
}

func (c *Consumer) commitOrWarn(ctx context.Context, client *kgo.Client) {
	// The offsets of a deleted topic are no loss.
	if err := c.commit(ctx, client); err != nil && !errors.Is(err, kerr.UnknownTopicID) {
		c.cfg.Log.Warn("cannot commit offsets; records may be delivered again", "group", c.cfg.Group, "err", err)
	}
}

// commit commits the settled positions of owned partitions.
func (c *Consumer) commit(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	if err := c.commits.turn.Acquire(ctx); err != nil {
		return err
	}
	defer c.commits.turn.Release()
	offsets, owner := c.uncommitted()
	if !owner {
		return nil
	}
	// Saved first, so that after a crash this commit does not pass for somebody else's.
	// That only costs duplicates, as withholding the commit would.
	saved := c.commits.save()
	if len(offsets) == 0 {
		return saved
	}
	var err error
	client.CommitOffsetsSync(ctx, offsets, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, failed error) {
		if err = failed; err == nil {
			err = c.committed(offsets, response)
		}
	})
	if err != nil {
		return err
	}
	if saved == nil && (len(c.commits.wake) == 0 || task.Closed(c.ended)) {
		// Now a tool that moves the group back to the offset before is noticed, too.
		saved = c.commits.save()
	}
	return saved
}

// Committed returns, for owned partitions, an offset before which the group needs no record.
func (c *Consumer) Committed() map[Partition]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	offsets := map[Partition]int64{}
	for partition, p := range c.partitions {
		if p.owned && p.committed > 0 {
			offsets[partition] = p.committed
		}
	}
	return offsets
}

// uncommitted returns the offsets to commit, and whether the member owns any partition.
func (c *Consumer) uncommitted() (offsets map[string]map[int32]kgo.EpochOffset, owner bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	offsets = map[string]map[int32]kgo.EpochOffset{}
	for partition, p := range c.partitions {
		if !p.owned {
			continue
		}
		owner = true
		if !p.dirty || p.recopied {
			c.commits.touch(partition)
			continue
		}
		if offsets[partition.Topic] == nil {
			offsets[partition.Topic] = map[int32]kgo.EpochOffset{}
		}
		offsets[partition.Topic][partition.Index] = kgo.EpochOffset{Epoch: p.settled.Epoch, Offset: p.settled.Offset}
		c.commits.intend(partition, p.settled.Offset)
	}
	return offsets, owner
}

// committed notes what the group has accepted, and returns the first refusal.
func (c *Consumer) committed(offsets map[string]map[int32]kgo.EpochOffset, response *kmsg.OffsetCommitResponse) (first error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range response.Topics {
		for _, answer := range t.Partitions {
			partition := Partition{t.Topic, answer.Partition}
			sent, asked := offsets[t.Topic][answer.Partition]
			if err := kerr.ErrorForCode(answer.ErrorCode); err != nil && first == nil {
				first = fmt.Errorf("commit %s: %w", partition, explain(err))
			}
			if answer.ErrorCode != 0 || !asked {
				continue
			}
			c.commits.observe(partition, sent.Offset)
			if p := c.progress(partition); p.settled.Offset >= sent.Offset { // else it has jumped back since
				p.committed, p.dirty = sent.Offset, p.settled.Offset > sent.Offset
				c.commits.noteRead(partition, p.settled, p.reused)
			}
		}
	}
	return first
}
