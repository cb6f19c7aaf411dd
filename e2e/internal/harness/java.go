package harness

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// App runs a program with the jars of a set until the test ends, or until it is
// killed.
func (j *Java) App(set, program string, args ...string) *exec.Cmd {
	j.T.Helper()
	name := filepath.Join(j.Dir, fmt.Sprintf("%s-%d.log", program[strings.LastIndexAny(program, "./")+1:], time.Now().UnixNano()))
	log, err := os.Create(name)
	if err != nil {
		j.T.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	c := j.command(j.T.Context(), set, program, args...)
	c.Stdout, c.Stderr = log, log
	if err := c.Start(); err != nil {
		j.T.Fatal(err)
	}
	j.T.Cleanup(func() {
		_ = c.Wait() // the test's context has ended then
		if j.T.Failed() {
			j.T.Logf("%s:\n%s", program, LastLines(name, 40))
		}
	})
	return c
}

// Properties writes a file of them.
func (j *Java) Properties(name string, p map[string]string) string {
	j.T.Helper()
	var b strings.Builder
	for _, k := range slices.Sorted(maps.Keys(p)) {
		fmt.Fprintf(&b, "%s=%s\n", k, p[k])
	}
	path := filepath.Join(j.Dir, name)
	WriteFile(j.T, path, b.String())
	return path
}

// Java runs Kafka's own clients and tools, each in a virtual machine of its own,
// as Kafka's scripts do. e2e/java/get.sh fetches them into $SLUICE_JAVA.
type Java struct {
	Served
	T    *testing.T
	Jars string
}

const JavaMax = 120 * time.Second

// JavaJars returns the directory of the jars, or skips the test.
func JavaJars(t *testing.T) string {
	t.Helper()
	jars := os.Getenv("SLUICE_JAVA")
	if jars == "" {
		t.Skip("skipped: SLUICE_JAVA names no directory that e2e/java/get.sh has filled")
	}
	if _, err := exec.LookPath("java"); err != nil {
		t.Skip("skipped: there is no java")
	}
	for _, c := range TestedClients {
		if c.Jar != "" {
			if _, err := os.Stat(filepath.Join(jars, c.Jar)); err != nil {
				t.Fatalf("%s is not what e2e/java/get.sh fetches: %v", jars, err)
			}
		}
	}
	return jars
}

// command is a program with the jars of a set, until ctx ends.
func (j *Java) command(ctx context.Context, set, program string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, "java", append([]string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m",
		"-Djava.io.tmpdir=" + j.Dir, // a killed JVM leaves the native libraries that it unpacked
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", filepath.Join(j.Jars, set, "*"), program}, args...)...)
	c.SysProcAttr = WithTheTest()
	return c
}

// Try runs a program with the jars of a set; in is its input.
func (j *Java) Try(set, in, program string, args ...string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithTimeout(j.T.Context(), JavaMax)
	defer cancel()
	c := j.command(ctx, set, program, args...)
	c.Stdin = strings.NewReader(in)
	var out, errs bytes.Buffer
	c.Stdout, c.Stderr = &out, &errs
	err = c.Run()
	return out.String(), errs.String(), err
}

// Tool runs one of Kafka's tools, named by its class below org.apache.kafka.tools
// or in full, against the node, and returns what it printed.
func (j *Java) Tool(class string, args ...string) string {
	j.T.Helper()
	return j.ToolWith("", class, args...)
}

// ToolWith gives the tool an input.
func (j *Java) ToolWith(in, class string, args ...string) string {
	j.T.Helper()
	if !strings.HasPrefix(class, "kafka.") {
		class = "org.apache.kafka.tools." + class
	}
	switch server := []string{"--bootstrap-server", j.Addr}; class {
	case "org.apache.kafka.tools.ProducerPerformance":
		args = append(args, "--producer-props", "bootstrap.servers="+j.Addr)
	case "org.apache.kafka.tools.TransactionalMessageCopier":
		args = append(args, "--broker-list", j.Addr)
	case "org.apache.kafka.tools.ClusterTool":
		args = append(args, server...)
	default:
		args = append(server, args...)
	}
	out, errs, err := j.Try("tools", in, class, args...)
	if err != nil {
		j.T.Fatalf("%s %s: %v\n%s%s", class, strings.Join(args, " "), err, out, errs)
	}
	return out
}

// Refused runs a tool that has to fail, and returns what it said.
func (j *Java) Refused(class string, args ...string) string {
	j.T.Helper()
	out, errs, err := j.Try("tools", "", "org.apache.kafka.tools."+class, append([]string{"--bootstrap-server", j.Addr}, args...)...)
	if err == nil {
		j.T.Errorf("%s %s succeeded: %s", class, strings.Join(args, " "), out)
	}
	return out + errs
}

// Has fails unless the output holds each text, with blanks between words.
func (j *Java) Has(what, out string, wanted ...string) {
	j.T.Helper()
	plain := strings.Join(strings.Fields(out), " ")
	for _, want := range wanted {
		if !strings.Contains(plain, want) {
			j.T.Errorf("%s: %q is not in\n%s", what, want, out)
		}
	}
}

// Classes of the tools.
const (
	TopicsTool   = "TopicCommand"                        // kafka-topics.sh
	ConfigsTool  = "ConfigCommand"                       // kafka-configs.sh
	WriterTool   = "ConsoleProducer"                     // kafka-console-producer.sh
	ReaderTool   = "consumer.ConsoleConsumer"            // kafka-console-consumer.sh
	GroupsTool   = "consumer.group.ConsumerGroupCommand" // kafka-consumer-groups.sh
	OffsetsTool  = "GetOffsetShell"                      // kafka-get-offsets.sh
	SharesTool   = "consumer.group.ShareGroupCommand"    // kafka-share-groups.sh
	SharerTool   = "consumer.ConsoleShareConsumer"       // kafka-console-share-consumer.sh
	TxnsTool     = "TransactionsCommand"                 // kafka-transactions.sh
	ReassignTool = "reassign.ReassignPartitionsCommand"  // kafka-reassign-partitions.sh
	PerfTool     = "ProducerPerformance"                 // kafka-producer-perf-test.sh
	CopierTool   = "TransactionalMessageCopier"          // of Kafka's system tests
)

// Stay runs a tool until the test ends.
func (j *Java) Stay(class string, args ...string) {
	j.T.Helper()
	j.App("tools", "org.apache.kafka.tools."+class, append([]string{"--bootstrap-server", j.Addr}, args...)...)
}
