package beside

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/load/measure"
)

// serverKind is what distinguishes one running server from another.
type serverKind struct {
	product, flags    string
	nodes             int
	sync, tls, shaped bool
	secured           bool
}

func (k serverKind) String() string {
	name := fmt.Sprint(k.product, k.nodes)
	if k.product == sluiceName && !k.sync {
		name += "-os"
	}
	if k.tls {
		name += "-tls"
	}
	if k.secured {
		name += "-secured"
	}
	if k.shaped {
		name += "-shaped"
	}
	return name
}

// server is the processes of one cluster.
type server struct {
	serverKind
	dir, keystore  string
	password       string   // of superUser, if secured
	clients, peers []string // addresses, by node
	network        *network // if shaped
	processes      []*measure.Process
	pids           measure.Processes
	started        time.Time
	// alive ends when a process does.
	alive  context.Context
	cancel context.CancelCauseFunc
}

// launcher starts servers in empty directories.
type launcher struct {
	settings
	dir string // of the run
}

func (l *launcher) dataDir() string { return filepath.Join(l.dir, "data") }

// freeAddrs never returns a port twice, so none is in TIME_WAIT.
func (l *launcher) freeAddrs(n int) (addrs []string, err error) {
	for ; len(addrs) < n; l.port++ {
		listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", l.port))
		if errors.Is(err, syscall.EADDRINUSE) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("-port: %w", err)
		}
		addrs = append(addrs, listener.Addr().String())
		if err := listener.Close(); err != nil {
			return nil, err
		}
	}
	return addrs, nil
}

// start returns when the processes are started. Formatting Kafka's storage comes before server.started.
func (l *launcher) start(ctx context.Context, kind serverKind) (*server, error) {
	addrs, err := l.freeAddrs(2 * kind.nodes)
	if err != nil {
		return nil, err
	}
	s := &server{serverKind: kind, dir: filepath.Join(l.dataDir(), kind.String()), clients: addrs[:kind.nodes], peers: addrs[kind.nodes:]}
	if kind.shaped {
		for i := range kind.nodes {
			s.clients[i], s.peers[i] = nodeHost(i)+":9092", nodeHost(i)+":9093"
		}
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return nil, err
	}
	if kind.tls {
		s.keystore = filepath.Join(s.dir, "keystore.pem")
		if err := writeKeystore(s.keystore); err != nil {
			return nil, err
		}
	}
	if kind.secured {
		if err := l.secure(ctx, s); err != nil {
			return nil, err
		}
	}
	commands := make([][]string, kind.nodes)
	for i := range commands {
		switch kind.product {
		case sluiceName:
			commands[i] = l.sluiceCommand(s, i)
		case kafkaName:
			commands[i], err = l.kafkaCommand(ctx, s, i)
		default:
			commands[i], err = s.embeddedCommand(i)
		}
		if err != nil {
			return nil, err
		}
	}
	if err := syncDisk(s.dir); err != nil {
		return nil, err
	}
	if kind.shaped {
		if s.network, err = newNetwork(ctx, kind.nodes, l.linkMbit); err != nil {
			return nil, err
		}
		for i, node := range s.network.nodes {
			commands[i] = node.enter(commands[i]...)
		}
	}
	alive, fail := context.WithCancelCause(ctx)
	s.alive, s.cancel = alive, fail
	s.started = time.Now()
	for i, command := range commands {
		log := filepath.Join(l.dir, fmt.Sprintf("%s-%d.log", kind, i+1))
		p, err := measure.Start(command, "", log, func(err error) { fail(fmt.Errorf("%w; see %s", err, log)) })
		if err != nil {
			return nil, errors.Join(err, s.stop())
		}
		s.processes, s.pids = append(s.processes, p), append(s.pids, p.PID)
	}
	return s, nil
}

// stop kills the processes and deletes their data.
func (s *server) stop() error {
	s.cancel(nil)
	for _, p := range s.processes {
		_ = p.Stop(0) // it says "killed"
	}
	if s.shaped {
		s.network.close()
	}
	return os.RemoveAll(s.dir)
}

func (s *server) routes() string { return "nats://" + strings.Join(s.peers, ",nats://") }

func (s *server) embeddedCommand(i int) ([]string, error) {
	e := embedded{Product: s.product, Dir: s.nodeDir(i), Addr: netip.MustParseAddrPort(s.clients[i]), Sync: s.sync}
	if s.nodes > 1 {
		e.Cluster, e.Routes = netip.MustParseAddrPort(s.peers[i]), s.routes()
	}
	arg, err := json.Marshal(e)
	return []string{self, serveArg, string(arg)}, err
}

func (s *server) nodeDir(i int) string { return filepath.Join(s.dir, fmt.Sprint(i+1)) }

func (l *launcher) sluiceCommand(s *server, i int) []string {
	command := []string{l.sluice, "serve", "--node", fmt.Sprint("n", i+1), "--data", s.nodeDir(i), "--http", "127.0.0.1:0"}
	switch {
	case s.secured:
		command = append(command, "--kafka", "SASL_SSL://"+s.clients[i], "--settings", s.securityFile(i, "sluice.yaml"))
	case s.tls:
		command = append(command, "--kafka", "SSL://"+s.clients[i], "--tls-cert", s.keystore)
	default:
		command = append(command, "--kafka", s.clients[i])
	}
	if s.shaped { // only the client can reach these addresses
		command = append(command, "--insecure-public")
	}
	if !s.sync {
		command = append(command, "--flush", "os")
	}
	if s.nodes > 1 {
		command = append(command, "--cluster", s.peers[i], "--routes", s.routes(), "--bootstrap", "n1,n2,n3")
	}
	return append(command, strings.Fields(s.flags)...)
}

// jvmOptions are those of kafka-run-class.sh, without its JMX port and its logs.
const jvmOptions = `-server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35
-XX:+ExplicitGCInvokesConcurrent -XX:MaxInlineLevel=15 -Djava.awt.headless=true -Duser.language=en -Duser.country=US
-XX:-UsePerfData -Dorg.slf4j.simpleLogger.defaultLogLevel=warn`

func (s settings) jvm(args ...string) []string {
	return slices.Concat([]string{s.java}, strings.Fields(jvmOptions), []string{"-cp", filepath.Join(s.jars, "*")}, args)
}

// kafkaProperties are Kafka's defaults, except that a deleted topic leaves the disk at
// once and not in the middle of a later run.
const kafkaProperties = `process.roles=broker,controller
node.id=%[1]d
controller.quorum.voters=%[2]s
listeners=%[3]s,CONTROLLER://%[4]s
advertised.listeners=%[3]s
controller.listener.names=CONTROLLER
log.dirs=%[5]s
offsets.topic.replication.factor=%[6]d
transaction.state.log.replication.factor=%[6]d
transaction.state.log.min.isr=%[7]d
min.insync.replicas=%[7]d
log.segment.delete.delay.ms=200
log.initial.task.delay.ms=1000
`

// kafkaTLS names the cipher that Go chooses.
const kafkaTLS = `listener.security.protocol.map=SSL:SSL,CONTROLLER:PLAINTEXT
inter.broker.listener.name=SSL
ssl.cipher.suites=TLS_AES_128_GCM_SHA256
ssl.keystore.type=PEM
ssl.keystore.location=%[1]s
ssl.truststore.type=PEM
ssl.truststore.location=%[1]s
`

// kafkaCommand also writes the node's properties and formats its storage.
func (l *launcher) kafkaCommand(ctx context.Context, s *server, i int) ([]string, error) {
	var voters []string
	for id, addr := range s.peers {
		voters = append(voters, fmt.Sprint(id+1, "@", addr))
	}
	protocol, more := "PLAINTEXT://", ""
	if s.tls {
		protocol, more = "SSL://", fmt.Sprintf(kafkaTLS, s.keystore)
	}
	if s.secured {
		protocol, more = "SASL_SSL://", fmt.Sprintf(kafkaSecured, s.keystore, superUser, s.password, s.securityFile(i, "node.pem"))
	}
	text := fmt.Sprintf(kafkaProperties, i+1, strings.Join(voters, ","), protocol+s.clients[i], s.peers[i], s.nodeDir(i), s.nodes, s.nodes/2+1) +
		more + strings.Join(strings.Fields(l.properties), "\n")
	properties := filepath.Join(l.dir, fmt.Sprintf("%s-%d.properties", s, i+1))
	if err := os.WriteFile(properties, []byte(text), 0o600); err != nil {
		return nil, err
	}
	// Formatted storage holds the node's id and its users but no address, so one copy serves many starts.
	formatted := filepath.Join(l.dataDir(), fmt.Sprint("formatted-", i+1, s.password))
	command := l.jvm("-Xmx"+l.heap, "-Xms"+l.heap, "kafka.Kafka", properties)
	if _, err := os.Stat(formatted); err == nil {
		return command, os.CopyFS(s.nodeDir(i), os.DirFS(formatted))
	}
	format := l.jvm("-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool", "format", "-t", "dnMta2Fma2EtY2x1c3RlcQ", "-c", properties)
	if s.secured {
		format = append(format, "--add-scram", fmt.Sprintf("SCRAM-SHA-512=[name=%s,password=%s]", superUser, s.password))
	}
	if out, err := exec.CommandContext(ctx, format[0], format[1:]...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("format Kafka's storage: %w: %s", err, out)
	}
	return command, os.CopyFS(formatted, os.DirFS(s.nodeDir(i)))
}
