package connectors

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// thriftHop is an agent's file, for sluice and for Flume.
func thriftHop(source, sink string) string {
	conf := "a.sources = r\na.channels = c\na.sinks = k\na.channels.c.type = memory\na.channels.c.capacity = 10000\na.sources.r.channels = c\na.sinks.k.channel = c\n"
	for prefix, properties := range map[string]string{"a.sources.r.": source, "a.sinks.k.": sink} {
		for property := range strings.FieldsSeq(properties) {
			conf += prefix + property + "\n"
		}
	}
	return conf
}

func TestThriftWithKerberos(t *testing.T) {
	tier.Full(t)
	kdc := peers.Start(t, "kdc")
	kdc.KAdmin(t, "addprinc", "-randkey", "flume/localhost")
	kdc.KAdmin(t, "ktadd", "-k", kdc.Keytab("agent"), "flume/localhost")
	const principal, events = "flume/localhost@SLUICE.TEST", 500
	source := func(port string) string {
		return fmt.Sprintf("type=thrift bind=127.0.0.1 port=%s kerberos=true agent-principal=%s agent-keytab=%s", port, principal, kdc.Keytab("agent"))
	}
	sink := func(port string) string {
		return fmt.Sprintf("type=thrift hostname=127.0.0.1 port=%s kerberos=true client-principal=%s client-keytab=%s server-principal=%[2]s", port, principal, kdc.Keytab("agent"))
	}
	agent := func(t *testing.T, source, sink string) *harness.Node {
		dir := harness.WorkDir(t)
		harness.WriteFile(t, dir+"/flume.conf", thriftHop(source, sink))
		c := harness.Command(nil, "agent", "-n", "a", "-f", dir+"/flume.conf", "--data", dir+"/data", "--http", "127.0.0.1:0", "--ready-json", "-Djava.security.krb5.conf="+kdc.Values["krb5conf"])
		c.Env = append(os.Environ(), "HOME="+dir)
		n := harness.Start(t, dir+"/log", c)
		n.MustBeReady()
		return n
	}
	numbers := fmt.Sprint("type=seq batchSize=50 totalEvents=", events)
	// collect starts the last agent, and returns a count of the distinct events that it has written.
	collect := func(t *testing.T, port string) (*harness.Node, func() int) {
		out := t.TempDir()
		return agent(t, source(port), "type=file_roll sink.rollInterval=0 sink.directory="+out), func() int {
			files, _ := filepath.Glob(out + "/*")
			seen := map[string]bool{}
			for _, file := range files {
				text, _ := os.ReadFile(file)
				for line := range strings.Lines(string(text)) {
					seen[line] = true
				}
			}
			return len(seen)
		}
	}

	t.Run("only a client with a ticket for the source delivers", func(t *testing.T) {
		port := harness.FreePort(t)
		last, count := collect(t, port)
		agent(t, numbers, "type=thrift hostname=127.0.0.1 port="+port)
		harness.Until(t, "the source refuses a client without Kerberos", func() bool { return last.Said("set kerberos = true on both sides") > 0 })
		agent(t, numbers, sink(port)+" server-principal=hdfs/localhost").UntilReason("Kerberos authentication failed")
		harness.Until(t, "the source says why it refused", func() bool { return last.Said("this service is "+principal) > 0 })
		if n := count(); n != 0 {
			t.Fatalf("%d events came without a login", n)
		}
		agent(t, numbers, sink(port)+" server-principal=flume/_HOST")
		harness.Until(t, "all events arrive", func() bool { return count() == events })
	})
	t.Run("through Flume 1.11", func(t *testing.T) {
		classpath := peers.Home(t, "hdfs") + "/jars/*:" + peers.Home(t, "flume") + "/lib/*"
		dir, middle, end := harness.WorkDir(t), harness.FreePort(t), harness.FreePort(t)
		_, count := collect(t, end)
		harness.WriteFile(t, dir+"/flume.conf", thriftHop(source(middle), sink(end)))
		c := exec.Command("java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Duser.home="+dir, "-Djava.security.krb5.conf="+kdc.Values["krb5conf"],
			"-cp", classpath, "org.apache.flume.node.Application", "-n", "a", "-f", dir+"/flume.conf", "--no-reload-conf")
		c.SysProcAttr = harness.WithTheTest()
		flume := harness.Start(t, dir+"/log", c)
		first := agent(t, numbers, sink(middle))
		t.Cleanup(func() {
			if t.Failed() {
				t.Log(flume.Messages(), first.Messages())
			}
		})
		harness.Until(t, "all events arrive", func() bool { return count() == events })
	})
}
