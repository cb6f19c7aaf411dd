// Package container is what the image's default command and health check do
// differently from a node on a host.
package container

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
)

// Serves reports whether the node has started, which dependent containers wait for, and a Kafka client
// outside the container would reach it. It adds what it finds to r. It does not log in, and so needs no credentials.
func Serves(ctx context.Context, node *admin.Client, r *admin.Readiness) (bool, error) {
	if slices.ContainsFunc(r.Reasons, startsOrStops) {
		return false, nil
	}
	problems, err := listenerProblems(ctx, node)
	for _, problem := range problems {
		r.Ready, r.Reasons = false, append(r.Reasons, admin.Reason{Part: "kafka", State: agent.Failed, Reason: problem, Blocks: true})
	}
	return len(problems) == 0, err
}

// startsOrStops leaves out the broker's partitions without a leader: they may wait for another node.
func startsOrStops(why admin.Reason) bool {
	starts := why.State == agent.Starting && why.Part != "broker"
	stops := why.State == agent.Stopping && why.Part == "node"
	return why.Blocks && (starts || stops)
}

func listenerProblems(ctx context.Context, node *admin.Client) (problems []string, err error) {
	listeners, err := listenersOf(ctx, node)
	if err != nil || len(listeners) == 0 {
		return nil, err
	}
	if !slices.ContainsFunc(listeners, func(l config.Listener) bool { return config.CheckBind("", l.Listen, false) != nil }) {
		deployed, err := node.Topologies(ctx)
		if err != nil {
			return nil, err
		}
		if len(deployed) == 0 { // a node that runs topologies may have no use for Kafka clients
			return []string{"every listener is on loopback, which a published port does not reach; " +
				"listen on 0.0.0.0, or on the host's network use sluice health --live without --container"}, nil
		}
	}
	for _, l := range listeners {
		if _, port, _ := net.SplitHostPort(l.Listen); port == "0" {
			continue // nobody can have published it
		}
		if err := Probe(ctx, l); err != nil {
			problems = append(problems, fmt.Sprintf("the listener on %s does not answer: %v", l.Listen, err))
		}
	}
	return problems, nil
}

func listenersOf(ctx context.Context, node *admin.Client) ([]config.Listener, error) {
	body, err := node.Raw(ctx, "/api/v1/debug/settings")
	if err != nil {
		return nil, err
	}
	var answer struct {
		Settings      []config.Origin   `json:"settings"`
		BrokerConfigs map[string]string `json:"brokerConfigs"`
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return nil, fmt.Errorf("read the node's settings: %w", err)
	}
	kafka := config.Kafka{Configs: answer.BrokerConfigs}
	for _, s := range answer.Settings {
		if s.Name == "kafka" {
			kafka.Listen = s.Value
		}
	}
	return kafka.Listeners()
}

// Probe sends what a client sends first, and waits for the start of the answer.
func Probe(ctx context.Context, l config.Listener) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", l.Listen) // 0.0.0.0 dials this machine
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	if l.Protocol.TLS() {
		return helloTLS(conn)
	}
	return askVersions(conn)
}

// askVersions sends ApiVersions, which is allowed before a SASL login.
func askVersions(conn net.Conn) error {
	const correlationID = 1
	request := kmsg.NewRequestFormatter(kmsg.FormatterClientID("sluice-health")).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), correlationID)
	if _, err := conn.Write(request); err != nil {
		return err
	}
	var head struct {
		Length, CorrelationID int32
		ErrorCode             int16
	}
	if err := binary.Read(conn, binary.BigEndian, &head); err != nil {
		return err
	}
	if head.CorrelationID != correlationID || head.ErrorCode != 0 {
		return errors.New("it sent no valid ApiVersions response")
	}
	_, err := io.CopyN(io.Discard, conn, int64(head.Length)-6)
	return err
}

// helloTLS stops at the server's hello. To finish the handshake without a client
// certificate would put a failed login into the audit log at each check.
func helloTLS(conn net.Conn) error {
	const handshakeRecord = 22
	_ = tls.Client(writeOnly{conn}, &tls.Config{ServerName: "localhost"}).Handshake() // fails once the hello is sent
	var recordType [1]byte
	if _, err := io.ReadFull(conn, recordType[:]); err != nil {
		return err
	}
	if recordType[0] != handshakeRecord {
		return errors.New("it refused the TLS handshake")
	}
	return nil
}

type writeOnly struct{ net.Conn }

func (writeOnly) Read([]byte) (int, error) { return 0, io.EOF }

// FindNode returns the data directory of the node that runs in this container. A health
// check sees neither the node's flags nor the variables of its start script, so this
// looks for the open lock file of a store, under proc.
func FindNode(proc string) (string, error) {
	descriptors, err := filepath.Glob(filepath.Join(proc, "[0-9]*", "fd", "*"))
	if err != nil {
		return "", err
	}
	var dirs []string
	for _, descriptor := range descriptors {
		file, _ := os.Readlink(descriptor) // it may have been closed since
		dir := filepath.Dir(file)
		if filepath.Base(file) != "lock" || slices.Contains(dirs, dir) {
			continue
		}
		if _, err := os.Stat(filepath.Join(dir, admin.SocketName)); err == nil {
			dirs = append(dirs, dir)
		}
	}
	switch len(dirs) {
	case 0:
		return "", errors.New("no node of this user runs in this container yet; check its log, or name it with --server")
	case 1:
		return dirs[0], nil
	}
	return "", fmt.Errorf("several nodes run here; name one with --server: %s", strings.Join(dirs, ", "))
}

// Warning is for a node whose listener OpenListener has opened.
const Warning = "--container: whoever reaches port 9092 may read and write every topic; publish it on loopback only (-p 127.0.0.1:9092:9092), or see sluice security init"

// OpenListener moves the default Kafka listener from loopback, which a published port
// does not reach, to all interfaces, and reports whether it did. It leaves a node alone
// that has listeners, a cluster or any security configured: its owner has other plans.
func OpenListener(n *config.Node, origins []config.Origin) bool {
	origin := func(name string) *config.Origin {
		return &origins[slices.IndexFunc(origins, func(o config.Origin) bool { return o.Name == name })]
	}
	if origin("kafka").From != "default" || n.ServerProperties != nil || n.Cluster.Listen != "" || n.Cluster.URL != "" || secured(n) {
		return false
	}
	n.Kafka.Listen, n.Kafka.AllowPublic = "0.0.0.0:9092", true
	*origin("kafka") = config.Origin{Name: "kafka", Value: n.Kafka.Listen, From: "--container"}
	if n.Kafka.Advertise == "" {
		n.Kafka.Advertise = "localhost:9092" // the container's own name means nothing on the host
		*origin("kafka-advertise") = config.Origin{Name: "kafka-advertise", Value: n.Kafka.Advertise, From: "--container"}
	}
	return true
}

func secured(n *config.Node) bool {
	for key, value := range n.Kafka.Configs {
		family, _, _ := strings.Cut(key, ".")
		if value != "" && slices.Contains([]string{"ssl", "sasl", "listener", "authorizer", "super"}, family) {
			return true
		}
	}
	return n.InitialUsers != ""
}
