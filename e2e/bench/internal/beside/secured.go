package beside

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// A secured cluster has TLS and SCRAM for clients, and TLS for replication. Both products get
// their certificates and their password from sluice security init.

const superUser = "admin"

// kafkaSecured takes the CA, a user, its password and the node's keystore. It names the cipher that Go chooses.
const kafkaSecured = `listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
inter.broker.listener.name=SASL_SSL
sasl.enabled.mechanisms=SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
ssl.cipher.suites=TLS_AES_128_GCM_SHA256
ssl.truststore.type=PEM
ssl.truststore.location=%s
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=` + scramLogin + `
ssl.keystore.type=PEM
ssl.keystore.location=%s
`

// javaLogin takes the CA, a user and its password.
const javaLogin = `security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=%s
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=` + scramLogin + "\n"

const scramLogin = `org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;`

func (s *server) securityDir() string { return filepath.Join(s.dir, "security") }

func (s *server) securityFile(node int, name string) string {
	return filepath.Join(s.securityDir(), fmt.Sprint("n", node+1), name)
}

// secure sets the keystore and the password of s.
func (l *launcher) secure(ctx context.Context, s *server) error {
	args := []string{"security", "init", "--admin", superUser, s.securityDir()}
	for i := range s.nodes {
		args = append(args, fmt.Sprint("n", i+1))
	}
	if out, err := exec.CommandContext(ctx, l.sluice, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("sluice security init: %w: %s", err, out)
	}
	conf, err := os.ReadFile(filepath.Join(s.securityDir(), "kcat.conf"))
	_, rest, _ := strings.Cut(string(conf), "\nsasl.password=")
	s.keystore, s.password = filepath.Join(s.securityDir(), "ca.crt"), firstLine([]byte(rest))
	return err
}

// writeKeystore writes a self-signed certificate with its key.
func writeKeystore(path string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "bench"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().AddDate(1, 0, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})...)
	return os.WriteFile(path, text, 0o600)
}

// trusting is a client that trusts the certificate in keystore; nil if there is none.
func trusting(keystore string) (*tls.Config, error) {
	if keystore == "" {
		return nil, nil
	}
	text, err := os.ReadFile(keystore)
	client := &tls.Config{RootCAs: x509.NewCertPool()}
	client.RootCAs.AppendCertsFromPEM(text)
	return client, err
}
