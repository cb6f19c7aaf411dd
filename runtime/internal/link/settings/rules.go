package settings

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/internal/text/shellword"
	"github.com/sluicehq/sluice/topologies/configs"
)

// rule reports whether every client that works with the source's value of a config works with the one here.
type rule func(source, here string) bool

// rules has the broker configs that a client can rely on.
var rules = byName([]ruleGroup{
	{equal, []string{
		"log.cleanup.policy", "log.message.timestamp.type", "errors.deadletterqueue.topic.name.prefix",
		"group.share.delivery.count.limit", "max.connections.per.ip.overrides",
		authorizer, "principal.builder.class", "ssl.client.auth", "ssl.principal.mapping.rules",
		"sasl.kerberos.principal.to.local.rules", "sasl.kerberos.service.name", "sasl.server.callback.handler.class",
		"sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.jwks.endpoint.url", "sasl.oauthbearer.jwt.validator.class",
		"sasl.oauthbearer.scope.claim.name", "sasl.oauthbearer.sub.claim.name",
	}},
	{notLower, []string{
		"transaction.max.timeout.ms", "transactional.id.expiration.ms", "producer.id.expiration.ms",
		"message.max.bytes", "max.decompressed.message.bytes", "socket.request.max.bytes",
		"log.message.timestamp.after.max.ms", "log.message.timestamp.before.max.ms",
		"log.retention.ms", "log.retention.bytes", "log.cleaner.delete.retention.ms", "log.cleaner.min.compaction.lag.ms",
		"default.replication.factor", "offsets.retention.minutes", "offset.metadata.max.bytes",
		"group.max.session.timeout.ms", "group.max.size",
		"group.consumer.session.timeout.ms", "group.consumer.max.size", "group.consumer.max.heartbeat.interval.ms", "group.consumer.max.session.timeout.ms",
		"group.share.session.timeout.ms", "group.share.max.size", "group.share.max.heartbeat.interval.ms", "group.share.max.session.timeout.ms",
		"group.share.record.lock.duration.ms", "group.share.max.record.lock.duration.ms", "group.share.max.share.sessions",
		"group.share.max.delivery.count.limit", "group.share.max.partition.max.record.locks",
		"group.streams.session.timeout.ms", "group.streams.max.size", "group.streams.max.heartbeat.interval.ms", "group.streams.max.session.timeout.ms",
		"group.streams.num.standby.replicas", "group.streams.max.standby.replicas", "group.streams.max.assignment.interval.ms",
		"max.connections", "max.connections.per.ip", "max.connection.creation.rate", "connections.max.idle.ms",
		"sasl.server.max.receive.size", "sasl.oauthbearer.clock.skew.seconds", "delegation.token.expiry.time.ms", "delegation.token.max.lifetime.ms",
	}},
	{notHigher, []string{
		"log.cleaner.max.compaction.lag.ms", "group.min.session.timeout.ms",
		"group.consumer.min.heartbeat.interval.ms", "group.consumer.min.session.timeout.ms",
		"group.share.min.heartbeat.interval.ms", "group.share.min.session.timeout.ms", "group.share.min.record.lock.duration.ms",
		"group.share.min.delivery.count.limit", "group.share.min.partition.max.record.locks",
		"group.streams.min.heartbeat.interval.ms", "group.streams.min.session.timeout.ms",
		"group.streams.min.assignment.interval.ms", "group.streams.min.task.offset.interval.ms",
	}},
	{notDisabled, []string{
		"auto.create.topics.enable", "delete.topic.enable", "errors.deadletterqueue.auto.create.topics.enable",
		"transaction.two.phase.commit.enable", "unstable.api.versions.enable",
		allowEveryone, "sasl.oauthbearer.allow.unverified.audience", "sasl.oauthbearer.allow.unverified.issuer",
	}},
	{notEnabled, []string{"log.cleaner.enable", "transaction.partition.verification.enable"}},
	{notShorter, []string{"connections.max.reauth.ms"}},
	{hasAllWithDefault, []string{"group.consumer.assignors"}},
	{hasAll, []string{mechanisms, superUsers, "sasl.oauthbearer.expected.audience"}},
	{hasAllOrAny, []string{"ssl.cipher.suites", "ssl.enabled.protocols"}},
	{nil, []string{ // clients notice another value, and work with it
		"num.partitions", "min.insync.replicas", "unclean.leader.election.enable", "compression.type", "remote.log.storage.system.enable",
		"fetch.max.bytes", "replica.selector.class", "group.initial.rebalance.delay.ms",
		"group.consumer.heartbeat.interval.ms", "group.consumer.migration.policy",
		"group.share.heartbeat.interval.ms", "group.share.assignors", "group.share.partition.max.record.locks",
		"group.streams.heartbeat.interval.ms", "group.streams.assignors", "group.streams.assignment.interval.ms",
		"group.streams.initial.rebalance.delay.ms", "group.streams.acceptable.recovery.lag", "group.streams.task.offset.interval.ms",
		"group.streams.rack.aware.assignment.tags", "group.streams.topology.description.plugin.class",
		"create.topic.policy.class.name", "alter.config.policy.class.name", "client.quota.callback.class",
		"ssl.engine.factory.class", "security.providers",
	}},
})

const (
	authorizer    = "authorizer.class.name"
	allowEveryone = "allow.everyone.if.no.acl.found"
	superUsers    = "super.users"
	mechanisms    = "sasl.enabled.mechanisms"
)

// unsafeDefaults are compared even if nobody has set them: applications rely on these defaults of
// some Kafka, and sluice has others.
var unsafeDefaults = []string{"auto.create.topics.enable", "num.partitions", "log.message.timestamp.after.max.ms"}

type ruleGroup struct {
	rule  rule
	names []string
}

func byName(groups []ruleGroup) map[string]rule {
	all := map[string]rule{}
	for _, group := range groups {
		for _, name := range group.names {
			all[name] = group.rule
		}
	}
	return all
}

func equal(source, here string) bool { return source == here }

func notLower(source, here string) bool {
	return limit(here, math.MaxInt64) >= limit(source, math.MaxInt64)
}

func notHigher(source, here string) bool { return limit(here, 0) <= limit(source, 0) }

// notShorter is for a time that is unlimited at 0.
func notShorter(source, here string) bool {
	return here == "0" || source != "0" && notLower(source, here)
}

// limit returns none for an empty or negative value.
func limit(text string, none int64) int64 {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
		return n
	}
	return none
}

func notDisabled(source, here string) bool { return source != "true" || here == "true" }

func notEnabled(source, here string) bool { return source == "true" || here != "true" }

func hasAll(source, here string) bool {
	members := func(list string) []string {
		if strings.HasPrefix(list, "User:") { // a principal may hold commas
			return strings.Split(list, ";")
		}
		return configs.Members(list)
	}
	return !slices.ContainsFunc(members(source), func(member string) bool { return !slices.Contains(members(here), member) })
}

// hasAllWithDefault is for a list whose first member is the default.
func hasAllWithDefault(source, here string) bool {
	first, _, _ := strings.Cut(source, ",")
	return strings.HasPrefix(here+",", first+",") && hasAll(source, here)
}

// hasAllOrAny is for a list that allows everything while it is empty.
func hasAllOrAny(source, here string) bool {
	return here == "" || source != "" && hasAll(source, here)
}

// placeholder stands for a value that cannot be printed as it is.
const placeholder = "VALUE"

// remedy says how to get the source's value here.
func remedy(name string, m mismatch) string {
	c, _ := configs.Broker.Find(baseName(name))
	text := m.source.text
	switch err := c.Check(text); {
	case c.Refused, c.Passive, c.Only != "":
		return "it cannot be changed: " + c.Why
	case c.Name == authorizer && text == "":
		return "give the clients their rights with sluice acl allow"
	case c.Sensitive:
		return "if they differ, restart every node with " + c.Name + "=" + placeholder + " in SLUICE_BROKER_CONFIGS"
	case m.source.hidden:
		return "look it up in the source's server.properties; if they differ, restart every node with " + startFlag(name, placeholder)
	case text == "" && c.ReadOnly:
		return "restart every node without it"
	case err != nil:
		return "it cannot be the same: " + servertext.OneLine(err.Error())
	case servertext.OneLine(text) != text:
		text = placeholder
	}
	if c.ReadOnly {
		return "restart every node with " + startFlag(name, text)
	}
	brokers := "--entity-default"
	if m.here.source == kmsg.ConfigSourceDynamicBrokerConfig { // which wins over that of all brokers
		brokers = "--entity-name " + m.brokerHere
	}
	if text == "" || strings.Contains(text, ",") {
		text = "[" + text + "]"
	}
	return "run: sluice kafka-configs --alter --entity-type brokers " + brokers + " --add-config " + shellword.Quote(servertext.OneLine(name)+"="+text)
}

// startFlag returns the arguments of sluice serve that set a config.
func startFlag(name, text string) string {
	switch name {
	case authorizer:
		return "--acls"
	case superUsers:
		return "--super-users " + shellword.Quote(text)
	case mechanisms:
		return "--sasl-mechanisms " + shellword.Quote(text)
	case "ssl.client.auth":
		if text != "none" {
			text += " --tls-ca FILE"
		}
		return "--tls-client-auth " + text
	case "group.initial.rebalance.delay.ms":
		return "--group-initial-rebalance-delay " + text + "ms"
	case "remote.log.storage.system.enable":
		return "--tier URL"
	}
	switch {
	case !strings.Contains(text, " "):
	case strings.Contains(text, `"`):
		text = "'" + text + "'"
	default:
		text = `"` + text + `"`
	}
	return "--broker-configs " + shellword.Quote(servertext.OneLine(name)+"="+text) + " (only the last such flag counts: put all configs in it, with spaces)"
}
