package kafka

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

func newJava(t *testing.T) *harness.Java {
	t.Helper()
	jars := harness.JavaJars(t)
	return &harness.Java{Served: harness.ServeClients(t), T: t, Jars: jars}
}

func TestJavaToolsAdministerTopics(t *testing.T) {
	j := newJava(t)
	replicas := fmt.Sprint(j.Nodes)
	j.Has("create", j.Tool(harness.TopicsTool, "--create", "--topic", "orders", "--partitions", "3", "--replication-factor", replicas, "--config", "retention.ms=86400000"), "Created topic orders.")
	j.Tool(harness.TopicsTool, "--create", "--topic", "orders", "--if-not-exists")
	j.Has("create again", j.Refused(harness.TopicsTool, "--create", "--topic", "orders"), "'orders' already exists", "TopicExistsException")
	j.Has("an unknown config", j.Refused(harness.TopicsTool, "--create", "--topic", "bad", "--config", "nonsense=1"), "nonsense")
	j.Has("too many replicas", j.Refused(harness.TopicsTool, "--create", "--topic", "bad", "--replication-factor", fmt.Sprint(j.Nodes+1)), "InvalidReplicationFactorException")
	out := j.Tool(harness.TopicsTool, "--describe", "--topic", "orders")
	j.Has("describe", out, "PartitionCount: 3 ReplicationFactor: "+replicas+" Configs: retention.ms=86400000", "Partition: 2 Leader:")
	if j.Nodes == 1 {
		j.Has("describe", out, "Partition: 2 Leader: 1 Replicas: 1 Isr: 1")
	}
	j.Tool(harness.TopicsTool, "--alter", "--topic", "orders", "--partitions", "5")
	j.Has("more partitions", j.Tool(harness.TopicsTool, "--describe"), "PartitionCount: 5")
	if out := j.Tool(harness.TopicsTool, "--describe", "--under-replicated-partitions"); strings.TrimSpace(out) != "" {
		t.Errorf("under-replicated: %s", out)
	}

	j.Tool(harness.ConfigsTool, "--alter", "--entity-type", "topics", "--entity-name", "orders", "--add-config", "max.message.bytes=2000000,cleanup.policy=[compact,delete]")
	j.Has("configs", j.Tool(harness.ConfigsTool, "--describe", "--entity-type", "topics", "--entity-name", "orders"), "cleanup.policy=compact,delete", "max.message.bytes=2000000", "retention.ms=86400000")
	j.Tool(harness.ConfigsTool, "--alter", "--entity-type", "topics", "--entity-name", "orders", "--delete-config", "cleanup.policy")
	j.Has("all configs", j.Tool(harness.ConfigsTool, "--describe", "--entity-type", "topics", "--entity-name", "orders", "--all"), "cleanup.policy=delete", "min.insync.replicas=1")
	j.Has("a broker's configs", j.Tool(harness.ConfigsTool, "--describe", "--entity-type", "brokers", "--entity-name", "1", "--all"), "auto.create.topics.enable=true")
	j.Tool(harness.ConfigsTool, "--alter", "--entity-type", "clients", "--entity-name", "c1", "--add-config", "consumer_byte_rate=1048576")
	j.Has("quotas", j.Tool(harness.ConfigsTool, "--describe", "--entity-type", "clients"), "Quota configs for client-id 'c1' are consumer_byte_rate=1048576.0")

	j.Has("log directories", j.Tool("LogDirsCommand", "--describe", "--topic-list", "orders"), `"partition":"orders-4"`)
	j.Tool("LeaderElectionCommand", "--election-type", "preferred", "--all-topic-partitions")
	j.Has("reassignments", j.Tool(harness.ReassignTool, "--list"), "No partition reassignments found.")
	j.Has("features", j.Tool("FeatureCommand", "describe"), "Feature: transaction.version SupportedMinVersion: 0 SupportedMaxVersion: 2 FinalizedVersionLevel: 2")
	j.Has("versions", j.Tool("BrokerApiVersionsCommand"), "Produce(0): 0 to 13", "(id: 1 rack: null isFenced: false)")
	j.Has("the cluster's id", j.Tool("ClusterTool", "cluster-id"), "Cluster ID:")
	j.Tool(harness.TopicsTool, "--delete", "--topic", "orders")
	if out := j.Tool(harness.TopicsTool, "--list", "--exclude-internal"); strings.TrimSpace(out) != "" {
		t.Errorf("after the deletion: %s", out)
	}
}

func TestJavaConsolesProduceAndConsume(t *testing.T) {
	j := newJava(t)
	want := harness.SortedLines(thousand())
	for _, codec := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		j.ToolWith(thousand(), harness.WriterTool, "--topic", codec, "--compression-codec", codec)
		if got := harness.SortedLines(j.Tool(harness.ReaderTool, "--topic", codec, "--from-beginning", "--max-messages", "1000")); !slices.Equal(got, want) {
			t.Errorf("%s: %d lines of 1000", codec, len(got))
		}
	}
	j.ToolWith("h1:a,h2:b|k1;v1\n", harness.WriterTool, "--topic", "h", "--reader-property", "parse.key=true", "--reader-property", "key.separator=;",
		"--reader-property", "parse.headers=true", "--reader-property", "headers.delimiter=|")
	if got := j.Tool(harness.ReaderTool, "--topic", "h", "--from-beginning", "--max-messages", "1", "--formatter-property", "print.key=true", "--formatter-property", "print.headers=true"); got != "h1:a,h2:b\tk1\tv1\n" {
		t.Errorf("key, headers, value: %q", got)
	}
	// What groups have committed is where they go on, in both protocols.
	for _, protocol := range []string{"classic", "consumer"} {
		read := func(n string) string {
			return j.Tool(harness.ReaderTool, "--topic", "none", "--group", protocol, "--command-property", "group.protocol="+protocol,
				"--command-property", "auto.offset.reset=earliest", "--max-messages", n)
		}
		first := read("600")
		if got := harness.SortedLines(first + read("400")); !slices.Equal(got, want) {
			t.Errorf("%s: the group read %d lines, not each of 1000 once", protocol, len(got))
		}
	}
	kept := 0
	for _, line := range harness.SortedLines(j.Tool(harness.OffsetsTool, "--topic", "__consumer_offsets")) {
		n := 0
		_, _ = fmt.Sscan(line[strings.LastIndex(line, ":")+1:], &n)
		kept += n
	}
	j.Has("what coordinators keep, as Kafka's formatter reads it", j.Tool(harness.ReaderTool, "--topic", "__consumer_offsets", "--from-beginning",
		"--max-messages", fmt.Sprint(kept), "--formatter", "org.apache.kafka.tools.consumer.OffsetsMessageFormatter"), `"group":"classic","topic":"none"`, `"group":"consumer"`)
}

func TestJavaToolsAdministerGroupsAndOffsets(t *testing.T) {
	j := newJava(t)
	j.Tool(harness.TopicsTool, "--create", "--topic", "orders", "--partitions", "1")
	j.ToolWith(thousand(), harness.WriterTool, "--topic", "orders")
	for _, protocol := range []string{"classic", "consumer"} {
		j.Tool(harness.ReaderTool, "--topic", "orders", "--group", protocol, "--from-beginning", "--max-messages", "1000", "--command-property", "group.protocol="+protocol)
	}
	for _, g := range []string{"classic", "consumer"} {
		j.Has("list", j.Tool(harness.GroupsTool, "--list"), g)
		j.Has("describe", j.Tool(harness.GroupsTool, "--describe", "--group", g), g+" orders 0 1000 1000 0")
		j.Has("describe the state", j.Tool(harness.GroupsTool, "--describe", "--group", g, "--state"), "Empty 0")
		j.Tool(harness.GroupsTool, "--describe", "--group", g, "--members", "--verbose")
		j.Has("reset", j.Tool(harness.GroupsTool, "--group", g, "--reset-offsets", "--to-offset", "300", "--topic", "orders", "--execute"), g+" orders 0 300")
		j.Has("after the reset", j.Tool(harness.GroupsTool, "--describe", "--group", g), g+" orders 0 300 1000 700")
		j.Has("reset by time, dry", j.Tool(harness.GroupsTool, "--group", g, "--reset-offsets", "--by-duration", "PT1H", "--all-topics", "--dry-run"), g+" orders 0 0")
		j.Has("delete offsets", j.Tool(harness.GroupsTool, "--group", g, "--delete-offsets", "--topic", "orders"), "orders 0 Successful")
		j.Has("delete", j.Tool(harness.GroupsTool, "--group", g, "--delete"), "was successful")
	}
	if out := j.Tool("GroupsCommand", "--list"); strings.Contains(out, "classic") || strings.Contains(out, "consumer") {
		t.Errorf("deleted groups are listed: %s", out)
	}

	list := filepath.Join(j.Dir, "records.json")
	harness.WriteFile(t, list, `{"partitions":[{"topic":"orders","partition":0,"offset":100}],"version":1}`)
	j.Has("delete records", j.Tool("DeleteRecordsCommand", "--offset-json-file", list), "partition: orders-0 low_watermark: 100")
	for at, want := range map[string]string{"earliest": "orders:0:100", "latest": "orders:0:1000", "-2": "orders:0:100", "earliest-local": "orders:0:100", "1": "orders:0:100"} {
		if got := strings.TrimSpace(j.Tool(harness.OffsetsTool, "--topic", "orders", "--time", at)); got != want {
			t.Errorf("offset at %s: %q, want %q", at, got, want)
		}
	}
}

func TestJavaToolsShowGroupsAtWork(t *testing.T) {
	j := newJava(t)
	j.Tool(harness.TopicsTool, "--create", "--topic", "orders", "--partitions", "2")
	for _, g := range []string{"classic", "consumer"} {
		j.Stay(harness.ReaderTool, "--topic", "orders", "--group", g, "--command-property", "group.protocol="+g)
		harness.Until(t, "the member has its partitions", func() bool {
			out, _, err := j.Try("tools", "", "org.apache.kafka.tools."+harness.GroupsTool, "--bootstrap-server", j.Addr, "--describe", "--group", g, "--members", "--verbose")
			return err == nil && strings.Contains(out, "orders:0,1")
		})
		j.Has("state", j.Tool(harness.GroupsTool, "--describe", "--group", g, "--state"), "Stable 1")
		j.Has("delete", j.Tool(harness.GroupsTool, "--delete", "--group", g), "GroupNotEmptyException")
	}
}

func TestJavaToolsMeasureAndVerify(t *testing.T) {
	j := newJava(t)
	j.Has("producer", j.Tool(harness.PerfTool, "--topic", "perf", "--num-records", "20000", "--record-size", "200", "--throughput", "-1"), "20000 records sent")
	j.Has("consumer", j.Tool("ConsumerPerformance", "--topic", "perf", "--messages", "20000", "--timeout", "60000", "--hide-header"), ", 20000, ")
	j.Has("producer", j.Tool("VerifiableProducer", "--topic", "v", "--max-messages", "500"), `"sent":500,"acked":500`)
	for _, protocol := range []string{"classic", "consumer"} {
		out := j.Tool("VerifiableConsumer", "--topic", "v", "--group-id", protocol, "--group-protocol", protocol, "--max-messages", "500", "--reset-policy", "earliest")
		j.Has(protocol, out, `"name":"partitions_assigned"`, `"success":true`, `"name":"shutdown_complete"`)
		read := 0
		for _, m := range regexp.MustCompile(`"records_consumed","count":(\d+)`).FindAllStringSubmatch(out, -1) {
			n := 0
			_, _ = fmt.Sscan(m[1], &n)
			read += n
		}
		if read != 500 {
			t.Errorf("%s: %d records of 500", protocol, read)
		}
	}
}

func TestJavaToolsRunTransactions(t *testing.T) {
	j := newJava(t)
	j.Tool(harness.TopicsTool, "--create", "--topic", "in", "--partitions", "1")
	j.Tool(harness.PerfTool, "--topic", "in", "--num-records", "5000", "--record-size", "100", "--throughput", "-1", "--transactional-id", "p", "--transaction-duration-ms", "50")
	j.Has("list", j.Tool(harness.TxnsTool, "list"), "CompleteCommit")
	j.Has("describe", j.Tool(harness.TxnsTool, "describe", "--transactional-id", "p"), "CompleteCommit 60000")
	j.Tool(harness.TxnsTool, "describe-producers", "--topic", "in", "--partition", "0")
	if out := harness.SortedLines(j.Tool(harness.TxnsTool, "find-hanging", "--broker-id", "1")); len(out) != 1 {
		t.Errorf("hanging transactions: %s", out)
	}
	out := j.Tool(harness.CopierTool, "--input-topic", "in", "--input-partition", "0", "--output-topic", "out",
		"--transactional-id", "c", "--consumer-group", "c", "--transaction-size", "500", "--max-messages", "4000", "--enable-random-aborts")
	j.Has("copy", out, `"stage":"ShutdownComplete"`)
	read := harness.SortedLines(j.Tool(harness.ReaderTool, "--topic", "out", "--from-beginning", "--max-messages", "4000", "--isolation-level", "read_committed"))
	if len(read) != 4000 {
		t.Errorf("%d records were copied, want 4000", len(read))
	}
	j.Has("the coordinator's log, as Kafka's formatter reads it", j.Tool(harness.ReaderTool, "--topic", "__transaction_state", "--from-beginning", "--max-messages", "3",
		"--formatter", "org.apache.kafka.tools.consumer.TransactionLogMessageFormatter"), `"transactionalId"`)
}

func TestJavaToolsShare(t *testing.T) {
	j := newJava(t)
	j.ToolWith("a\nb\n", harness.WriterTool, "--topic", "shared")
	j.Tool(harness.ConfigsTool, "--alter", "--entity-type", "groups", "--entity-name", "g", "--add-config", "share.auto.offset.reset=earliest")
	if got := harness.SortedLines(j.Tool(harness.SharerTool, "--topic", "shared", "--group", "g", "--max-messages", "2", "--timeout-ms", "30000")); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("shared: %q", got)
	}
	j.Has("list", j.Tool(harness.SharesTool, "--list"), "g")
	j.Has("describe", j.Tool(harness.SharesTool, "--describe", "--group", "g", "--state"), "Empty 0")
	j.Has("delete", j.Tool(harness.SharesTool, "--group", "g", "--delete"), "was successful")
	j.Has("verify", j.Tool("VerifiableShareConsumer", "--topic", "shared", "--group-id", "v", "--max-messages", "2", "--offset-reset-strategy", "earliest"),
		`"records_consumed","count":2`, `"offsets_acknowledged","count":2`, `"success":true`)
}

// The same program with clients of today and of long ago.
func TestJavaApplicationsRun(t *testing.T) {
	j := newJava(t)
	if _, err := exec.LookPath("javac"); err != nil {
		t.Skip("skipped: there is no javac, and java cannot run a source file")
	}
	for _, set := range []string{"old", "tools"} {
		out, errs, err := j.Try(set, "", filepath.Join(harness.Root, "e2e", "java", "Client.java"), j.Addr, set+"-", fmt.Sprint(j.Nodes))
		if want := "administration\nrecords\ngroups\ntransactions\nfencing\n"; err != nil || out != want {
			t.Errorf("%s: %v\n%s%s", set, err, out, errs)
		}
	}
}
