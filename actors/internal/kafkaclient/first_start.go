package kafkaclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/durable"
	"github.com/sluicehq/sluice/internal/topic/scaling"
)

// firstStart is what Config.FirstStart holds. It is a position also for a reader that was killed
// before its first commit, or whose topics did not exist yet.
type firstStart struct {
	Cluster string              `json:"cluster"`
	Group   string              `json:"group"`
	Topics  []string            `json:"topics,omitempty"`
	Pattern string              `json:"pattern,omitempty"`
	Ends    map[string]firstEnd `json:"ends,omitempty"` // by partition
}

type firstEnd struct {
	TopicID     []byte              `json:"topicId"`
	Offset      int64               `json:"offset"`
	Epoch       int32               `json:"epoch"`
	Incarnation scaling.Incarnation `json:"incarnation,omitempty"`
	Copy        int64               `json:"copy,omitempty"`
}

// begin sets the subscription's origin and first. Only a reader without any position starts at the end.
func (c *Consumer) begin(ctx context.Context, cluster clusterInfo) (err error) {
	s := &c.subscription
	if s.origin == nil { // it stays while the group cannot be asked
		if s.origin, err = c.findOrigin(ctx, cluster.topics); err != nil {
			return err
		}
	}
	if c.cfg.Reset != "latest" || c.cfg.Compat {
		s.first = s.origin
		return nil
	}
	committed, err := c.groupOffsets(ctx)
	if err != nil {
		return err
	}
	c.commits.enter(cluster.id)
	s.first = c.earlierStart(cluster.id, committed)
	if s.first == nil {
		s.first = s.origin
	}
	c.saveFirstStart(cluster.id, s.first)
	return nil
}

// groupOffsets returns what the group has committed, for all topics that the client may see.
func (c *Consumer) groupOffsets(ctx context.Context) (kadm.OffsetResponses, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if err := c.monitor.findCoordinator(ctx, c.cfg.Group); err != nil {
		return nil, err
	}
	committed, err := kadm.NewClient(c.monitor.client).FetchOffsets(ctx, c.cfg.Group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, fmt.Errorf("cannot read the offsets of group %s: %w", c.cfg.Group, explain(err))
	}
	return committed, nil
}

// earlierStart returns where the partitions ended when the reader first ran, as far as that is
// known. It is nil for a reader without any position. Offsets for other topics are none: all agents
// of a flume.conf share a group by default.
func (c *Consumer) earlierStart(cluster string, committed kadm.OffsetResponses) map[Partition]Position {
	if c.cfg.Compat {
		return nil
	}
	if ends := c.loadFirstStart(cluster); ends != nil {
		return ends
	}
	positions := c.commits.partitions()
	committed.Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 {
			positions = append(positions, Partition{o.Topic, o.Partition})
		}
	})
	if slices.ContainsFunc(positions, func(p Partition) bool { return c.subscribes(p.Topic) }) {
		return map[Partition]Position{}
	}
	return nil
}

func (c *Consumer) subscribes(topic string) bool {
	if c.cfg.Match != nil {
		return c.cfg.Match(topic)
	}
	return slices.Contains(c.cfg.Topics, topic)
}

// hadAtFirst reports whether a partition, as it is now, existed at the reader's first start.
func (s *subscription) hadAtFirst(partition Partition, now Position) bool {
	at, existed := s.first[partition]
	return existed && at.sameLog(now)
}

// loadFirstStart returns the stored ends, or nil if they are those of another reader.
func (c *Consumer) loadFirstStart(cluster string) map[Partition]Position {
	if c.cfg.FirstStart == nil {
		return nil
	}
	var stored firstStart
	text, found, err := c.cfg.FirstStart.Load()
	if found {
		err = json.Unmarshal(text, &stored)
	}
	ends := map[Partition]Position{}
	if err != nil {
		c.cfg.Log.Warn("cannot read where the first start began; partitions without an offset are read from their start", "err", err)
		return ends
	}
	sameTopics := stored.Pattern != "" && stored.Pattern == c.cfg.Pattern || slices.ContainsFunc(stored.Topics, c.subscribes)
	for name, end := range stored.Ends {
		if partition, ok := ParsePartition(name); ok {
			at := Position{Offset: end.Offset, Epoch: end.Epoch, Incarnation: end.Incarnation, Copy: end.Copy}
			copy(at.TopicID[:], end.TopicID)
			ends[partition] = at
			sameTopics = sameTopics || c.subscribes(partition.Topic)
		}
	}
	if stored.Cluster != cluster || stored.Group != c.cfg.Group || !sameTopics {
		return nil
	}
	return ends
}

func (c *Consumer) saveFirstStart(cluster string, ends map[Partition]Position) {
	if c.cfg.FirstStart == nil {
		return
	}
	stored := firstStart{Cluster: cluster, Group: c.cfg.Group, Topics: c.cfg.Topics, Pattern: c.cfg.Pattern, Ends: map[string]firstEnd{}}
	for partition, at := range ends {
		if at.Offset != none { // a later run must not look for the end again
			stored.Ends[partition.String()] = firstEnd{at.TopicID[:], at.Offset, at.Epoch, at.Incarnation, at.Copy}
		}
	}
	text, _ := json.Marshal(stored) // it has only strings and numbers
	c.cfg.FirstStart.Save(text)
}

// FileState is a State in a file. Its Save returns when the value is on disk.
func FileState(path string, log *slog.Logger) State { return fileState{path, log} }

type fileState struct {
	path string
	log  *slog.Logger
}

func (f fileState) Load() (value []byte, found bool, err error) {
	value, err = os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	return value, err == nil, err
}

func (f fileState) Save(value []byte) {
	err := durable.MakeDir(filepath.Dir(f.path), 0o700)
	if err == nil {
		err = durable.File{Path: f.path, Temp: f.path + ".new"}.Replace(value)
	}
	if err != nil {
		f.log.Warn("cannot store where reading began; until the group has an offset, a restart skips records", "file", f.path, "err", err)
	}
}
