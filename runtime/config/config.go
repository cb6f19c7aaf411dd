// Package config is a node's settings: their defaults, and what the file, the
// environment and the flags say instead, with the place each value came from.
package config

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// Node is what a node is started with.
type Node struct {
	Name           string
	Dir            string // where everything durable lies
	HTTP           string // the admin API's address; "" is only the socket in Dir
	Kafka          Kafka
	Cluster        Cluster
	Flush          string // always, interval:D or os
	ValueThreshold int64  // bytes; larger batches keep their bytes in segments
	MinFree        int64  // bytes that the volume must have left for a write; 0: as the store sees fit
	Drain          time.Duration
	AllowExec      bool
	AllowChaos     bool
	InsecurePublic bool
	LogLevel       string
	Memory         Memory
	Scrub          Scrub
	Tier           Tier
	HTTPHosts      []string // further host names under which the admin API answers
	InitialUsers   string   // a file of SCRAM verifiers, see sluice user create --initial-users
	HTTPAccess     HTTPAccess
	Audit          Audit
	// Disks are more directories for the segments of partitions, besides Dir.
	Disks []string
	// ServerProperties is nil unless Read was given such a file, or the variables of Kafka's images.
	ServerProperties *ServerProperties
	// InitialPasswords are further initial users, by name.
	InitialPasswords map[string]string

	// DelegationTokenKeyFile has the secret key of delegation tokens; "": the broker configs may.
	DelegationTokenKeyFile string
	// EncryptionKeyFile has the keys that encrypt Dir; "": it is not encrypted.
	EncryptionKeyFile string
	// PartitionMetrics is on, off or auto; "" is auto.
	PartitionMetrics string
	// JMXExporterMetrics adds series under the names of a Kafka broker's.
	JMXExporterMetrics bool
	// Fleet is the address that edge agents join; "" opens no port.
	Fleet string
	// Registry is where the built-in schema registry listens; "": nowhere.
	Registry string
	// SchemaRegistry is the URL of an outside registry to decode with. It may hold a password.
	SchemaRegistry   string `json:"-"`
	SchemaRegistryCA string
}

// Kafka is how a node serves topics.
type Kafka struct {
	Listen string // HOST:PORT, or several with names, see Listeners; "" opens no port
	// Always runs the broker without a port, too: for topologies with topics.
	Always    bool
	Advertise string // what clients are told, in the form of Listen; "" is Listen
	Node      int32  // the broker's number; 0: that at the end of the node's name, else 1
	Rack      string
	// AllowPublic is InsecurePublic for these listeners only.
	AllowPublic bool
	// AutoCreateTopics makes topics when clients first ask for them.
	AutoCreateTopics  bool
	NumPartitions     int64 // of topics that do not say
	ReplicationFactor int64
	// Clamp lowers replication factors to the nodes there are.
	Clamp bool
	// RebalanceDelay is how long an empty group waits for more members.
	RebalanceDelay time.Duration
	// OffsetsPartitions and TransactionsPartitions are what the topics of the
	// coordinators are made with.
	OffsetsPartitions, TransactionsPartitions int64
	// SkipValidation stores produced batches without reading their records.
	SkipValidation bool
	// NoZeroCopy copies all fetched records to the socket, also where sendfile could send them.
	NoZeroCopy bool
	// Configs are configs of brokers, by Kafka's names.
	Configs map[string]string
	// Replaced are the configs that do not apply because a stronger place sets broker-configs. They have no Value.
	Replaced []Origin
}

// setting is one of Node's fields under its name in flags, files and (in
// capitals, with SLUICE_ before it) the environment.
type setting struct {
	name, standard, meaning string
	set                     func(n *Node, text string) error
}

var settings = []setting{
	{"server-properties", "", "read the settings from this Apache Kafka server.properties; flags, the environment and --settings override it", func(*Node, string) error { return nil }},
	{"kafka-env", "false", "take the settings from KAFKA_* and KAFKA_CFG_* variables, if there are any, as the Kafka images of Apache, Confluent and Bitnami do; the image turns this on", truth(func(*Node) *bool { return new(bool) })},
	{"node", "n1", "the node's name", text(func(n *Node) *string { return &n.Name })},
	{"data", "", "the node's data directory", text(func(n *Node) *string { return &n.Dir })},
	{"disk", "", "a directory on another disk, for partitions; repeat the flag, or separate several with commas", dataDisks},
	{"http", "", "HOST:PORT of the admin API (port 0: any free one); empty: only the socket in the data directory",
		text(func(n *Node) *string { return &n.HTTP })},
	{"http-hosts", "", "extra host names that the admin API answers under, besides the node's and the machine's: a.example.com,b.example.com", httpHosts},
	{"http-tls", "false", "serve the admin API over HTTPS, with the node's certificate", truth(func(n *Node) *bool { return &n.HTTPAccess.TLS })},
	{"http-admins", "", "principals that may change the node over the admin API, besides super.users: \"User:alice;User:bob\"", principals(func(n *Node) *[]string { return &n.HTTPAccess.Admins })},
	{"http-readers", "", "principals that may read status and metrics; User:* is everyone who logs in, User:ANONYMOUS everyone", principals(func(n *Node) *[]string { return &n.HTTPAccess.Readers })},
	{"http-trust-owner", "auto", "make local programs of the node's user and of root, and the clients of their port forwards, admins over loopback without a login: true, false, or auto, which is true only without users", trustOwner},
	{"audit-log", "", "file of the audit log, stderr, or off; empty: audit/audit.log in the data directory if there is authentication or an authorizer", text(func(n *Node) *string { return &n.Audit.Log })},
	{"audit-log-size", "256MiB", "disk space for the audit log and its rotated files", auditLogSize},
	{"kafka", "", "HOST:PORT to listen on for Kafka clients (port 0: any free one); SASL_SSL://HOST:PORT for a secured listener; inside=HOST:PORT,outside=HOST:PORT for several; empty: no listener",
		text(func(n *Node) *string { return &n.Kafka.Listen })},
	{"kafka-advertise", "", "HOST:PORT that Kafka clients are told to connect to, or NAME=HOST:PORT for each of several listeners; empty: the address in --kafka", advertise},
	{"registry", "", "HOST:PORT of the built-in schema registry, such as 127.0.0.1:8081; empty: none", text(func(n *Node) *string { return &n.Registry })},
	{"schema-registry", "", "comma-separated URLs of an external schema registry, for decoding and validating records; empty: the built-in one", text(func(n *Node) *string { return &n.SchemaRegistry })},
	{"schema-registry-ca", "", "PEM file with the CA certificates that verify --schema-registry; empty: the system's CAs", text(func(n *Node) *string { return &n.SchemaRegistryCA })},
	{"cluster", "", "HOST:PORT to listen on for other nodes (port 0: any free one); empty: a standalone node", text(func(n *Node) *string { return &n.Cluster.Listen })},
	{"cluster-advertise", "", "HOST:PORT that other nodes are told to connect to (port 0: the one it listens on); empty: where the node listens", clusterAdvertise},
	{"cluster-direct", "on", "on: replicate over direct connections to the --cluster port; off: through the NATS servers, which uses more CPU", clusterDirect},
	{"cluster-lost-after", "10m", "how long a node may be down before its replicas are reassigned; set the same on every node", lostAfter},
	{"routes", "", "the --cluster addresses of other nodes: nats://HOST:PORT,nats://HOST:PORT", routes},
	{"bootstrap", "", "the initial nodes of a new cluster, the same on each of them: n1,n2,n3; empty: join an existing cluster", bootstrap},
	{"bootstrap-expect", "0", "create a new cluster only once this many nodes are connected, and all are empty; 1: the node has no peers, so a copy of its directory need not wait for any; 0: a majority of --bootstrap", within(0, 1000, func(n *Node) *int64 { return &n.Cluster.Expect })},
	{"nats-url", "", "URL of an external NATS server to use instead of the embedded one", text(func(n *Node) *string { return &n.Cluster.URL })},
	{"cluster-key", "", "file with the cluster's shared secret; with --nats-url, the file has the nkey seed for that server instead", text(func(n *Node) *string { return &n.Cluster.KeyFile })},
	{"nats-credentials", "", "NATS credentials file for --nats-url, as nsc writes it", text(func(n *Node) *string { return &n.Cluster.Credentials })},
	{"cluster-cert", "", "file with this node's certificate for TLS between nodes", text(func(n *Node) *string { return &n.Cluster.CertFile })},
	{"cluster-cert-key", "", "file with the private key of --cluster-cert", text(func(n *Node) *string { return &n.Cluster.CertKeyFile })},
	{"cluster-ca", "", "file with the CA certificates that verify other nodes", text(func(n *Node) *string { return &n.Cluster.CAFile })},
	{"cluster-crl", "", "file with certificate revocation lists for other nodes; reloaded when it changes", text(func(n *Node) *string { return &n.Cluster.CRLFile })},
	{"cluster-previous", "", "during the rolling restart that secures a cluster: the node's former --cluster, which stays open without TLS", text(func(n *Node) *string { return &n.Cluster.Previous.Listen })},
	{"cluster-previous-routes", "", "with --cluster-previous: the node's former --routes", previousRoutes},
	{"cluster-previous-key", "", "with --cluster-previous: the node's former --cluster-key, if it had one", text(func(n *Node) *string { return &n.Cluster.Previous.KeyFile })},
	{"fleet", "", "HOST:PORT to listen on for edge agents, always with TLS and credentials (port 0: any free one); empty: no listener", text(func(n *Node) *string { return &n.Fleet })},
	{"broker-id", "0", "the node's Kafka broker id; not set: the number at the end of its name (0 only in a cluster), else 1; that number also overrides a 0 here", brokerID},
	{"rack", "", "the node's rack, as Kafka's broker.rack", text(func(n *Node) *string { return &n.Kafka.Rack })},
	{"auto-create-topics", "false", "create topics when Kafka clients first ask for them", truth(func(n *Node) *bool { return &n.Kafka.AutoCreateTopics })},
	{"num-partitions", "4", "default number of partitions of a new topic (1 to 10000)", within(1, 10_000, func(n *Node) *int64 { return &n.Kafka.NumPartitions })},
	{"default-replication-factor", "0", "default replication factor; 0: 3 on three or more nodes, but 1 on fewer or if one node bootstrapped the cluster", within(0, 1000, func(n *Node) *int64 { return &n.Kafka.ReplicationFactor })},
	{"replication-factor-clamp", "false", "lower a replication factor to the number of nodes instead of rejecting it", truth(func(n *Node) *bool { return &n.Kafka.Clamp })},
	{"group-initial-rebalance-delay", "0s", "how long an empty consumer group waits for more members; Kafka waits 3s", duration(func(n *Node) *time.Duration { return &n.Kafka.RebalanceDelay })},
	{"offsets-topic-num-partitions", "8", "partitions of __consumer_offsets when it is created",
		within(1, 1000, func(n *Node) *int64 { return &n.Kafka.OffsetsPartitions })},
	{"transaction-state-log-num-partitions", "8", "partitions of __transaction_state when it is created",
		within(1, 1000, func(n *Node) *int64 { return &n.Kafka.TransactionsPartitions })},
	{"broker-configs", "", "broker configs by their Kafka names: \"log.retention.hours=24 super.users='User:CN=a b'\"; secrets only from the environment or the settings file", brokerConfigs},
	{"sasl-mechanisms", "", "comma-separated mechanisms of the SASL listeners, as in sasl.enabled.mechanisms: SCRAM-SHA-256, SCRAM-SHA-512, PLAIN, GSSAPI or OAUTHBEARER", saslMechanisms},
	{"initial-users", "", "file of users that the cluster imports once; sluice user create --initial-users writes it", text(func(n *Node) *string { return &n.InitialUsers })},
	{"delegation-token-key-file", "", "file with a secret that turns delegation tokens on, the same on every node; as delegation.token.secret.key", text(func(n *Node) *string { return &n.DelegationTokenKeyFile })},
	{"acls", "false", "check every Kafka request against the ACLs, and deny it unless one allows it", enableACLs},
	{"super-users", "", "principals that ACLs do not restrict: \"User:admin;User:ops\"", superUsers},
	{"tls-cert", "", "PEM file with the node's certificate chain for TLS listeners, or a PKCS12 or JKS keystore; reloaded when it changes", tlsCert},
	{"tls-key", "", "PEM file with the private key of --tls-cert; empty: the key is in the certificate's file", tlsKey},
	{"tls-client-auth", "", "whether clients of TLS listeners present a certificate: none, requested or required; empty: as ssl.client.auth says", tlsClientAuth},
	{"tls-ca", "", "file with the CA certificates that verify clients", tlsCA},
	{"tls-crl", "", "file with certificate revocation lists for clients; reloaded when it changes", tlsCRL},
	{"flush", "always", "fsync policy: always (before each acknowledgement), interval:D (at most D later), or os (interval:1s)", flush},
	{"store-value-threshold", "16384", "batches above this size are stored in segment files instead of the key-value store",
		number(func(n *Node) *int64 { return &n.ValueThreshold })},
	{"store-min-free", "0", "disk space that is reserved for metadata, offsets and deletions; 0: 500 MiB, less on a small volume",
		number(func(n *Node) *int64 { return &n.MinFree })},
	{"encryption-key-file", "", "file with the keys that encrypt the data directory and its backups; see sluice encryption init", text(func(n *Node) *string { return &n.EncryptionKeyFile })},
	{"memory-limit", "0", "memory that the process may use, such as 2GiB; 0: the cgroup's limit, else the machine's memory", memoryLimit},
	{"memory-budget", "0", "memory for clients' requests, responses and decompression; 0: a quarter of --memory-limit, at most 512MiB", memoryBudget},
	{"validate-batches", "true", "read the records of each produced batch and refuse a broken one, as Kafka does", negated(func(n *Node) *bool { return &n.Kafka.SkipValidation })},
	{"zero-copy-fetch", "true", "send large batches to plaintext consumers straight from the page cache, by sendfile (Linux)", negated(func(n *Node) *bool { return &n.Kafka.NoZeroCopy })},
	{"partition-metrics", "auto", "whether /metrics has series for each partition: on, off, or auto (on up to 1000 partitions in the cluster)", partitionMetrics},
	{"jmx-exporter-metrics", "false", "also serve broker metrics under the kafka_* names that Strimzi's JMX exporter rules give", truth(func(n *Node) *bool { return &n.JMXExporterMetrics })},
	{"tier", "", "where topics with remote.storage.enable keep their older records, the same on every node: s3://BUCKET/PREFIX, hdfs://NAMENODE/DIR or file:///DIR", text(func(n *Node) *string { return &n.Tier.URL })},
	{"tier-backup", "false", "back up the whole cluster to --tier: every topic, and all metadata, secrets included", truth(func(n *Node) *bool { return &n.Tier.Backup })},
	{"tier-backup-grace", "24h", "how long --tier-backup keeps a deleted topic, and goes on once no node has that flag", duration(func(n *Node) *time.Duration { return &n.Tier.BackupGrace })},
	{"tier-interval", "5m", "time between restore points; records that do not fill an object are uploaded to the tier after this time", tierInterval},
	{"tier-scrub-interval", "0", "how often all tiered objects are downloaded and verified, at --scrub-rate; 0: never", tierScrubInterval},
	{"tier-compression", "none", "compression in the tier for batches that producers did not compress: none or zstd", tierCompression},
	{"tier-principal", "", "Kerberos principal for a tier on HDFS; empty: the one in the ticket cache", text(func(n *Node) *string { return &n.Tier.Principal })},
	{"tier-keytab", "", "keytab file of --tier-principal", text(func(n *Node) *string { return &n.Tier.Keytab })},
	{"scrub-interval", "168h", "how often all stored batches are read back and verified in the background; 0: never", scrubInterval},
	{"scrub-rate", "8MiB", "maximum bytes per second that background verification reads", scrubRate},
	{"drain", "30s", "how long a whole stop may take; under 2s, it limits only the sinks", duration(func(n *Node) *time.Duration { return &n.Drain })},
	{"allow-exec", "false", "let configurations run commands (exec sources) and Java plugins", truth(func(n *Node) *bool { return &n.AllowExec })},
	{"allow-chaos", "false", "allow sluice chaos, sluice actor kill and sluice actor restart", truth(func(n *Node) *bool { return &n.AllowChaos })},
	{"insecure-public", "false", "allow unauthenticated listeners on addresses other than loopback",
		truth(func(n *Node) *bool { return &n.InsecurePublic })},
	{"log-level", "info", "debug, info, warn or error", level},
}

// Names are all settings, in their order.
func Names() []string {
	names := make([]string, len(settings))
	for i, s := range settings {
		names[i] = s.name
	}
	return names
}

// Meaning is the setting called name in a sentence, with its default.
func Meaning(name string) (meaning, standard string) {
	for _, s := range settings {
		if s.name == name {
			return s.meaning, s.standard
		}
	}
	return "", ""
}

// Variable is the environment's name of a setting: SLUICE_ALLOW_EXEC.
func Variable(name string) string {
	return "SLUICE_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

func known(name string) bool {
	return slices.Contains(Names(), name)
}

func text(field func(*Node) *string) func(*Node, string) error {
	return func(n *Node, v string) error {
		*field(n) = v
		return nil
	}
}

func number(field func(*Node) *int64) func(*Node, string) error {
	return func(n *Node, v string) error {
		i, err := strconv.ParseInt(v, 10, 64)
		if err != nil {
			i, err = memorySize(v, 0)
		}
		if err != nil || i < 0 {
			return fmt.Errorf("%q is not a number of bytes, such as 65536 or 2GiB", v)
		}
		*field(n) = i
		return nil
	}
}

func within(least, most int64, field func(*Node) *int64) func(*Node, string) error {
	return func(n *Node, v string) error {
		i, err := strconv.ParseInt(v, 10, 64)
		if err != nil || i < least || i > most {
			return fmt.Errorf("%q is not a number from %d to %d", v, least, most)
		}
		*field(n) = i
		return nil
	}
}

// advertise reads addresses that clients can connect to.
func advertise(n *Node, v string) error {
	n.Kafka.Advertise = v
	all, err := named(v)
	if err != nil {
		return err
	}
	for _, l := range all {
		if err := reachable(l.Listen); err != nil {
			return err
		}
	}
	return nil
}

func clusterAdvertise(n *Node, v string) error {
	n.Cluster.Advertise = v
	if v == "" {
		return nil
	}
	if host, ownPort := strings.CutSuffix(v, ":0"); ownPort && reachable(host+":1") == nil {
		return nil
	}
	return reachable(v)
}

// reachable refuses what is no address that somebody can connect to.
func reachable(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" {
		return fmt.Errorf("%q is not HOST:PORT", addr)
	}
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		return fmt.Errorf("%q is not an address that clients can connect to", addr)
	}
	if i, err := strconv.ParseUint(port, 10, 16); err != nil || i == 0 {
		return fmt.Errorf("%q has no port from 1 to 65535", addr)
	}
	return nil
}

func brokerID(n *Node, v string) error {
	i, err := strconv.ParseInt(v, 10, 32)
	if err != nil || i < 0 {
		return fmt.Errorf("%q is not a broker id: want 0 or more", v)
	}
	n.Kafka.Node = int32(i)
	return nil
}

// BrokerID is the node's number as a broker: what is set, or the number at the
// end of its name, or 1. In a cluster, a name that ends in 0 gives 1000000, which
// clients see as 0.
func (n Node) BrokerID() int32 {
	if n.Kafka.Node > 0 {
		return n.Kafka.Node
	}
	if i, ok := NumberOf(n.Name); ok && (i != brokerid.Zero || n.Cluster.On()) {
		return i
	}
	return 1
}

// Factor is how many replicas a topic has that does not say; 0: the cluster knows.
func (n Node) Factor() int16 {
	if n.Kafka.ReplicationFactor == 0 && !n.Cluster.On() {
		return 1
	}
	return int16(n.Kafka.ReplicationFactor)
}

func truth(field func(*Node) *bool) func(*Node, string) error {
	return func(n *Node, v string) error {
		b, err := strconv.ParseBool(v)
		if err != nil {
			return fmt.Errorf("%q is neither true nor false", v)
		}
		*field(n) = b
		return nil
	}
}

// negated is truth for a field that says the opposite of its setting.
func negated(field func(*Node) *bool) func(*Node, string) error {
	return func(n *Node, v string) error {
		err := truth(field)(n, v)
		*field(n) = !*field(n)
		return err
	}
}

func duration(field func(*Node) *time.Duration) func(*Node, string) error {
	return func(n *Node, v string) error {
		d, err := time.ParseDuration(v)
		if err != nil || d < 0 {
			return fmt.Errorf("%q is not a duration such as 30s", v)
		}
		*field(n) = d
		return nil
	}
}

func flush(n *Node, v string) error {
	n.Flush = v
	if v == "always" || v == "os" {
		return nil
	}
	if d, ok := strings.CutPrefix(v, "interval:"); ok {
		if every, err := time.ParseDuration(d); err == nil && every > 0 {
			return nil
		}
	}
	return fmt.Errorf("%q is not a flush policy: always, interval:D (interval:10ms) or os", v)
}

func level(n *Node, v string) error {
	switch v {
	case "debug", "info", "warn", "error":
		n.LogLevel = v
		return nil
	}
	return fmt.Errorf("%q is not a log level: debug, info, warn, error", v)
}

func partitionMetrics(n *Node, text string) error {
	if text != "auto" && text != "on" && text != "off" {
		return fmt.Errorf("%q is not auto, on or off", text)
	}
	n.PartitionMetrics = text
	return nil
}
