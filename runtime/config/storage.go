package config

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/sluicehq/sluice/topologies/configs"
)

const cleanupPolicy = "log.cleanup.policy"

// retentionLimits returns the broker configs that decide what is deleted, each with its synonyms.
func retentionLimits() [][]configs.Synonym {
	limits := [][]configs.Synonym{{{Name: "offsets.retention.minutes"}}}
	for _, name := range []string{"cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms"} {
		c, _ := configs.Topic.Find(name)
		limits = append(limits, c.Synonyms)
	}
	return limits
}

// keepRetention applies a limit of the replaced broker-configs, strongest first, if given omits it
// and it keeps more than what would apply. That deletes nothing early, whether the user expects a
// merge or a replacement.
func (k *Kafka) keepRetention(given map[string]string, replaced []Origin) error {
	omitted := slices.DeleteFunc(retentionLimits(), func(limit []configs.Synonym) bool {
		_, setBy := limitIn(given, limit)
		return setBy != ""
	})
	for _, o := range replaced {
		values, err := configs.AtStart(o.Value)
		if err != nil {
			return fmt.Errorf("%s (%s): %w", o.Name, o.From, err)
		}
		for i, limit := range omitted {
			value, setBy := limitIn(values, limit)
			if setBy == "" {
				continue
			}
			omitted[i] = nil // weaker places do not count
			name := limit[0].Name
			switch current, _ := limitIn(k.Configs, limit); {
			case keepsAsMuch(name, current, value):
			case keepsAsMuch(name, value, current):
				k.set(name, value)
				k.Replaced = slices.DeleteFunc(k.Replaced, func(r Origin) bool { return r.Name == setBy && r.From == o.From })
			default:
				return fmt.Errorf("%s (%s): a flag or variable replaces it, which changes %s from %s to %s and may delete records; set %[3]s there too",
					o.Name, o.From, name, value, current)
			}
		}
	}
	return nil
}

// limitIn returns a limit in the unit of its first synonym. setBy is empty for the default.
func limitIn(values map[string]string, limit []configs.Synonym) (value, setBy string) {
	for _, s := range limit {
		if text, ok := values[s.Name]; ok {
			return s.Value(text), s.Name
		}
		value = s.Value(configs.Broker.Default(s.Name)) // the last synonym has it
	}
	return value, ""
}

// keepsAsMuch reports whether the value a of a config deletes nothing that b keeps.
func keepsAsMuch(name, a, b string) bool {
	if name == cleanupPolicy {
		return !slices.ContainsFunc(configs.Members(a), func(policy string) bool { return !slices.Contains(configs.Members(b), policy) })
	}
	return limitOrMax(a) >= limitOrMax(b)
}

func limitOrMax(text string) int64 {
	n, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64) // it has been validated
	if n < 0 {
		return math.MaxInt64
	}
	return n
}

// dataDisks reads directories as log.dirs lists them.
func dataDisks(n *Node, list string) error {
	n.Disks = nil
	for _, dir := range configs.Members(list) {
		absolute, err := filepath.Abs(dir)
		if err != nil {
			return err
		}
		n.Disks = append(n.Disks, absolute)
	}
	return nil
}

// Scrub is how a node verifies its stored batches in the background.
type Scrub struct {
	Interval time.Duration // between the starts of two passes; 0: no scrub
	Rate     int64         // bytes a second; 0: the default
}

const (
	scrubIntervalMin = time.Second
	scrubRateMin     = 64 << 10
	scrubRateDefault = 8 << 20
)

// WithDefaults fills in Rate.
func (s Scrub) WithDefaults() Scrub {
	if s.Rate <= 0 {
		s.Rate = scrubRateDefault
	}
	return s
}

func scrubInterval(n *Node, text string) error {
	d, err := time.ParseDuration(text)
	if err != nil || d != 0 && d < scrubIntervalMin {
		return fmt.Errorf("%q is not a duration of at least %v, such as 24h, or 0 for no scrub", text, scrubIntervalMin)
	}
	n.Scrub.Interval = d
	return nil
}

func scrubRate(n *Node, text string) (err error) {
	if n.Scrub.Rate, err = memorySize(text, 0); err != nil || n.Scrub.Rate < scrubRateMin {
		return fmt.Errorf("%q is not a number of bytes a second of at least %s, such as 8MiB; scrub-interval 0 turns the scrub off", text, humanize.IBytes(scrubRateMin))
	}
	return nil
}

// Tier is where tiered topics keep their older records.
type Tier struct {
	URL               string // "": the node has no tier
	Principal, Keytab string // for HDFS with Kerberos
	Compress          bool
	Interval          time.Duration // 0: the default
	ScrubInterval     time.Duration // 0: no scrub
	// Backup keeps the whole cluster in the store, and a deleted topic for BackupGrace.
	Backup      bool
	BackupGrace time.Duration
	// BackupGraceOmitted says that nobody has set BackupGrace, so the cluster keeps a longer one.
	BackupGraceOmitted bool
}

func tierCompression(n *Node, text string) error {
	if n.Tier.Compress = text == "zstd"; !n.Tier.Compress && text != "none" {
		return fmt.Errorf("%q is neither none nor zstd", text)
	}
	return nil
}

func tierInterval(n *Node, text string) (err error) {
	if n.Tier.Interval, err = time.ParseDuration(text); err != nil || n.Tier.Interval < time.Second {
		return fmt.Errorf("%q is not a duration of at least 1s, such as 5m", text)
	}
	return nil
}

func tierScrubInterval(n *Node, text string) error {
	var parsed Node
	err := scrubInterval(&parsed, text)
	n.Tier.ScrubInterval = parsed.Scrub.Interval
	return err
}
