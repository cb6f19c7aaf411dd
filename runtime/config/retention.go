package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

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
