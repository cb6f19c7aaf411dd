package partition

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/partition/internal/retention"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/topic/scaling"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Config is what a topic's settings say about its partitions.
type Config struct {
	MaxMessageBytes int // max.message.bytes
	MinInSync       int // min.insync.replicas
	LogAppendTime   bool
	// How far from now the times of records may be; Unlimited.
	TimestampBefore, TimestampAfter time.Duration
	Retention                       partitionlog.Retention
	Delete, Compact                 bool // cleanup.policy
	DeleteRetention                 time.Duration
	MinCompactionLag                time.Duration
	MaxCompactionLag                time.Duration
	MinCleanableRatio               float64
	SegmentBytes                    int64
	SegmentAge                      time.Duration
	SegmentJitter                   time.Duration
	// Flush is the policy of the log; zero: that of the store.
	Flush persistence.Policy
	// Retired: the partition takes nothing from producers any more.
	Retired bool
	// Mirror says whether a link owns the partition.
	Mirror MirrorMode
	// Cuts are hidden from all readers; nil if the topic has none.
	Cuts *TopicHiddenRanges
	// Copied is nil unless the topic was promoted.
	Copied *Copied
	// AmbiguousProducerIDs is how many ids, from 0, both this cluster and a promoted topic's source may have given out.
	AmbiguousProducerIDs int64
	// Compression is compression.type, with its levels.
	Compression Compression
	// MaxDecompressedRecord is max.decompressed.message.bytes; 0: no limit.
	MaxDecompressedRecord int
	// Schemas is what producers check before they append.
	Schemas schema.Rules
	// Timing comes from the configs of the broker.
	Timing Timing
	// Tiering are the remote.* and local.retention.* configs.
	Tiering Tiering

	removedEnds *[]record.Offset // scaling.RemovedEnds, or nil; a pointer keeps Config comparable
}

// Copied describes the records that a promoted topic has from its source: when it was Promoted, their
// Ends by partition, and the source's Retention.
type Copied = retention.Copied

// Unlimited switches a bound off.
const Unlimited = time.Duration(-1)

// Defaults are the settings of a topic that names none, as in Kafka.
func Defaults() Config {
	return Config{
		MaxMessageBytes: 1048588,
		TimestampBefore: Unlimited, TimestampAfter: Unlimited,
		Retention:         partitionlog.Retention{Bytes: partitionlog.Unlimited, Age: period.Retention.Duration()},
		Delete:            true,
		DeleteRetention:   period.Tombstones.Duration(),
		MaxCompactionLag:  Unlimited,
		MinCleanableRatio: 0.5,
		SegmentBytes:      retention.DefaultSegmentBytes,
		SegmentAge:        period.SegmentAge.Duration(),
	}
}

// ParseConfig reads the settings of a topic. Names that are not about
// partitions are left alone: the controller knows them all, and checks them
// before they get here.
func ParseConfig(settings map[string]string) (Config, error) {
	c := Defaults()
	c.Schemas = schema.ParseRules(settings)
	for name, text := range settings {
		if err := c.set(name, strings.TrimSpace(text)); err != nil {
			return c, fmt.Errorf("%s = %q: %w", name, text, err)
		}
	}
	return c, nil
}

func (c *Config) set(name, text string) (err error) {
	switch name {
	case "max.message.bytes":
		c.MaxMessageBytes, err = strconv.Atoi(text)
	case "max.decompressed.message.bytes":
		c.MaxDecompressedRecord, err = strconv.Atoi(text)
	case "compression.type", "compression.gzip.level", "compression.lz4.level", "compression.zstd.level":
		err = c.Compression.set(name, text)
	case "min.insync.replicas":
		c.MinInSync, err = strconv.Atoi(text)
	case "message.timestamp.type":
		c.LogAppendTime = text == "LogAppendTime"
		if !c.LogAppendTime && text != "CreateTime" {
			err = fmt.Errorf("want CreateTime or LogAppendTime")
		}
	case "message.timestamp.before.max.ms":
		c.TimestampBefore, err = milliseconds(text)
	case "message.timestamp.after.max.ms":
		c.TimestampAfter, err = milliseconds(text)
	case "retention.bytes":
		c.Retention.Bytes, err = strconv.ParseInt(text, 10, 64)
	case "retention.ms":
		c.Retention.Age, err = periodOf(period.Retention, text)
	case "cleanup.policy":
		c.Delete, c.Compact = false, false
		for _, policy := range strings.Split(text, ",") {
			switch strings.TrimSpace(policy) {
			case "delete":
				c.Delete = true
			case "compact":
				c.Compact = true
			case "":
			default:
				return fmt.Errorf("want delete, compact or both")
			}
		}
	case "delete.retention.ms":
		c.DeleteRetention, err = periodOf(period.Tombstones, text)
	case "min.compaction.lag.ms":
		c.MinCompactionLag, err = periodOf(period.SegmentAge, text)
	case "max.compaction.lag.ms":
		c.MaxCompactionLag, err = periodOf(period.SegmentAge, text)
	case "min.cleanable.dirty.ratio":
		c.MinCleanableRatio, err = strconv.ParseFloat(text, 64)
	case "segment.bytes":
		c.SegmentBytes, err = strconv.ParseInt(text, 10, 64)
	case "segment.jitter.ms":
		c.SegmentJitter, err = periodOf(period.SegmentAge, text)
	case "segment.ms":
		c.SegmentAge, err = periodOf(period.SegmentAge, text)
	case scaling.RemovedEnds:
		err = json.Unmarshal([]byte(text), &c.removedEnds)
	case "flush":
		if text != "" {
			c.Flush, err = persistence.ParsePolicy(text)
		}
	default:
		err = cmp.Or(c.Timing.set(name, text), c.Tiering.set(name, text))
	}
	return err
}

// milliseconds reads a number of them. Negative ones, and those too large to
// count, are Unlimited.
func milliseconds(text string) (time.Duration, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if n < 0 || n > math.MaxInt64/int64(time.Millisecond) {
		return Unlimited, err
	}
	return time.Duration(n) * time.Millisecond, err
}

// periodOf reads the milliseconds that are configured for p.
func periodOf(p *period.Period, text string) (time.Duration, error) {
	d, err := milliseconds(text)
	return p.Of(d), err
}

// retention is what Retain has to go by: nothing is too old or too much for a
// topic that is only compacted.
func (c *Config) retention() partitionlog.Retention {
	if !c.Delete || c.Mirror != NotMirror { // a mirror follows its source's log start
		return partitionlog.Retention{Bytes: partitionlog.Unlimited, Age: partitionlog.Unlimited}
	}
	return c.Retention
}

// Timing are the broker configs that partitions go by. Zero fields take the defaults.
type Timing struct {
	ProducerExpiry time.Duration // producer.id.expiration.ms
	ReplicaLag     time.Duration // replica.lag.time.max.ms
	// CheckEvery is the lowest of log.retention.check.interval.ms, log.cleaner.backoff.ms
	// and producer.id.expiration.check.interval.ms.
	CheckEvery time.Duration
	// RetentionCheck (log.retention.check.interval.ms) is how long batches stay that arrive
	// in an expired segment; 0: until the next check.
	RetentionCheck time.Duration
}

const (
	tickLength = 100 * time.Millisecond // on a node
	// noteTicks is how often the status is made anew while time passes.
	noteTicks = 8
	// syncTicks is for how long a member that had all counts as in sync.
	syncTicks = 160
	// replicaLagMin keeps a healthy follower in the ISR between two status updates.
	replicaLagMin = time.Second
	checkEveryMin = 100 * time.Millisecond
)

// lagTicks is for how long a follower that had everything counts as in sync.
func (t Timing) lagTicks() int {
	if t.ReplicaLag == 0 {
		return syncTicks
	}
	return int(max(t.ReplicaLag, replicaLagMin) / tickLength)
}

// tendEvery is the time until the next check of retention and compaction. Configs can
// only shorten it: disk space must come back within a minute of expiry.
func (p *part) tendEvery() time.Duration {
	if every := p.config.Load().Timing.CheckEvery; every > 0 {
		return min(p.TendEvery, max(every, checkEveryMin))
	}
	return p.TendEvery
}

func (p *part) producerExpiry() time.Duration {
	return period.ProducerExpiry.Of(cmp.Or(p.config.Load().Timing.ProducerExpiry, p.ProducerExpiry))
}

// set reads one broker config; other names are left alone.
func (t *Timing) set(name, text string) error {
	var to *time.Duration
	switch name {
	case "producer.id.expiration.ms":
		to = &t.ProducerExpiry
	case "replica.lag.time.max.ms":
		to = &t.ReplicaLag
	case "log.retention.check.interval.ms", "log.cleaner.backoff.ms", "producer.id.expiration.check.interval.ms":
		to = &t.CheckEvery
	default:
		return nil
	}
	d, err := milliseconds(text)
	if d == Unlimited {
		d = 1 << 62
	}
	if name == "log.retention.check.interval.ms" {
		t.RetentionCheck = period.Retention.Of(d)
	}
	if d = max(d, time.Millisecond); *to == 0 || d < *to {
		*to = d
	}
	return err
}

// Tiering are a topic's configs for tiered storage.
type Tiering struct {
	Enabled      bool // remote.storage.enable
	CopyDisabled bool // remote.log.copy.disable

	localAge, localBytes, lagAge, lagBytes override
}

// override is a limit that follows another one unless it is set.
type override struct {
	set   bool
	value int64
}

// set reads one config; other names are left alone.
func (t *Tiering) set(name, text string) (err error) {
	number := func(inherit int64) (o override) {
		o.value, err = strconv.ParseInt(text, 10, 64)
		if o.set = o.value != inherit; err == nil && strings.HasSuffix(name, ".ms") {
			age, _ := periodOf(period.LocalRetention, text)
			o.value = int64(age)
		}
		return o
	}
	switch name {
	case "remote.storage.enable":
		t.Enabled = strings.EqualFold(text, "true")
	case "remote.log.copy.disable":
		t.CopyDisabled = strings.EqualFold(text, "true")
	case "local.retention.ms":
		t.localAge = number(-2)
	case "local.retention.bytes":
		t.localBytes = number(-2)
	case "remote.copy.lag.ms":
		t.lagAge = number(-1)
	case "remote.copy.lag.bytes":
		t.lagBytes = number(-1)
	}
	return err
}

func overridden(r partitionlog.Retention, age, bytes override) partitionlog.Retention {
	if age.set {
		r.Age = time.Duration(age.value)
	}
	if bytes.set {
		r.Bytes = bytes.value
	}
	return r
}

// localRetention is how long tiered records also stay on the disk.
func (c *Config) localRetention() partitionlog.Retention {
	return overridden(c.retention(), c.Tiering.localAge, c.Tiering.localBytes)
}

// copyLag is how long records wait for their upload.
func (c *Config) copyLag() partitionlog.Retention {
	return overridden(c.localRetention(), c.Tiering.lagAge, c.Tiering.lagBytes)
}
