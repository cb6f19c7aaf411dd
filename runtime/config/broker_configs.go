package config

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/sluicehq/sluice/topologies/configs"
)

// masked stands for a secret.
const masked = "***"

func brokerConfigs(n *Node, v string) (err error) {
	if n.Kafka.Configs, err = configs.AtStart(v); err != nil {
		return err
	}
	for name, own := range map[string]string{
		"auto.create.topics.enable": "auto-create-topics", "num.partitions": "num-partitions", "default.replication.factor": "default-replication-factor",
	} {
		if _, given := n.Kafka.Configs[name]; given {
			return fmt.Errorf("%s is the setting %s", name, own)
		}
	}
	return nil
}

// mergeBrokerConfigs makes one value of broker-configs from several, the strongest first. A config also
// overrides the synonyms in weaker values, or their log.retention.ms would beat its log.retention.hours.
func mergeBrokerConfigs(places []Origin) (string, error) {
	var words []string
	overridden := map[string]bool{}
	for _, o := range places {
		values, err := configs.AtStart(o.Value)
		if err != nil {
			return "", fmt.Errorf("%s (%s): %w", o.Name, o.From, err)
		}
		for _, name := range slices.Sorted(maps.Keys(values)) {
			if !overridden[name] {
				words = append(words, name+"="+quoteConfig(values[name]))
			}
		}
		for name := range values {
			overridden[name] = true
			for _, synonym := range synonymsOf(name) {
				overridden[synonym.Name] = true
			}
		}
	}
	return strings.Join(words, " "), nil
}

// synonymsOf returns the broker configs that set the same default for topics as name does.
func synonymsOf(name string) []configs.Synonym {
	for _, c := range configs.Topic {
		if slices.ContainsFunc(c.Synonyms, func(s configs.Synonym) bool { return s.Name == name }) {
			return c.Synonyms
		}
	}
	return nil
}

// quoteConfig writes a value that configs.AtStart has read. One that needed quotes lacks one kind of them.
func quoteConfig(value string) string {
	switch {
	case !strings.ContainsFunc(value, unicode.IsSpace) && strings.IndexAny(value, `'"`) != 0:
		return value
	case strings.Contains(value, "'"):
		return `"` + value + `"`
	}
	return "'" + value + "'"
}

// withoutSecrets is the value of broker-configs as it may be shown. It refuses a secret
// in a flag, which every user of the machine can read in the process list.
func withoutSecrets(o Origin, given map[string]string) (string, error) {
	var words []string
	secrets := false
	for _, name := range slices.Sorted(maps.Keys(given)) {
		value := given[name]
		if c, known := configs.Broker.Find(name); known && c.Sensitive {
			if o.From == "flag" && isSecret(name, value) {
				return "", fmt.Errorf("%s is a secret, and other users can see flags: set it in %s or in the settings file", name, Variable(o.Name))
			}
			value, secrets = masked, true
		}
		words = append(words, name+"="+value)
	}
	if !secrets {
		return o.Value, nil
	}
	return strings.Join(words, " "), nil
}

var jaasSecret = regexp.MustCompile(`(?i)(password|secret|user_[^=\s]*)"?\s*=`)

// isSecret tells secrets from the other values that Kafka treats as passwords.
func isSecret(name, value string) bool {
	switch {
	case strings.HasSuffix(name, "sasl.jaas.config"):
		return jaasSecret.MatchString(value)
	case strings.HasSuffix(name, ".url"):
		return strings.Contains(value, "@")
	}
	return value != "" && !strings.Contains(name, ".certificate")
}

// keepSecurity adds the security configs in the broker-configs that a stronger place
// replaces, strongest first. Otherwise a flag for retention would turn ACLs off.
// The others are listed in Replaced; see keepRetention.
func (n *Node) keepSecurity(replaced []Origin) error {
	for _, o := range replaced {
		values, err := configs.AtStart(o.Value)
		if err != nil {
			return fmt.Errorf("%s (%s): %w", o.Name, o.From, err)
		}
		for _, name := range slices.Sorted(maps.Keys(values)) {
			switch _, set := n.Kafka.Configs[name]; {
			case set:
			case configs.IsSecurity(name):
				n.Kafka.set(name, values[name])
			default:
				n.Kafka.Replaced = append(n.Kafka.Replaced, Origin{Name: name, From: o.From})
			}
		}
	}
	return nil
}
