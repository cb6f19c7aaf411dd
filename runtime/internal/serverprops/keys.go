package serverprops

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/configs"
	"github.com/sluicehq/sluice/topologies/flume"
)

// structural keys describe the node's place. They become settings, not broker configs.
var structural = []string{
	"advertised.listeners", "broker.id", "config.providers", "controller.listener.names", "controller.quorum.bootstrap.servers", "controller.quorum.voters",
	"inter.broker.listener.name", "listeners", "log.dir", "log.dirs", metadataDirKey, "node.id", "process.roles", "security.inter.broker.protocol",
	"sasl.mechanism.controller.protocol", "sasl.mechanism.inter.broker.protocol",
	// Removed in Kafka 3.0 or 4.0:
	"advertised.host.name", "advertised.port", "host.name", "port", "control.plane.listener.name",
}

// removed matches the keys of Kafka 0.8 to 3.9 that 4.0 dropped and that only tuned it.
var removed = regexp.MustCompile(`^(zookeeper\..*|password\.encoder\..*|broker\.id\.generation\.enable|reserved\.broker\.max\.id|` +
	`inter\.broker\.protocol\.version|log\.message\.(format\.version|downconversion\.enable|timestamp\.difference\.max\.ms)|` +
	`controlled\.shutdown\.(max\.retries|retry\.backoff\.ms)|controller\.message\.queue\.size|leader\.imbalance\.per\.broker\.percentage|` +
	`offsets\.commit\.required\.acks|quota\.(producer|consumer)\.default|auto\.include\.jmx\.reporter|replica\.lag\.max\.messages|` +
	`group\.coordinator\.new\.enable|group\.share\.enable)$`)

// foreign matches security keys that are common in brokers' files, and that no broker reads:
// a client's, and those from which container images make the real ones.
var foreign = regexp.MustCompile(`^(listener\.name\.[^.]+\.)?(security\.protocol|sasl\.mechanisms?|ssl\.(ca|key|certificate)\.location|ssl\.(keystore|truststore|key)\.(filename|credentials))$`)

// What keys look like, unlike a piece of a JAAS entry or of a PEM block.
var (
	keyForm  = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9_-]{0,30}(\.[a-zA-Z0-9_-]{1,40})+$`)
	wordForm = regexp.MustCompile(`^[a-z]{1,15}$`)
)

// classify gives each property its line, and keeps the values that count.
func (t *translation) classify(properties []flume.Property) {
	last := map[string]flume.Property{}
	for _, p := range properties {
		last[p.Key] = p
		t.Lines = append(t.Lines, &Line{Pos: p.Pos, Key: p.Key, Shown: masked, Verdict: Works})
	}
	providers := t.providers(last)
	afterSecret := false
	unknown := map[*Line]string{}
	for i, p := range properties {
		l, text := t.Lines[i], strings.TrimSpace(p.Value)
		c, known := configs.Broker.Find(p.Key)
		own := slices.Contains(structural, p.Key) || strings.HasPrefix(p.Key, "config.providers.")
		if !known && !own {
			if p.Key == zooKeeperKey || p.Key == zooKeeperACLKey {
				t.values[p.Key] = text
			}
			if !t.classifyForeign(l, afterSecret) {
				unknown[l] = text
			}
			afterSecret = afterSecret && l.Key == masked || topologies.IsSecret(l.Key) && l.Key != masked
			continue
		}
		if afterSecret = known && c.Sensitive || strings.Contains(p.Key, ".param."); !afterSecret {
			l.Shown = text
		}
		if winner := last[p.Key].Pos; winner != p.Pos {
			if winner.Line == 0 {
				t.noEffect(l, winner.File+" overrides it")
			} else {
				t.add(l, NoEffect, codeDiffers, topologies.Warning, fmt.Sprintf("%s is set again on line %d, which wins", p.Key, winner.Line), "remove one of them")
			}
			continue
		}
		if warning := textfile.Warning(p.Key, text); warning != "" {
			t.add(l, l.Verdict, codeDiffers, topologies.Warning, warning, "")
		}
		value, err := providers.resolve(text)
		switch {
		case err != nil && !own && l.Pos.Line == 0:
			t.cannotApply(l, p.Key, codeInvalid, p.Key+": "+err.Error(), "")
		case err != nil:
			t.fail(p.Key, p.Key+": "+err.Error(), "")
		case own:
			t.values[p.Key] = value
		default:
			config := *c
			config.Sensitive = c.Sensitive || value != text // a provider's value is not repeated
			t.classifyConfig(l, &config, value)
		}
	}
	for _, l := range t.Lines {
		if value, ok := unknown[l]; ok {
			t.classifyUnknown(l, value)
		}
	}
}

// classifyForeign reports whether it recognizes a line that is no broker config of today's Kafka.
func (t *translation) classifyForeign(l *Line, afterSecret bool) bool {
	switch {
	case l.Key == zooKeeperKey: // quorum says more
		l.Verdict = NoEffect
	case strings.HasPrefix(l.Key, "rsm.config."), strings.HasPrefix(l.Key, "rlmm.config."):
		t.noEffect(l, "tiered storage needs no plug-in: name the bucket or directory in --tier")
	case strings.HasPrefix(l.Key, "confluent."):
		t.noEffect(l, "it belongs to Confluent's broker")
	case removed.MatchString(l.Key):
		t.noEffect(l, "it belongs to ZooKeeper or to a Kafka before 4.0")
	case foreign.MatchString(l.Key):
		t.add(l, NoEffect, codeDiffers, topologies.Warning, l.Key+" is no broker config; Apache Kafka ignores it too", "listeners and "+protocolMapKey+" say what is secured")
	case l.Pos.Line > 0 && !keyForm.MatchString(l.Key) && (afterSecret || !wordForm.MatchString(l.Key)):
		l.Key = masked
		t.add(l, Unsupported, codeUnknown, topologies.Error, "this line is no broker config", `if it continues the line above, end that one with \; if it is a comment, begin it with #`)
	default:
		return false
	}
	return true
}

// classifyUnknown needs the values of all known keys.
func (t *translation) classifyUnknown(l *Line, value string) {
	_, _, config := splitKey(l.Key)
	kind, meant, hint := "config", "", "remove the line"
	if near := configs.Broker.Nearest(strings.ToLower(config)); near != "" {
		near = strings.TrimSuffix(l.Key, config) + near
		hint = fmt.Sprintf("did you mean %q?", near)
		if len(l.Key)-len(near) < 3 { // misspelt, rather than a plug-in's key that ends like it
			meant = t.lostRestriction(near, value)
		}
	}
	if meant != "" {
		kind = "security config"
	}
	t.cannotApply(l, meant, codeUnknown, fmt.Sprintf("unknown %s %q", kind, l.Key), hint)
}

// classifyConfig is more lenient than --broker-configs: see unapplied. An image may drop a
// variable, but a file with a malformed value starts no Kafka.
func (t *translation) classifyConfig(l *Line, c *configs.Config, value string) {
	value = t.adapt(l, c, value)
	err := c.Check(value)
	switch {
	case c.Name == "remote.log.storage.system.enable" && strings.EqualFold(value, "true") && t.in.Given["tier"] == "":
		t.add(l, NoEffect, codeDiffers, topologies.Warning, "tiered storage stays off until the tier is named",
			"add --tier s3://BUCKET/PREFIX or hdfs://NAMENODE/DIR with a new prefix, and keep the topics' configs; Kafka's own objects are not read (docs/kafka/tiered-storage.md#coming-from-kafka)")
		return
	case err == nil:
	case c.Only != "":
		t.add(l, NoEffect, codeDiffers, topologies.Warning, fmt.Sprintf("%s is always %s here: %s", l.Key, c.Only, c.Why), "")
		return
	case c.Refused && (value == "" || !mayProtect(l.Key)):
		t.noEffect(l, c.Why)
		return
	case c.Refused, c.Form != nil && strings.Contains(c.Name, ".class"):
		t.cannotApply(l, l.Key, codeUnsupported, err.Error(), "remove the line only if the node may run without what it enforces")
		return
	case l.Key == protocolMapKey, l.Pos.Line > 0 && malformed(c, value):
		t.fail(l.Key, err.Error(), "")
		return
	case value == "" && !configs.IsSecurity(l.Key):
		t.cannotApply(l, "", codeInvalid, l.Key+" is empty", "")
		return
	default:
		t.cannotApply(l, l.Key, codeInvalid, err.Error(), "")
		return
	}
	if c.Passive {
		t.noEffect(l, c.Why)
	}
	t.values[l.Key] = c.Plain(value)
	if c.Flag == "" {
		t.Configs[l.Key] = c.Plain(value)
	}
}
