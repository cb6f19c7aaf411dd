package harness

import (
	"cmp"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Served is what other people's clients are run against: a node, or as many as
// SLUICE_NODES says.
type Served struct {
	Addr  string // of each, with commas
	Dir   string // for files of the test
	Nodes int
	Brokers
}

// Brokers are a node that stands alone, or a cluster.
type Brokers interface {
	CreateTopic(name string, partitions int32) // with a replica on each node
	KillLoop(times int, pause func() time.Duration) *Killer
	Stop()
}

// clusterBrokers are the nodes of a cluster, which are killed in turn.
type clusterBrokers struct{ *Cluster }

func (c clusterBrokers) CreateTopic(name string, partitions int32) {
	c.Create(name, partitions, int16(len(c.Others())))
}

func (c clusterBrokers) KillLoop(times int, pause func() time.Duration) *Killer {
	all := c.Others()
	return startKiller(c.T, times, pause, func(n int) {
		all[n%len(all)].Kill()
		all[n%len(all)].Start()
	})
}

func (c clusterBrokers) Stop() { c.StopAll() }

func ServeClients(t *testing.T) Served {
	t.Helper()
	n, err := strconv.Atoi(cmp.Or(os.Getenv("SLUICE_NODES"), "1"))
	if err != nil || n < 1 {
		t.Fatalf("SLUICE_NODES=%s: want a number of nodes", os.Getenv("SLUICE_NODES"))
	}
	if n > 1 {
		c := NewCluster(t, ClusterSettings{Nodes: n, Args: []string{"--auto-create-topics"}})
		return Served{Addr: strings.Join(c.Seeds(), ","), Dir: WorkDir(t), Nodes: n, Brokers: clusterBrokers{c}}
	}
	k := NewKafkaNode(t, "--auto-create-topics")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(k.Messages())
		}
	})
	return Served{Addr: k.Addr, Dir: k.Dir, Nodes: 1, Brokers: k}
}

// TestedClient is a Kafka client that was run against a node: by the tests in this
// package, or by its own.
type TestedClient struct {
	Name, Version string
	Runs          string
	Test          string // its tests begin so; "": its own tests were run against a node, by hand
	Jar           string // below $SLUICE_JAVA
	Pinned        string // another file that names its version
}

// TestedClients are those that have been seen to pass.
var TestedClients = []TestedClient{
	{
		Name: "franz-go", Version: "1.22.6", Test: "TestFranzGosOwnTestsPass",
		Runs: "all tests of its own `pkg/kgo` except one that logs in with an unsigned OAuth token and one that also skips itself against Kafka 4, " +
			"in plaintext and, against one node, with SCRAM and over mutual TLS with ACLs (less one test that sets its own dialer); its group and transaction ETL tests while the node is killed with `-9`",
	},
	{
		Name: "kcat with librdkafka", Version: "1.7.1 with 2.0.2", Test: "TestKcat",
		Runs: "every compression, headers, offsets by number, tail and time, idempotence, transactions, large messages, groups with each assignor",
	},
	{
		Name: "Java `kafka-clients`", Version: "4.4.0", Test: "TestJavaApplicationsRun", Jar: "tools/kafka-clients-4.4.0.jar",
		Runs: "administration, every compression, groups, consume-transform-produce in transactions with aborts, fencing",
	},
	{
		Name: "Java `kafka-clients`", Version: "2.8.2", Test: "TestJavaApplicationsRun", Jar: "old/kafka-clients-2.8.2.jar",
		Runs: "the same program",
	},
	{
		Name: "Kafka's tools", Version: "4.4.0", Test: "TestJava", Jar: "tools/kafka-tools-4.4.0.jar",
		Runs: "`kafka-topics`, `-configs`, `-console-producer`, `-console-consumer`, `-consumer-groups` (both protocols), `-groups`, `-get-offsets`, " +
			"`-delete-records`, `-log-dirs`, `-leader-election`, `-reassign-partitions --list`, `-features`, `-cluster`, `-broker-api-versions`, `-transactions`, " +
			"`-producer-perf-test`, `-consumer-perf-test`, `-verifiable-producer`, `-verifiable-consumer`, `-console-share-consumer`, `-share-groups`, " +
			"`-verifiable-share-consumer`, the transactional copier of Kafka's system tests with random aborts",
	},
	{
		Name: "Kafka's tools over SASL_SSL", Version: "4.4.0", Test: "TestJavaToolsManageUsersAndACLs", Jar: "tools/kafka-tools-4.4.0.jar",
		Runs: "`kafka-acls`, `kafka-configs` for SCRAM credentials and quotas, and the console producer and consumer with and without their ACLs",
	},
	{
		Name: "Kafka Streams", Version: "4.1.1", Test: "TestJavaStreams", Jar: "apps/kafka-streams-4.1.1.jar",
		Runs: "a counting application in two instances with `exactly_once_v2`, while the node and one of them are killed with `-9`",
	},
	{
		Name: "Kafka Connect", Version: "4.1.1", Test: "TestJavaConnect", Jar: "apps/connect-runtime-4.1.1.jar",
		Runs: "two workers with `exactly.once.source.support`, from a file into a topic and into another file, while the node is killed with `-9`",
	},
	{
		Name: "MirrorMaker 2", Version: "4.1.1", Test: "TestJavaMirrorMaker", Jar: "apps/connect-mirror-4.1.1.jar",
		Runs: "topics, and the offsets of groups, from one node to another; with `sync.topic.acls.enabled=false`",
	},
	{
		Name: "Java `kafka-clients` and Kafka's tools", Version: "4.4.0",
		Runs: "[Kafka's own 790 cluster tests](../../e2e/kafkasuite/README.md) of clients and tools. 599 pass, 137 need Kafka's JVM or internals, and 54 meet [a difference](differences.md)",
	},
	{
		Name: "Kafka Streams", Version: "4.4.0",
		Runs: "253 of [its own 357 cluster tests](../../e2e/kafkasuite/README.md). 241 pass, 11 need Kafka's JVM, internals or compiler, and 1 expects Kafka's wording of an error",
	},
	{
		Name: "Python `kafka-python`", Version: "2.0.2, 2.3.2, 3.0.11",
		Runs: "its own integration tests except SASL, TLS, ACLs, the KRaft quorum, and one in 2.0.2 that expects the first request about a group to fail",
	},
	{
		Name: "Python `aiokafka`", Version: "0.14.0",
		Runs: "its own tests except SASL, TLS, ACLs, and one that needs broker id 0",
	},
	{
		Name: "Python `confluent-kafka`", Version: "2.16.2",
		Runs: "its own integration tests except SASL, SCRAM, ACLs and two for older schema registries: the registry and its serializers, producers, transactions, consumers of both group protocols, " +
			"share consumers, administration",
	},
	{
		Name: "JavaScript `kafkajs`", Version: "2.2.4",
		Runs: "its own tests of consumers, producers and administration except SASL, TLS, ACLs, broker id 0, and what Kafka 4 removed",
	},
	{
		Name: "JavaScript `@platformatic/kafka`", Version: "2.9.0",
		Runs: "its own tests of all APIs, of producers, consumers and administration except SASL, TLS, ACLs, and those that expect Kafka's paths, messages or order of quotas",
	},
	{
		Name: "librdkafka", Version: "2.15.0",
		Runs: "its own tests against a broker, with both group protocols, share groups and socket faults, " +
			"except those of the next row, and one that expects topics matched by a pattern to be assigned later than others; with `--group-initial-rebalance-delay 3s`, which they rely on",
	},
	{
		Name: "librdkafka, secured", Version: "2.15.1", Test: "TestLibrdkafkasOwnSecurityTestsPass", Pinned: "peers/librdkafka.sh",
		Runs: "its own tests of denied topics (0109, 0115, 0119); over `SASL_SSL`, of administration with ACLs and SCRAM users (0081), credentials (0064, 0135) " +
			"and re-authentication by SCRAM and OAuth (0142); of client certificates (0097), required ones only with TLS 1.2, whose alerts it expects; " +
			"of OIDC (0126) only the client credentials grant, as the rest is about how the client gets a token",
	},
	{
		Name: "Sarama", Version: "1.60.1",
		Runs: "its own functional tests of producers, transactions, consumers and groups, against five nodes behind a proxy, some of them stopped or cut off",
	},
	{
		Name: "segmentio `kafka-go`", Version: "0.4.50",
		Runs: "its own tests except those of the next row, and one that relies on duplicate records",
	},
	{
		Name: "segmentio `kafka-go`, secured", Version: "0.4.50", Test: "TestKafkaGosOwnSecurityTestsPass", Pinned: "secure/suites_test.go",
		Runs: "its own tests of PLAIN, SCRAM-SHA-256 and -512, SCRAM users and ACLs, and of TLS through a proxy of its own",
	},
}
