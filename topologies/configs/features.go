package configs

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var topicTiering = Table{
	{Name: "remote.storage.enable", Type: Boolean, Default: "false", Doc: "Whether older records move to the tier, the bucket or directory that --tier names."},
	{Name: "local.retention.bytes", Type: Long, Default: "-2", Min: -2, Max: math.MaxInt64, Synonyms: from("log.local.retention.bytes"),
		Doc: "How many bytes of a tiered partition stay on the disks; -2 is retention.bytes."},
	{Name: "local.retention.ms", Type: Long, Default: "-2", Min: -2, Max: math.MaxInt64, Synonyms: from("log.local.retention.ms"),
		Doc: "How long tiered records stay on the disks; -2 is retention.ms."},
	{Name: "remote.copy.lag.bytes", Type: Long, Default: "-1", Min: -1, Max: math.MaxInt64, Synonyms: from("log.remote.copy.lag.bytes"),
		Doc: "Records are uploaded once so many bytes follow them, or after remote.copy.lag.ms; -1 is the local retention."},
	{Name: "remote.copy.lag.ms", Type: Long, Default: "0", Min: -1, Max: math.MaxInt64, Synonyms: from("log.remote.copy.lag.ms"),
		Doc: "How long records wait before they may be uploaded; -1 is the local retention."},
	{Name: "remote.log.copy.disable", Type: Boolean, Default: "false",
		Doc: "Ends uploads; tiered records stay readable."},
	{Name: "remote.log.delete.on.disable", Type: Boolean, Default: "false",
		Doc: "Allows switching remote.storage.enable off, which deletes the tiered records."},
}

var brokerTiering = Table{
	{Name: "remote.log.storage.system.enable", Type: Boolean, Default: "false", ReadOnly: true, AtStart: true, Doc: "Whether the node has a tier; only --tier turns it on."},
	{Name: "log.local.retention.bytes", Type: Long, Default: "-2", Min: -2, Max: math.MaxInt64,
		Doc: "The default of local.retention.bytes."},
	{Name: "log.local.retention.ms", Type: Long, Default: "-2", Min: -2, Max: math.MaxInt64,
		Doc: "The default of local.retention.ms."},
	{Name: "log.remote.copy.lag.bytes", Type: Long, Default: "-1", Min: -1, Max: math.MaxInt64,
		Doc: "The default of remote.copy.lag.bytes."},
	{Name: "log.remote.copy.lag.ms", Type: Long, Default: "0", Min: -1, Max: math.MaxInt64,
		Doc: "The default of remote.copy.lag.ms."},
	{Name: "remote.fetch.max.wait.ms", Type: Int, Default: "500", Min: 1, Max: math.MaxInt32,
		Doc: "How long a fetch waits for the tier at least, unless it has other records."},
	{Name: "remote.list.offsets.request.timeout.ms", Type: Long, Default: "30000", Min: 1, Max: math.MaxInt64,
		Doc: "How long a lookup by time waits for the tier."},
	{Name: "remote.log.manager.copy.max.bytes.per.second", Type: Long, Default: longMax, Min: 1, Max: math.MaxInt64,
		Doc: "Limits a node's uploads to the tier."},
	{Name: "remote.log.manager.fetch.max.bytes.per.second", Type: Long, Default: longMax, Min: 1, Max: math.MaxInt64,
		Doc: "Limits a node's reads from the tier."},
}

// HostCounts parses a value of max.connections.per.ip.overrides, such as
// "proxy.example:5000,10.0.0.7:200".
func HostCounts(value string) (map[string]int, error) {
	counts := map[string]int{}
	for _, member := range Members(value) {
		at := strings.LastIndexByte(member, ':')
		count, err := strconv.ParseUint(strings.TrimSpace(member[at+1:]), 10, 31)
		if at < 1 || err != nil {
			return nil, fmt.Errorf("%q is not HOST:COUNT", member)
		}
		counts[strings.Trim(member[:at], "[] ")] = int(count)
	}
	return counts, nil
}

var hostCounts = &Form{
	Fits: func(value string) bool { _, err := HostCounts(value); return err == nil },
	Want: "a list of HOST:COUNT",
}

var brokerLogDirs = Table{
	{Name: "cordoned.log.dirs", Type: List, Empty: true,
		Doc: "The entries of log.dirs that get no new replicas, or * for all. Set it for one broker. A broker with all directories cordoned gets no new partitions."},
	{Name: "replica.alter.log.dirs.io.max.bytes.per.second", Type: Long, Default: longMax, Max: math.MaxInt64, Hidden: true,
		Doc: "Bytes a second that the node copies between its disks, also for sluice disk drain."},
}

// RegistryGuard is the config that protects the topic of the schema registry.
const RegistryGuard = "schema.registry.guard"

const strategyPackage = "io.confluent.kafka.serializers.subject."

var strategies = []string{strategyPackage + "TopicNameStrategy", strategyPackage + "RecordNameStrategy", strategyPackage + "TopicRecordNameStrategy"}

var topicSchemas = Table{
	{Name: "confluent.key.schema.validation", Type: Boolean, Default: "false", Doc: "Whether a key must have the id of a schema of its subject. Null keys pass."},
	{Name: "confluent.key.subject.name.strategy", Type: String, Default: strategies[0], Values: strategies, Doc: "How the subject of a key is named."},
	{Name: "confluent.value.schema.validation", Type: Boolean, Default: "false", Doc: "Whether a value must have the id of a schema of its subject. Tombstones pass."},
	{Name: "confluent.value.subject.name.strategy", Type: String, Default: strategies[0], Values: strategies, Doc: "How the subject of a value is named."},
	{Name: "schema.payload.validation", Type: Boolean, Default: "false",
		Doc: "Whether a key or value whose id is validated must also fit its schema. By itself it turns on the validation of values. Kafka has no such config."},
	{Name: RegistryGuard, Type: Boolean, Default: "false",
		Doc: "Set by the schema registry on its topic, which then cannot be deleted, get partitions or have another cleanup.policy than compact. Kafka has no such config."},
}

// IsOfSchemas reports whether name is a topic config of the schema registry or its validation.
func IsOfSchemas(name string) bool {
	_, ok := topicSchemas.Find(name)
	return ok
}

var topicThrottles = Table{
	{Name: "follower.replication.throttled.replicas", Type: List, Empty: true, Form: throttledReplicas,
		Doc: "The replicas that receive under follower.replication.throttled.rate while they are not in sync: PARTITION:BROKER,... or *."},
	{Name: "leader.replication.throttled.replicas", Type: List, Empty: true, Form: throttledReplicas,
		Doc: "The replicas that, as leaders, send under leader.replication.throttled.rate to those not in sync: PARTITION:BROKER,... or *."},
}

var brokerThrottles = Table{
	{Name: "follower.replication.throttled.rate", Type: Long, Default: longMax, Max: math.MaxInt64, Hidden: true,
		Doc: "Bytes a second that the node receives for the replicas in follower.replication.throttled.replicas."},
	{Name: "leader.replication.throttled.rate", Type: Long, Default: longMax, Max: math.MaxInt64, Hidden: true,
		Doc: "Bytes a second that the node sends from the replicas in leader.replication.throttled.replicas."},
	{Name: "reassignment.throttled.rate", Type: Long, Default: longMax, Min: 1, Max: math.MaxInt64, Shared: true,
		Doc: "Bytes a second that each node sends to, and receives for, the replicas that reassignments add. sluice cluster throttle sets it. Kafka has no such config."},
}

var replicaPair = regexp.MustCompile(`^[0-9]+:[0-9]+$`)

var throttledReplicas = &Form{
	Fits: func(value string) bool {
		members := Members(value)
		return slices.Equal(members, []string{"*"}) || !slices.ContainsFunc(members, func(m string) bool { return !replicaPair.MatchString(m) })
	},
	Want: "* or a list of PARTITION:BROKER such as 0:1,0:2",
}
