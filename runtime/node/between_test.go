package node

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security/certs/certstest"
	"github.com/sluicehq/sluice/topologies/configs"
)

// handshakeOf connects two ends as NATS does, and returns what either has against the other.
func handshakeOf(t *testing.T, dialer, acceptor *tls.Config, host string) error {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", acceptor)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	accepted := make(chan error, 1)
	go func() {
		conn, err := l.Accept()
		if err == nil {
			err = conn.(*tls.Conn).Handshake()
			_ = conn.Close()
		}
		accepted <- err
	}()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	dialer = dialer.Clone()
	dialer.ServerName = host
	return errors.Join(tls.Client(conn, dialer).Handshake(), <-accepted)
}

func TestAListenersKeystoreAdmitsOnlyNodes(t *testing.T) {
	ca, foreign := certstest.NewCA(t), certstest.NewCA(t)
	c := config.Node{Cluster: config.Cluster{KeystoreOf: "CONTROLLER"}, Kafka: config.Kafka{Configs: ca.Configs()}}
	given := c.Kafka.Configs
	given["ssl.keystore.location"] = ca.Issue("node", func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }).Keystore
	given["authorizer.class.name"] = configs.StandardAuthorizer
	if err := Check(c); err == nil || !strings.Contains(err.Error(), "User:CN=node") {
		t.Errorf("a node that is no super user: %v", err)
	}
	given["super.users"] = "User:CN=node"
	between := func() *tls.Config {
		_, between, err := peerTLS(c)
		if err != nil {
			t.Fatal(err)
		}
		return between
	}
	node := between()
	if err := handshakeOf(t, node, node, "localhost"); err != nil {
		t.Errorf("two nodes: %v", err)
	}
	if handshakeOf(t, node, node, "elsewhere") == nil {
		t.Error("a node under another's host name was accepted")
	}
	for name, client := range map[string]*tls.Config{"no": ca.Client(), "a client's": ca.Client(ca.Issue("alice")), "a foreign": ca.Client(foreign.Issue("node"))} {
		if handshakeOf(t, client, node, "localhost") == nil {
			t.Errorf("%s certificate was accepted", name)
		}
	}
	given["ssl.endpoint.identification.algorithm"] = ""
	if err := handshakeOf(t, between(), node, "elsewhere"); err != nil {
		t.Errorf("without the check of host names: %v", err)
	}
	if handshakeOf(t, between(), &tls.Config{Certificates: []tls.Certificate{foreign.Issue("node").TLS}}, "localhost") == nil {
		t.Error("without the check of host names, a foreign node was accepted")
	}
	delete(given, "ssl.truststore.location")
	if err := Check(c); err == nil || !strings.Contains(err.Error(), "no truststore") {
		t.Errorf("neither a truststore nor a key: %v", err)
	}
}
