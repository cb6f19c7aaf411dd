package settings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/topologies/configs"
)

// Difference is something that clients have at the source, and not here.
type Difference struct {
	// Name is that of the config or feature.
	Name string
	// Text is one printable line, with both values and the next step.
	Text string
	// Breaking says that a client which relies on it may fail, or lose data.
	Breaking bool
}

// Comparison holds every broker of the source against every broker here.
type Comparison struct {
	Source, Here []Broker
	// Standby leaves out what is set at run time for all brokers, which a standby copies.
	Standby bool
}

// Differences returns those of the broker configs.
func (c Comparison) Differences() (list []Difference) {
	if len(c.Source) == 0 || len(c.Here) == 0 {
		return nil
	}
	var names []string
	for _, b := range c.Source {
		for name := range b.values {
			if _, compared := rules[baseName(name)]; compared {
				names = append(names, name)
			}
		}
	}
	for _, name := range distinct(names) {
		if worst, found := c.worstMismatch(name); found {
			list = append(list, Difference{baseName(name), c.explain(name, worst), worst.breaking})
		}
	}
	return slices.Concat(list, c.missingProtocols(), c.plainUsers(), c.unknownConfigs())
}

// mismatch is a config's values on one broker of each cluster.
type mismatch struct {
	source, here value
	brokerHere   string
	breaking     bool
}

// worstMismatch prefers the source's most permissive value, which suits the clients of all its brokers.
func (c Comparison) worstMismatch(name string) (worst mismatch, found bool) {
	base := baseName(name)
	for _, theirs := range c.Source {
		source, has := theirs.values[name]
		copied := c.Standby && source.source == kmsg.ConfigSourceDynamicDefaultBrokerConfig
		if !has || copied || !source.isSet() && theirs.overrides(name) {
			continue
		}
		for _, ours := range c.Here {
			here := ours.valueFor(name, source)
			differs, breaking := compareValues(base, source, here)
			if base == allowEveryone || base == superUsers { // they count only where ACLs do
				differs = differs && theirs.values[authorizer].text != ""
				breaking = breaking && ours.values[authorizer].text != ""
			}
			if differs && (!found || breaking && (!worst.breaking || !rules[base](source.text, worst.source.text))) {
				worst, found = mismatch{source, here, ours.id, breaking}, true
			}
		}
	}
	return worst, found
}

// compareValues reports whether the operator should know of two values, and whether a client may fail.
func compareValues(name string, source, here value) (differs, breaking bool) {
	suits, standard := rules[name], configs.Broker.Default(name)
	switch {
	case source.hidden:
		return true, suits != nil && !here.isSet()
	case source.text == here.text:
		return false, false
	case !source.isSet() && here.text == standard && !slices.Contains(unsafeDefaults, name):
		return false, false
	case suits == nil, name == authorizer && here.text == "":
		return true, false
	case suits(source.text, here.text): // a restriction that somebody chose may be missed
		return source.isSet() && source.text != standard, false
	}
	return true, true
}

func (c Comparison) explain(name string, m mismatch) string {
	atSource := showValues(c.Source, func(b Broker) value { return b.values[name] })
	here := showValues(c.Here, func(b Broker) value { return b.valueFor(name, m.source) })
	text := fmt.Sprintf("broker config %s is %s at the source and %s here", servertext.OneLine(name), atSource, here)
	if onlyForNewTopics(name) {
		text += ", which matters for new topics"
	}
	if name == "min.insync.replicas" {
		return text + "; a write here always needs a majority of the replicas, so set it only if you need more"
	}
	if name == allowEveryone && m.here.text != "true" { // a link copies no grant on the cluster
		text += "; before you turn it on, add an ACL on this cluster itself, or everyone may administer it"
	}
	return text + "; " + remedy(name, m)
}

func onlyForNewTopics(name string) bool {
	return name == "num.partitions" || name == "default.replication.factor" ||
		slices.ContainsFunc(slices.Concat(topicBehaviour, topicTuning), func(ofTopic string) bool {
			c, _ := configs.Topic.Find(ofTopic)
			return c.Synonyms[0].Name == name
		})
}

// showValues names a broker for each value if they differ.
func showValues(brokers []Broker, valueOn func(Broker) value) string {
	var texts, located []string
	for _, b := range brokers {
		if text := valueOn(b).String(); !slices.Contains(texts, text) {
			texts = append(texts, text)
			located = append(located, fmt.Sprintf("%s (broker %s)", text, b.id))
		}
	}
	if len(texts) > 1 {
		texts = located
	}
	return servertext.OneLine(strings.Join(texts, " or "))
}

func (c Comparison) missingProtocols() []Difference {
	protocolsOf := func(brokers []Broker) string {
		var all []string
		for _, b := range brokers {
			all = append(all, b.protocols...)
		}
		return servertext.OneLine(strings.Join(distinct(all), ","))
	}
	source, here := protocolsOf(c.Source), protocolsOf(c.Here)
	if hasAll(source, here) {
		return nil
	}
	return []Difference{{Name: "listeners", Breaking: true, Text: fmt.Sprintf(
		"the listeners speak %s at the source and %s here; add those that clients use to --kafka, as PROTOCOL://HOST:PORT", source, here)}}
}

func (c Comparison) plainUsers() []Difference {
	if c.Standby || !slices.ContainsFunc(c.Source, func(b Broker) bool { return hasAll("PLAIN", b.values[mechanisms].text) }) {
		return nil
	}
	return []Difference{{Name: "sasl.jaas.config", Text: "the source hides the PLAIN users of its sasl.jaas.config, so they are not copied; create them with sluice user create"}}
}

// defaultQuotas were broker configs before Kafka 3.0.
var defaultQuotas = map[string]string{"quota.producer.default": "producer_byte_rate", "quota.consumer.default": "consumer_byte_rate"}

// internalPrefixes begin the names of configs that are not Kafka 4.4's, and that no client relies on.
var internalPrefixes = []string{
	"zookeeper.", "inter.broker.", "control.plane.", "controlled.shutdown.", "broker.id.", "reserved.broker.", "password.encoder.",
	"advertised.", "host.name", "port", "leader.imbalance.", "log.message.format.", "config.providers.", "rsm.config.", "rlmm.config.",
}

// unknownConfigs names what is set on an older or newer Kafka, or for a plug-in. Their values may be secrets.
func (c Comparison) unknownConfigs() (list []Difference) {
	var unknown []string
	for _, b := range c.Source {
		for name, v := range b.values {
			_, known := configs.Broker.Find(baseName(name))
			switch quota := defaultQuotas[name]; {
			case known, !v.isSet(), slices.ContainsFunc(internalPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) }):
			case quota != "" && !v.hidden:
				list = append(list, Difference{Name: name, Text: fmt.Sprintf(
					"broker config %s is %d at the source and unknown here; run: sluice kafka-configs --alter --entity-type clients --entity-default --add-config %s=%[2]d",
					name, limit(v.text, 0), quota)})
			default:
				unknown = append(unknown, name)
			}
		}
	}
	const namesPerLine = 6
	for names := range slices.Chunk(distinct(unknown), namesPerLine) {
		list = append(list, Difference{Name: "unknown", Text: "the source's brokers set configs that sluice does not have: " + servertext.OneLine(strings.Join(names, ", "))})
	}
	return list
}
