package beside

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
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
