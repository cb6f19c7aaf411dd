package e2e

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// served is what other people's clients are run against: a node, or as many as
// SLUICE_NODES says.
type served struct {
	addr  string // of each, with commas
	dir   string // for files of the test
	nodes int
	brokers
}

// brokers are a node that stands alone, or a cluster.
type brokers interface {
	createTopic(name string, partitions int32) // with a replica on each node
	killLoop(times int, pause func() time.Duration) *killer
	stop()
}

// clusterBrokers are the nodes of a cluster, which are killed in turn.
type clusterBrokers struct{ *cluster }

func (c clusterBrokers) createTopic(name string, partitions int32) {
	c.create(name, partitions, int16(len(c.others())))
}

func (c clusterBrokers) killLoop(times int, pause func() time.Duration) *killer {
	all := c.others()
	return startKiller(c.t, times, pause, func(n int) {
		all[n%len(all)].kill()
		all[n%len(all)].start()
	})
}

func (c clusterBrokers) stop() { c.stopAll() }

func serveClients(t *testing.T) served {
	t.Helper()
	n, err := strconv.Atoi(cmp.Or(os.Getenv("SLUICE_NODES"), "1"))
	if err != nil || n < 1 {
		t.Fatalf("SLUICE_NODES=%s: want a number of nodes", os.Getenv("SLUICE_NODES"))
	}
	if n > 1 {
		c := newCluster(t, clusterSettings{nodes: n, args: []string{"--auto-create-topics"}})
		return served{addr: strings.Join(c.seeds(), ","), dir: workDir(t), nodes: n, brokers: clusterBrokers{c}}
	}
	k := newKafkaNode(t, "--auto-create-topics")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(k.messages())
		}
	})
	return served{addr: k.addr, dir: k.dir, nodes: 1, brokers: k}
}

// client is a Kafka client that was run against a node: by the tests in this
// package, or by its own.
type client struct {
	name, version string
	runs          string
	test          string // its tests begin so; "": its own tests were run against a node, by hand
	jar           string // below $SLUICE_JAVA
	pinned        string // another file that names its version
}

// testedClients are those that have been seen to pass.
var testedClients = []client{
	{
		name: "franz-go", version: "1.22.4", test: "TestFranzGosOwnTestsPass",
		runs: "all tests of its own `pkg/kgo` except one that logs in with an unsigned OAuth token and one that also skips itself against Kafka 4, " +
			"in plaintext and, against one node, with SCRAM and over mutual TLS with ACLs (less one test that sets its own dialer); its group and transaction ETL tests while the node is killed with `-9`",
	},
	{
		name: "kcat with librdkafka", version: "1.7.1 with 2.0.2", test: "TestKcat",
		runs: "every compression, headers, offsets by number, tail and time, idempotence, transactions, large messages, groups with each assignor",
	},
	{
		name: "Java `kafka-clients`", version: "4.1.1", test: "TestJavaApplicationsRun", jar: "tools/kafka-clients-4.1.1.jar",
		runs: "administration, every compression, groups, consume-transform-produce in transactions with aborts, fencing",
	},
	{
		name: "Java `kafka-clients`", version: "2.8.2", test: "TestJavaApplicationsRun", jar: "old/kafka-clients-2.8.2.jar",
		runs: "the same program",
	},
	{
		name: "Kafka's tools", version: "4.1.1", test: "TestJava", jar: "tools/kafka-tools-4.1.1.jar",
		runs: "`kafka-topics`, `-configs`, `-console-producer`, `-console-consumer`, `-consumer-groups` (both protocols), `-groups`, `-get-offsets`, " +
			"`-delete-records`, `-log-dirs`, `-leader-election`, `-reassign-partitions --list`, `-features`, `-cluster`, `-broker-api-versions`, `-transactions`, " +
			"`-producer-perf-test`, `-consumer-perf-test`, `-verifiable-producer`, `-verifiable-consumer`, `-console-share-consumer`, `-share-groups`, " +
			"`-verifiable-share-consumer`, the transactional copier of Kafka's system tests with random aborts",
	},
	{
		name: "Kafka's tools over SASL_SSL", version: "4.1.1", test: "TestJavaToolsManageUsersAndACLs", jar: "tools/kafka-tools-4.1.1.jar",
		runs: "`kafka-acls`, `kafka-configs` for SCRAM credentials and quotas, and the console producer and consumer with and without their ACLs",
	},
	{
		name: "Kafka Streams", version: "4.1.1", test: "TestJavaStreams", jar: "apps/kafka-streams-4.1.1.jar",
		runs: "a counting application in two instances with `exactly_once_v2`, while the node and one of them are killed with `-9`",
	},
	{
		name: "Kafka Connect", version: "4.1.1", test: "TestJavaConnect", jar: "apps/connect-runtime-4.1.1.jar",
		runs: "two workers with `exactly.once.source.support`, from a file into a topic and into another file, while the node is killed with `-9`",
	},
	{
		name: "MirrorMaker 2", version: "4.1.1", test: "TestJavaMirrorMaker", jar: "apps/connect-mirror-4.1.1.jar",
		runs: "topics, and the offsets of groups, from one node to another; with `sync.topic.acls.enabled=false`",
	},
	{
		name: "Python `kafka-python`", version: "2.0.2, 2.3.2, 3.0.11",
		runs: "its own integration tests except SASL, TLS, ACLs, the KRaft quorum, and one in 2.0.2 that expects the first request about a group to fail",
	},
	{
		name: "Python `aiokafka`", version: "0.14.0",
		runs: "its own tests except SASL, TLS, ACLs, and one that needs broker id 0",
	},
	{
		name: "Python `confluent-kafka`", version: "2.16.2",
		runs: "its own integration tests except SASL, SCRAM, ACLs and the schema registry: producers, transactions, consumers of both group protocols, " +
			"share consumers, administration",
	},
	{
		name: "JavaScript `kafkajs`", version: "2.2.4",
		runs: "its own tests of consumers, producers and administration except SASL, TLS, ACLs, broker id 0, and what Kafka 4 removed",
	},
	{
		name: "JavaScript `@platformatic/kafka`", version: "2.9.0",
		runs: "its own tests of all APIs, of producers, consumers and administration except SASL, TLS, ACLs, and those that expect Kafka's paths, messages or order of quotas",
	},
	{
		name: "librdkafka", version: "2.15.0",
		runs: "its own tests against a broker, with both group protocols, share groups and socket faults, " +
			"except those of the next row, and one that expects topics matched by a pattern to be assigned later than others; with `--group-initial-rebalance-delay 3s`, which they rely on",
	},
	{
		name: "librdkafka, secured", version: "2.15.1", test: "TestLibrdkafkasOwnSecurityTestsPass", pinned: "peers/librdkafka.sh",
		runs: "its own tests of denied topics (0109, 0115, 0119); over `SASL_SSL`, of administration with ACLs and SCRAM users (0081), credentials (0064, 0135) " +
			"and re-authentication by SCRAM and OAuth (0142); of client certificates (0097), required ones only with TLS 1.2, whose alerts it expects; " +
			"of OIDC (0126) only the client credentials grant, as the rest is about how the client gets a token",
	},
	{
		name: "Sarama", version: "1.60.1",
		runs: "its own functional tests of producers, transactions, consumers and groups, against five nodes behind a proxy, some of them stopped or cut off",
	},
	{
		name: "segmentio `kafka-go`", version: "0.4.50",
		runs: "its own tests except those of the next row, and one that relies on duplicate records",
	},
	{
		name: "segmentio `kafka-go`, secured", version: "0.4.50", test: "TestKafkaGosOwnSecurityTestsPass", pinned: "secured_suites_test.go",
		runs: "its own tests of PLAIN, SCRAM-SHA-256 and -512, SCRAM users and ACLs, and of TLS through a proxy of its own",
	},
}

const (
	readme       = "../docs/kafka-clients.md"
	clientsBegin = "<!-- clients: from e2e/clients_test.go; UPDATE_README=1 go test ./e2e -run Readme -->\n"
	clientsEnd   = "<!-- end of clients -->\n"
)

// The manual's table of clients is made of the list above.
func TestTheReadmesTableIsOfTheClientsTested(t *testing.T) {
	text, err := os.ReadFile(readme)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, ok := strings.Cut(string(text), clientsBegin)
	old, after, closed := strings.Cut(rest, clientsEnd)
	if !ok || !closed {
		t.Fatal("docs/kafka-clients.md has no place for the table")
	}
	var want strings.Builder
	want.WriteString("| client | version | what is run |\n|---|---|---|\n")
	for _, c := range testedClients {
		fmt.Fprintf(&want, "| %s | %s | %s |\n", c.name, c.version, c.runs)
	}
	if old == want.String() {
		return
	}
	if os.Getenv("UPDATE_README") == "" {
		t.Fatalf("the table in docs/kafka-clients.md is not that of the tests; UPDATE_README=1 writes it:\n%s", want.String())
	}
	if err := os.WriteFile(readme, []byte(before+clientsBegin+want.String()+clientsEnd+after), 0o644); err != nil {
		t.Fatal(err)
	}
}

// The list names the versions that are run, and tests that exist.
func TestTheClientsTestedAreOfTheVersionsRun(t *testing.T) {
	gomod, err := os.ReadFile("../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	pom, err := os.ReadFile("java/pom.xml")
	if err != nil {
		t.Fatal(err)
	}
	var tests strings.Builder
	for _, file := range []string{"kgo_test.go", "kcat_test.go", "java_test.go", "java_apps_test.go", "java_acls_test.go", "secured_suites_test.go"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		tests.Write(text)
	}
	for _, c := range testedClients {
		if c.test == "" {
			continue
		}
		if !strings.Contains(tests.String(), "\nfunc "+c.test) {
			t.Errorf("%s %s: there is no test %s", c.name, c.version, c.test)
		}
		switch {
		case c.name == "franz-go":
			if !strings.Contains(string(gomod), "\tgithub.com/twmb/franz-go v"+c.version+"\n") {
				t.Errorf("go.mod has another franz-go than %s", c.version)
			}
		case c.pinned != "":
			if text, err := os.ReadFile(c.pinned); err != nil || !strings.Contains(string(text), c.version) {
				t.Errorf("%s has no version %s (%v)", c.pinned, c.version, err)
			}
		case c.jar != "":
			if !strings.Contains(string(pom), ">"+c.version+"</kafka.") {
				t.Errorf("java/pom.xml has no %s", c.version)
			}
		default:
			runsKcatOf(t, c.version)
		}
	}
}

var kcatVersions = regexp.MustCompile(`Version (\S+) \(.*librdkafka (\S+)`)

// runsKcatOf compares with the kcat that is installed, if it is Debian's.
func runsKcatOf(t *testing.T, version string) {
	t.Helper()
	out, err := exec.Command("kcat", "-V").CombinedOutput()
	if err != nil {
		t.Log("kcat is not installed: its version is not compared")
		return
	}
	m := kcatVersions.FindStringSubmatch(string(out))
	if m == nil {
		t.Fatalf("what version is this? %s", out)
	}
	if got := m[1] + " with " + m[2]; got != version {
		t.Logf("this machine has kcat %s; docs/kafka-clients.md names %s", got, version)
	}
}
