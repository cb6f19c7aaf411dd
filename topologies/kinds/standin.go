package kinds

import "strings"

// StandIn says how `sluice test` runs a kind without reaching production.
//
// Its lists hold names or patterns from the kind's Properties, separated by spaces. Numbers,
// booleans, enums, regular expressions and character sets are kept unless they are listed.
// Any other property must be listed, unless another kind runs instead.
type StandIn struct {
	// Name is one of those in cmd/sluice/internal/topotest/standin/rules.go. Without one, an http
	// source runs instead of a source and a collector instead of a sink; anything else runs as it is.
	Name string
	Keep string // harmless
	Drop string // left out, and reported: credentials, TLS, other servers
	Set  string // given new values by the stand-in
}

// Lists of properties that the stand-ins of several kinds share.
const (
	tlsNames = " ssl keystore keystore-password keystore-type truststore truststore-password truststore-type " +
		"verify-hostname trust-all-certs exclude-protocols include-protocols "
	syslogNames = " keepFields clientIPHeader clientHostnameHeader format.regex format.search format.replace format.dateFormat "
	fileDirs    = "checkpointDir dataDirs backupCheckpointDir useDualCheckpoints"
	// kafkaServers includes the old names.
	kafkaServers = "kafka.bootstrap.servers brokerList zookeeperConnect migrateZookeeperOffsets " +
		"kafka.producer.bootstrap.servers kafka.consumer.bootstrap.servers "
	kafkaClients = "kafka.producer.* kafka.consumer.*"
)

// kafkaTuning are the client settings that name no server, file, class or credential.
var kafkaTuning = func() string {
	var names []string
	for name := range strings.FieldsSeq(`client.id request.timeout.ms retry.backoff.ms retry.backoff.max.ms metadata.max.age.ms
		acks compression.type linger.ms batch.size max.request.size enable.idempotence transactional.id transaction.timeout.ms
		retries delivery.timeout.ms max.in.flight.requests.per.connection max.block.ms partitioner.ignore.keys
		group.id group.instance.id group.protocol auto.offset.reset enable.auto.commit session.timeout.ms heartbeat.interval.ms
		max.poll.interval.ms max.poll.records fetch.min.bytes fetch.max.bytes max.partition.fetch.bytes fetch.max.wait.ms isolation.level`) {
		names = append(names, "kafka.producer."+name, "kafka.consumer."+name)
	}
	return " " + strings.Join(names, " ")
}()
