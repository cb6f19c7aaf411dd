package agent

import (
	"cmp"
	"errors"
	"math"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// channelBuilder fills in the channel.Spec of each kind of channel. It starts nothing, and without
// a Store it opens no log either, so that it also serves to check settings.
type channelBuilder struct{ env *scope }

// fill completes spec for c, whose kind must be known.
func (cb *channelBuilder) fill(c *topologies.Component, spec *channel.Spec) error {
	return channelMaker(c.Kind)(cb, c, spec)
}

// channelMakers lists every channel by the name of its kind.
// As a variable, it would link them into every program that imports the package.
func channelMakers() map[string]func(*channelBuilder, *topologies.Component, *channel.Spec) error {
	return map[string]func(*channelBuilder, *topologies.Component, *channel.Spec) error{
		"memory":          (*channelBuilder).memoryChannel,
		"file":            (*channelBuilder).fileChannel,
		"kafka":           (*channelBuilder).kafkaChannel,
		"log":             (*channelBuilder).logChannel,
		"spillablememory": (*channelBuilder).spillableChannel,
		"topic":           (*channelBuilder).topicChannel,

		"jdbc":                   (*channelBuilder).jdbcChannel,
		"PseudoTxnMemoryChannel": (*channelBuilder).pseudoTxnChannel,
	}
}

// channelMaker returns the maker of a built-in kind or Java class, or nil.
func channelMaker(kind *kinds.Kind) func(*channelBuilder, *topologies.Component, *channel.Spec) error {
	if _, ok := javaclass.Of(kind); ok {
		return (*channelBuilder).javaChannel
	}
	if kind == nil {
		return nil
	}
	return channelMakers()[kind.Name]
}

// heap stands for the JVM heap of which Flume's byteCapacity is 80 %.
const heap = 512 << 20

func (cb *channelBuilder) memoryChannel(c *topologies.Component, spec *channel.Spec) error {
	s := c.Settings
	spec.Capacity = s.Int("capacity")
	spec.KeepAlive = s.Duration("keep-alive")
	bytes := int64(heap) * 8 / 10
	if s.Has("byteCapacity") {
		bytes = s.Int64("byteCapacity")
	}
	bytes = min(bytes, math.MaxInt64/100) // no overflow below
	spec.ByteCapacity = int(bytes * int64(100-s.Int("byteCapacityBufferPercentage")) / 100)
	return nil
}

func (cb *channelBuilder) fileChannel(c *topologies.Component, spec *channel.Spec) error {
	s := c.Settings
	spec.Capacity = s.Int("capacity")
	spec.KeepAlive = s.Duration("keep-alive")
	flush := persistence.Always
	if s.Has("fsyncPerTransaction") && !s.Bool("fsyncPerTransaction") {
		flush = persistence.Interval(time.Duration(s.Int64("fsyncInterval")) * time.Second)
	}
	return cb.onDisk(c, spec, flush)
}

// onDisk gives a file or spillable channel its log.
func (cb *channelBuilder) onDisk(c *topologies.Component, spec *channel.Spec, flush persistence.Policy) (err error) {
	if spec.Compression, err = record.ParseCodec(strings.ToLower(strings.TrimSpace(c.Settings.String("compression")))); err != nil {
		c.Settings.Fail("compression", "want none, zstd or lz4")
		return c.Settings.Err()
	}
	if err := cb.checkEncryption(c); err != nil {
		return err
	}
	return cb.env.openLog(spec, flush)
}

// spillableChannel holds everything in the log, with an fsync each second: as fast
// as memory for its sources, and nothing of it is lost when the process dies.
func (cb *channelBuilder) spillableChannel(c *topologies.Component, spec *channel.Spec) error {
	s := c.Settings
	memory, overflow := s.Int("memoryCapacity"), s.Int("overflowCapacity")
	spec.Capacity = memory + overflow
	spec.KeepAlive = s.Duration("overflowTimeout")
	if spec.Capacity == 0 {
		s.Fail("overflowCapacity", "with memoryCapacity 0 too, the channel could hold nothing")
		return s.Err()
	}
	if overflow == 0 {
		spec.ByteCapacity = heap * 8 / 10
		return nil // memory alone
	}
	return cb.onDisk(c, spec, persistence.Interval(time.Second))
}

// kafkaChannel holds its events in a topic. Flume bounds it by nothing; here
// some of what is read waits in memory for the sinks.
func (cb *channelBuilder) kafkaChannel(c *topologies.Component, spec *channel.Spec) (err error) {
	spec.Capacity, spec.ByteCapacity = channel.RemoteCapacity, heap/8
	spec.Remote, err = channel.NewRemote(c.SettingsWithGroup(), cb.env.insideOf(c), cb.env.Log.With("agent", cb.env.name, "channel", c.Name))
	return err
}

// javaChannel holds its events in a Java class. One transaction of them waits in memory for the sinks.
func (cb *channelBuilder) javaChannel(c *topologies.Component, spec *channel.Spec) (err error) {
	spec.Capacity, spec.KeepAlive = channel.RemoteCapacity, time.Second // not 0: the class does the waiting, and then refuses
	spec.Remote, err = channel.NewJava(c.Name, c.Settings, cb.env.Log.With("agent", cb.env.name, "channel", c.Name))
	return err
}

// logChannel holds its events in a topic of the own cluster.
func (cb *channelBuilder) logChannel(c *topologies.Component, spec *channel.Spec) (err error) {
	if c.Settings.Int("replicas") == 0 {
		c.Settings.Fail("replicas", "at least one node has to keep the events; -1 is the cluster's default")
	}
	if cb.env.Cluster == "" {
		return errors.New("a log channel stores events in topics, and this node has no broker: run it with sluice serve")
	}
	spec.Capacity, spec.ByteCapacity = channel.RemoteCapacity, heap/8
	spec.Remote, err = channel.NewLog(cb.env.identity.IDOr(cb.env.name), c.Identity.IDOr(c.Name), cb.env.Cluster, c.Settings, cb.env.insideFor("channel", c.Name), cb.env.Log.With("agent", cb.env.name, "channel", c.Name))
	return err
}

// topicChannel reads a topic of the own cluster.
func (cb *channelBuilder) topicChannel(c *topologies.Component, spec *channel.Spec) error {
	if cb.env.Cluster == "" {
		return errors.New("a topic channel reads a topic of its own cluster, and this node has no broker: run it with sluice serve")
	}
	spec.Lineage = cb.env.Lineage
	return spec.ReadTopic(cb.env.Cluster, c.Settings, cb.env.insideFor("channel", c.Name), cb.env.Log.With("agent", cb.env.name, "channel", c.Name))
}

// jdbcChannel is a file channel under the JDBC channel's properties.
func (cb *channelBuilder) jdbcChannel(c *topologies.Component, spec *channel.Spec) error {
	spec.Capacity = cmp.Or(c.Settings.Int("maximum.capacity"), math.MaxInt32)
	spec.KeepAlive = 3 * time.Second // the file channel's default
	return cb.env.openLog(spec, persistence.Always)
}

// pseudoTxnChannel is a memory channel with the default limit on bytes.
func (cb *channelBuilder) pseudoTxnChannel(c *topologies.Component, spec *channel.Spec) error {
	spec.Capacity, spec.KeepAlive = c.Settings.Int("capacity"), c.Settings.Duration("keep-alive")
	spec.ByteCapacity = heap * 8 / 10
	return nil
}
