package group

import (
	"cmp"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/topologies/configs"
)

// Config are a coordinator's settings, by Kafka's names. The zero value of a
// field is not its default: begin with Defaults.
type Config struct {
	MinSessionTimeout     time.Duration // group.min.session.timeout.ms
	MaxSessionTimeout     time.Duration // group.max.session.timeout.ms
	InitialRebalanceDelay time.Duration // group.initial.rebalance.delay.ms
	MaxSize               int           // group.max.size

	OffsetMetadataMaxBytes int           // offset.metadata.max.bytes
	OffsetsRetention       time.Duration // offsets.retention.minutes
	RetentionCheck         time.Duration // offsets.retention.check.interval.ms

	ConsumerSessionTimeout    time.Duration // group.consumer.session.timeout.ms
	ConsumerHeartbeatInterval time.Duration // group.consumer.heartbeat.interval.ms
	ConsumerMaxSize           int           // group.consumer.max.size
	ConsumerAssignors         string        // group.consumer.assignors; empty: all

	ShareSessionTimeout       time.Duration // group.share.session.timeout.ms
	ShareHeartbeatInterval    time.Duration // group.share.heartbeat.interval.ms
	ShareMaxSize              int           // group.share.max.size
	ShareMaxSessions          int           // group.share.max.share.sessions; 0: 2,000
	ShareRecordLock           time.Duration // group.share.record.lock.duration.ms
	ShareDeliveryCountLimit   int           // group.share.delivery.count.limit
	SharePartitionRecordLocks int           // group.share.partition.max.record.locks

	StreamsSessionTimeout     time.Duration // group.streams.session.timeout.ms
	StreamsHeartbeatInterval  time.Duration // group.streams.heartbeat.interval.ms
	StreamsInitialDelay       time.Duration // group.streams.initial.rebalance.delay.ms
	StreamsAssignmentInterval time.Duration // group.streams.assignment.interval.ms
	StreamsTaskOffsetInterval time.Duration // group.streams.task.offset.interval.ms
	StreamsMaxSize            int           // group.streams.max.size
	StreamsStandbyReplicas    int           // group.streams.num.standby.replicas
	StreamsRecoveryLag        int           // group.streams.acceptable.recovery.lag
	StreamsClientTags         string        // group.streams.rack.aware.assignment.tags

	// given are the broker configs of With, for their bounds on groups' configs.
	given map[string]string
}

// Defaults are Kafka's own.
func Defaults() Config {
	return Config{
		MinSessionTimeout: 6 * time.Second, MaxSessionTimeout: 30 * time.Minute,
		InitialRebalanceDelay: 3 * time.Second, MaxSize: 1<<31 - 1,
		OffsetMetadataMaxBytes: 4096, OffsetsRetention: period.Offsets.Default, RetentionCheck: period.EmptyGroups.Default,
		ConsumerSessionTimeout: 45 * time.Second, ConsumerHeartbeatInterval: 5 * time.Second, ConsumerMaxSize: 1<<31 - 1,
		ShareSessionTimeout: 45 * time.Second, ShareHeartbeatInterval: 5 * time.Second, ShareMaxSize: 200,
		ShareRecordLock: 30 * time.Second, ShareDeliveryCountLimit: 5, SharePartitionRecordLocks: 2000,
		StreamsSessionTimeout: 45 * time.Second, StreamsHeartbeatInterval: 5 * time.Second, StreamsInitialDelay: 3 * time.Second,
		StreamsAssignmentInterval: time.Second, StreamsTaskOffsetInterval: time.Minute, StreamsMaxSize: 1<<31 - 1, StreamsRecoveryLag: 10_000,
	}
}

// With is c with the configs in values, by Kafka's names. They have been checked.
func (c Config) With(values map[string]string) Config {
	for name, unit := range map[string]struct {
		of  time.Duration
		set *time.Duration
	}{
		"group.min.session.timeout.ms":         {time.Millisecond, &c.MinSessionTimeout},
		"group.max.session.timeout.ms":         {time.Millisecond, &c.MaxSessionTimeout},
		"offsets.retention.minutes":            {time.Minute, &c.OffsetsRetention},
		"offsets.retention.check.interval.ms":  {time.Millisecond, &c.RetentionCheck},
		"group.consumer.session.timeout.ms":    {time.Millisecond, &c.ConsumerSessionTimeout},
		"group.consumer.heartbeat.interval.ms": {time.Millisecond, &c.ConsumerHeartbeatInterval},
		"group.share.session.timeout.ms":       {time.Millisecond, &c.ShareSessionTimeout},
		"group.share.heartbeat.interval.ms":    {time.Millisecond, &c.ShareHeartbeatInterval},
		"group.share.record.lock.duration.ms":  {time.Millisecond, &c.ShareRecordLock},

		"group.streams.session.timeout.ms":         {time.Millisecond, &c.StreamsSessionTimeout},
		"group.streams.heartbeat.interval.ms":      {time.Millisecond, &c.StreamsHeartbeatInterval},
		"group.streams.initial.rebalance.delay.ms": {time.Millisecond, &c.StreamsInitialDelay},
		"group.streams.assignment.interval.ms":     {time.Millisecond, &c.StreamsAssignmentInterval},
		"group.streams.task.offset.interval.ms":    {time.Millisecond, &c.StreamsTaskOffsetInterval},
	} {
		if n, err := strconv.ParseInt(values[name], 10, 64); err == nil {
			*unit.set = time.Duration(min(n, math.MaxInt64/2/int64(unit.of))) * unit.of
		}
	}
	for name, set := range map[string]*int{
		"group.max.size":                         &c.MaxSize,
		"group.consumer.max.size":                &c.ConsumerMaxSize,
		"group.share.max.size":                   &c.ShareMaxSize,
		"group.share.max.share.sessions":         &c.ShareMaxSessions,
		"offset.metadata.max.bytes":              &c.OffsetMetadataMaxBytes,
		"group.share.delivery.count.limit":       &c.ShareDeliveryCountLimit,
		"group.share.partition.max.record.locks": &c.SharePartitionRecordLocks,
		"group.streams.max.size":                 &c.StreamsMaxSize,
		"group.streams.num.standby.replicas":     &c.StreamsStandbyReplicas,
		"group.streams.acceptable.recovery.lag":  &c.StreamsRecoveryLag,
	} {
		if n, err := strconv.Atoi(values[name]); err == nil {
			*set = n
		}
	}
	c.StreamsClientTags = cmp.Or(values["group.streams.rack.aware.assignment.tags"], c.StreamsClientTags)
	c.ConsumerAssignors = cmp.Or(values["group.consumer.assignors"], c.ConsumerAssignors)
	if len(values) > 0 {
		c.given = values
	}
	return c
}

// Own is the value that a group has set for a config, within the broker's bounds.
func (c *Config) Own(w World, group, name string) (value string, set bool) {
	value, set = w.GroupConfig(group, name)
	if set && c.given != nil {
		value = configs.WithinGroupBounds(name, value, c.given)
	}
	return strings.TrimSpace(value), set
}

// assignors are those that consumer groups may use, the default first.
func (c *Config) assignors() []string {
	if c.ConsumerAssignors == "" {
		return assignorNames
	}
	return configs.Members(c.ConsumerAssignors)
}

// groupMillis is a group's own setting of a time in ms, or what holds for all.
func (s *State) groupMillis(group, name string, all time.Duration) int64 {
	if v, set := s.config.Own(s.world, group, name); set {
		if ms, err := strconv.ParseInt(v, 10, 64); err == nil && ms > 0 {
			return ms
		}
	}
	return all.Milliseconds()
}

// OrDefaults is c, or the defaults where nothing is set.
func (c Config) OrDefaults() Config {
	if reflect.ValueOf(c).IsZero() {
		c = Defaults()
	}
	c.OffsetsRetention = period.Offsets.Of(c.OffsetsRetention)
	c.RetentionCheck = period.EmptyGroups.Of(c.RetentionCheck)
	return c
}
