package kafka

import (
	"encoding/json"
	"errors"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
)

// moveWait bounds each step of a move. A JVM on a busy machine takes minutes.
const moveWait = 6 * time.Minute

// eventually repeats check until it succeeds.
func eventually(t *testing.T, what string, check func() error) {
	t.Helper()
	began := time.Now()
	for err := check(); err != nil; err = check() {
		if time.Since(began) > moveWait {
			t.Fatalf("waited %v in vain until %s: %v", moveWait, what, err)
		}
		time.Sleep(time.Second)
	}
	t.Logf("%s, after %v", what, time.Since(began).Round(time.Second))
}

// process is a started command.
type process struct {
	*exec.Cmd
	done chan struct{}
}

func watchProcess(t *testing.T, cmd *exec.Cmd) process {
	p := process{cmd, make(chan struct{})}
	go func() {
		_ = cmd.Wait() // ProcessState has the outcome
		close(p.done)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-p.done
	})
	return p
}

func (p process) endsWithin(limit time.Duration) bool {
	select {
	case <-p.done:
		return true
	case <-time.After(limit):
		return false
	}
}

func (p process) wantExit(t *testing.T, code int) {
	t.Helper()
	if !p.endsWithin(moveWait) {
		t.Fatalf("%s still runs after %v", p.Path, moveWait)
	}
	if p.ProcessState.ExitCode() != code {
		t.Fatalf("%s ended with %v, want exit code %d", p.Path, p.ProcessState, code)
	}
}

// securedSite is reached as a super user by the test itself, and as bob over TLS by applications.
type securedSite struct {
	*site
	brokers harness.SecuredBrokers
}

func securedSiteAt(t *testing.T, values map[string]string) securedSite {
	return securedSite{siteAt(t, values["plaintext"]), harness.SecuredBrokers{T: t, Dir: t.TempDir(), Values: values}}
}

func (s securedSite) properties(more ...string) string {
	return s.brokers.ClientProperties("bob", append(more, "ssl.truststore.type=PEM")...)
}

// move is the operator who takes one application's topics over the link "old", and back.
type move struct {
	t         *testing.T
	old, here securedSite
	cluster   *harness.Cluster
	topics    string // the pattern for --topics
}

// prepare creates topics in Kafka, and lets bob use them and all that begins with prefix.
// Only the link gives him these rights in sluice.
func (m *move) prepare(prefix string, topics ...string) {
	const allow = "kafka-acls --add --allow-principal User:bob --operation All"
	m.old.tool(allow + " --resource-pattern-type prefixed --topic " + prefix + " --group " + prefix + " --transactional-id " + prefix)
	for _, topic := range topics {
		m.old.create(topic, movedPartitions)
		m.old.tool(allow + " --topic " + topic)
	}
	m.topics = strings.Join(append(topics, prefix+".*"), "|")
}

func (m *move) args(node *harness.Member, command string) []string {
	return append(strings.Fields(command), "--topics", m.topics, "--server", node.Data)
}

// repeat runs a link command until it succeeds, and returns its output.
func (m *move) repeat(command string) (said string) {
	m.t.Helper()
	eventually(m.t, command+" succeeds", func() error {
		out, errs, code := harness.Call(m.t, m.args(m.cluster.Nodes[1], command)...)
		if said != out+errs {
			said = out + errs
			m.t.Logf("%s: exit code %d\n%s", command, code, said)
		}
		if code != 0 {
			return errors.New(said)
		}
		return nil
	})
	return said
}

// plan returns the output of link plan. It asks an empty node, since the cluster has the topics already.
func (m *move) plan() string {
	empty := harness.NewKafkaNode(m.t)
	defer empty.Stop()
	out, errs, _ := harness.Call(m.t, "link", "plan", "--topics", m.topics, "--server", empty.Data(),
		"--from", m.old.brokers.Values["sasl_ssl"], "--from-config", m.old.brokers.ClientProperties("alice"))
	m.t.Log(out + errs)
	return out + errs
}

func (m *move) controller() *harness.Member {
	var info struct{ Controller int }
	harness.Until(m.t, "a controller is elected", func() bool {
		out, _, _ := harness.Call(m.t, "cluster", "info", "-o", "json", "--server", m.cluster.Nodes[1].Data)
		return json.Unmarshal([]byte(out), &info) == nil && info.Controller > 0
	})
	return m.cluster.Nodes[info.Controller]
}

// hasLeft reports whether node shows any of the topics in another state.
func (m *move) hasLeft(node *harness.Member, state linkapi.State) bool {
	var status linkapi.LinkStatus
	harness.Until(m.t, node.Name()+" shows the link", func() bool {
		body, ok := strings.CutPrefix(node.Is().Get("/api/v1/link?name=old"), "200 OK")
		return ok && json.Unmarshal([]byte(body), &status) == nil
	})
	moved := regexp.MustCompile("^(" + m.topics + ")$")
	return slices.ContainsFunc(status.Partitions, func(p linkapi.LinkPartition) bool { return moved.MatchString(p.Topic) && p.State != state })
}

// interrupt runs a command at the controller, and kills both as soon as due says so.
func (m *move) interrupt(command string, due func(controller *harness.Member, running time.Duration) bool) {
	controller := m.controller()
	var said harness.SyncBuffer
	cmd := harness.Command(nil, m.args(controller, command+" --timeout 3m")...)
	cmd.Stdout, cmd.Stderr = &said, &said
	harness.Must(m.t, cmd.Start())
	running, began := watchProcess(m.t, cmd), time.Now()
	for !running.endsWithin(5 * time.Millisecond) {
		if due(controller, time.Since(began)) {
			break
		}
	}
	controller.Kill()
	_ = cmd.Process.Kill() // it may have ended
	<-running.done
	m.t.Logf("killed %s %v into %s (%v)\n%s", controller.Name(), time.Since(began).Round(time.Millisecond), command, cmd.ProcessState, &said)
	controller.Start()
}

// underKills interrupts a command during its checks, and again once it has changed a topic's state.
// Then it lets it finish.
func (m *move) underKills(command string, from linkapi.State) {
	m.interrupt(command, func(_ *harness.Member, running time.Duration) bool { return running > time.Second })
	m.hasLeft(m.controller(), from) // a new controller's first status is too slow to time a kill
	m.interrupt(command, func(controller *harness.Member, _ time.Duration) bool { return m.hasLeft(controller, from) })
	m.repeat(command)
}

// dryRun is made while the application runs.
func (m *move) dryRun(command string, from linkapi.State) {
	m.repeat(command + " --dry-run")
	if m.hasLeft(m.controller(), from) {
		m.t.Fatalf("after %s --dry-run, not all topics are %s", command, from)
	}
}

// promote moves the topics in. stop ends the application and its producers.
func (m *move) promote(stop func()) {
	const command = "link promote old --copy-back"
	m.dryRun(command, linkapi.Mirroring)
	stop()
	m.underKills(command, linkapi.Mirroring)
}

// rollback moves the topics back, and returns what one more rollback says, as after a lost answer.
func (m *move) rollback(stop func()) string {
	const command = "link rollback old"
	m.dryRun(command, linkapi.Promoted)
	stop()
	m.underKills(command, linkapi.Promoted)
	return m.repeat(command)
}

// killDuringCopyBack kills every node in turn, the controller first. Meanwhile topic must grow in Kafka.
func (m *move) killDuringCopyBack(topic string) {
	m.awaitCopyBack(topic)
	controller := m.controller()
	for _, node := range append([]*harness.Member{controller}, m.cluster.Others(controller)...) {
		node.Kill()
		m.awaitCopyBack(topic)
		node.Start()
	}
}

// awaitCopyBack waits until every partition has grown twice: the first write may have been under way.
func (m *move) awaitCopyBack(topic string) {
	var ends, changes [movedPartitions]int64
	eventually(m.t, topic+" grows in Kafka", func() error {
		listed, err := m.old.admin.ListEndOffsets(m.t.Context(), topic)
		for index, end := range listed[topic] {
			if end.Offset > ends[index] {
				ends[index] = end.Offset
				changes[index]++
			}
		}
		if slices.Min(changes[:]) < 3 { // with the first listing
			out, errs, _ := harness.Call(m.t, "link", "status", "old", "--server", m.runningNode().Data)
			return errors.Join(err, errors.New(out+errs))
		}
		return nil
	})
}

func (m *move) runningNode() *harness.Member {
	nodes := m.cluster.Others()
	return nodes[slices.IndexFunc(nodes, func(node *harness.Member) bool { return node.Is() != nil })]
}
