package connectors

import (
	"bufio"
	byteorder "encoding/binary"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// These tests run components from Flume's own jars that sluice has no native kind for.

func sendSomeLines(f *pluginFlow) { f.sendLines(200, "middle") }

// jmsFlow reads a queue of a new ActiveMQ, and adds the client's jars to flume.
func jmsFlow(t *testing.T, flume *peers.Flume) flowKind {
	broker := peers.Start(t, "activemq")
	flume.AddJars(t, "activemq", filepath.Join(broker.Home, "client"))
	return flowKind{name: "jms", repeats: true, source: `
		type = jms
		initialContextFactory = org.apache.activemq.jndi.ActiveMQInitialContextFactory
		providerURL = ` + broker.Values["openwire"] + `
		destinationName = orders
		destinationType = QUEUE
		batchSize = 30
		pollTimeout = 100`,
		send: func(f *pluginFlow, lines []string) { sendByStomp(f.t, broker.Values["stomp"], lines) }}
}

// Since 1.10.1 Flume's JMS source refuses a tcp:// provider without this.
const allowJMSOverTCP = "-DJndiAllowedProtocols=tcp"

// sendByStomp queues text and bytes messages in turn, each with a property.
func sendByStomp(t *testing.T, addr string, lines []string) {
	var frames strings.Builder
	frames.WriteString("CONNECT\n\n\x00")
	for i, line := range lines {
		fmt.Fprintf(&frames, "SEND\ndestination:/queue/orders\nshop:%d\n", i%3)
		if i%2 == 0 {
			fmt.Fprintf(&frames, "content-length:%d\n", len(line))
		}
		fmt.Fprintf(&frames, "\n%s\x00", line)
	}
	frames.WriteString("DISCONNECT\nreceipt:all\n\n\x00")
	exchange(t, addr, []byte(frames.String()), "receipt-id:all")
}

// exchange sends a request once addr listens, and reads until the answer has want.
func exchange(t *testing.T, addr string, request []byte, want string) {
	t.Helper()
	var conn net.Conn
	harness.Until(t, addr+" listens", func() bool {
		conn, _ = net.Dial("tcp", addr)
		return conn != nil
	})
	defer func() { _ = conn.Close() }()
	harness.Must(t, conn.SetDeadline(time.Now().Add(harness.StillMax)))
	_, err := conn.Write(request)
	var answer []byte
	for buffer := make([]byte, 4096); err == nil; {
		var n int
		n, err = conn.Read(buffer)
		if answer = append(answer, buffer[:n]...); strings.Contains(string(answer), want) {
			return
		}
	}
	t.Fatalf("%s answered %q, want %q: %v", addr, answer, want, err)
}

func TestJavaPluginsJMSSourceGivesFlumesOutput(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	flume := peers.InstallFlume(t)
	compareWithFlume(t, flume, []flowKind{jmsFlow(t, flume)}, sendSomeLines, allowJMSOverTCP)
}

func TestJavaPluginsJMSSourceLosesNothingUnderKills(t *testing.T) {
	tier.Full(t)
	needProcFS(t)
	flume := peers.InstallFlume(t)
	a := newPluginAgent(t, flume, jmsFlow(t, flume))
	n, f, rnd := a.startSluice(allowJMSOverTCP), a.flows[0], harness.Choices(t, 1901)
	for range 20 {
		f.sendLines(2000, "middle")
		killJVMs(t, n, time.Duration(rnd.IntN(30))*time.Millisecond)
		awaitDelivery(t, f)
	}
	n.Stop()
	f.mustBeComplete()
}

func TestJavaPluginsMorphlineScribeAndIRCGiveFlumesOutput(t *testing.T) {
	tier.Full(t)
	flume := peers.InstallFlume(t)
	flume.AddJars(t, "morphline", filepath.Join(peers.Home(t, "morphline"), "lib"))
	morphlines, err := filepath.Abs("../testdata/plugins/morphline.conf")
	harness.Must(t, err)
	compareWithFlume(t, flume, []flowKind{
		{name: "morphline", send: appendToLog, source: tailedSource + `
			interceptors = m
			interceptors.m.type = org.apache.flume.sink.solr.morphline.MorphlineInterceptor$Builder
			interceptors.m.morphlineFile = ` + morphlines},
		{name: "scribe", send: sendByScribe, source: "type = org.apache.flume.source.scribe.ScribeSource\nport = @PORT@"},
		ircFlow(t),
	}, sendSomeLines)
}

func TestJavaPluginsHadoopConfigFilterGivesFlumesOutput(t *testing.T) {
	tier.Full(t)
	flume, jars := peers.InstallFlume(t), filepath.Join(peers.Home(t, "hdfs"), "jars")
	flume.AddJars(t, "hadoop", jars)
	provider := "jceks://file" + filepath.Join(t.TempDir(), "credentials.jceks")
	create := exec.Command("java", "-cp", jars+"/*", "org.apache.hadoop.security.alias.CredentialShell", "create", "site", "-value", "north", "-provider", provider)
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("hadoop credential create: %v\n%s", err, out)
	}
	compareWithFlume(t, flume, []flowKind{{name: "filtered", send: appendToLog, agent: `
		configfilters = store
		configfilters.store.type = hadoop
		configfilters.store.credential.provider.path = ` + provider, source: tailedSource + `
		interceptors = i
		interceptors.i.type = static
		interceptors.i.value = ${store['site']}`}}, func(f *pluginFlow) {
		sendSomeLines(f)
		awaitDelivery(t, f)
		harness.MustContain(t, f.output(), "{key=north}")
	})
}

// sendByScribe calls Log in Thrift's framed binary protocol.
func sendByScribe(f *pluginFlow, lines []string) {
	sized := func(b []byte, s string) []byte {
		return append(byteorder.BigEndian.AppendUint32(b, uint32(len(s))), s...)
	}
	call := append(sized([]byte{0x80, 1, 0, 1}, "Log"), 0, 0, 0, 1)
	call = byteorder.BigEndian.AppendUint32(append(call, 15, 0, 1, 12), uint32(len(lines))) // field 1, a list of structs
	for _, line := range lines {
		call = sized(append(call, 11, 0, 1), "orders")
		call = append(sized(append(call, 11, 0, 2), line), 0)
	}
	const resultOK = "\x08\x00\x00\x00\x00\x00\x00\x00"
	exchange(f.t, "127.0.0.1:"+f.port, sized(nil, string(append(call, 0))), resultOK)
}

// ircFlow has a server that copies the messages of the next client to the flow's output.
func ircFlow(t *testing.T) flowKind {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Must(t, err)
	t.Cleanup(func() { _ = server.Close() })
	copyMessages := func(out *os.File) {
		defer func() { _ = out.Close() }()
		conn, err := server.Accept()
		if err != nil {
			return
		}
		defer func() { _ = conn.Close() }()
		for lines := bufio.NewScanner(conn); lines.Scan() && !strings.HasPrefix(lines.Text(), "QUIT"); {
			if strings.HasPrefix(lines.Text(), "PRIVMSG") {
				_, _ = fmt.Fprintln(out, lines.Text()) // a failure shows as a missing line
			}
		}
	}
	return flowKind{name: "irc",
		sink: fmt.Sprintf("type = irc\nhostname = 127.0.0.1\nport = %d\nnick = flume\nchan = logs", server.Addr().(*net.TCPAddr).Port),
		send: func(f *pluginFlow, lines []string) {
			out, err := os.Create(filepath.Join(f.dir, "out", "messages"))
			harness.Must(t, err)
			go copyMessages(out)
			appendToLog(f, lines)
		}}
}
