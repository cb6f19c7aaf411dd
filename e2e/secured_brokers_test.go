package e2e

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"software.sslmate.com/src/go-pkcs12"
)

// securedBrokers are Apache Kafka as e2e/peers/kafka.sh sets it up, or sluice set up the same way.
type securedBrokers struct {
	t      *testing.T
	dir    string
	values map[string]string // addresses by protocol in lower case, truststore and keystore
}

func (b securedBrokers) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// file writes a file for the test and returns its path.
func (b securedBrokers) file(name string, content []byte) string {
	b.t.Helper()
	path := filepath.Join(b.dir, name)
	b.must(os.WriteFile(path, content, 0o600))
	return path
}

// serveSecuredBrokers starts sluice with a listener of each protocol. Broker configs in configs win.
func serveSecuredBrokers(t *testing.T, nodes int, configs ...string) securedBrokers {
	t.Helper()
	c := prepareCluster(t, clusterSettings{nodes: nodes, args: []string{"--auto-create-topics"}})
	b := securedBrokers{t, c.dir, map[string]string{"truststore": filepath.Join(c.dir, "ca.crt"), "keystore": filepath.Join(c.dir, "alice.pem")}}
	b.issueCertificates("localhost", "alice")
	users := filepath.Join(c.dir, "initial-users") // nobody anonymous may create a super user
	if _, errs, code := call(t, "user", "create", "admin", "--password-file", b.file("admin.pw", []byte("admin-secret")), "--initial-users", users); code != 0 {
		t.Fatal(errs)
	}
	all := map[string]string{}
	for _, config := range append([]string{
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + filepath.Join(b.dir, "localhost.pem"),
		"ssl.truststore.type=PEM", "ssl.truststore.location=" + b.values["truststore"], "ssl.client.auth=requested",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin;User:ANONYMOUS",
	}, configs...) {
		name, _, _ := strings.Cut(config, "=")
		all[name] = config
	}
	for _, m := range c.others() {
		if nodes == 1 {
			m.listen, m.args = "", nil
		}
		var listeners []string
		for _, protocol := range []string{"plaintext", "ssl", "sasl_plaintext", "sasl_ssl"} {
			addr := freeAddr(t)
			listeners = append(listeners, strings.ToUpper(protocol)+"://"+addr)
			b.values[protocol] = strings.TrimPrefix(b.values[protocol]+","+addr, ",")
		}
		m.args = append(m.args, "--kafka", strings.Join(listeners, ","), "--initial-users", users)
		m.wrap = []string{"env", "SLUICE_BROKER_CONFIGS=" + strings.Join(slices.Collect(maps.Values(all)), " ")}
	}
	c.startAll()
	for _, user := range []string{"alice", "bob"} {
		b.addUser(user)
	}
	return b
}

// issueCertificates writes a CA as ca.crt and ca.der, and for each name NAME.key, NAME.crt,
// NAME.der, NAME.pem with key and certificate, and NAME.p12 with the password "store-secret".
func (b securedBrokers) issueCertificates(names ...string) {
	var ca *x509.Certificate
	var caKey *ecdsa.PrivateKey
	for _, name := range append([]string{"ca"}, names...) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		b.must(err)
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
			IsCA: ca == nil, BasicConstraintsValid: true, DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		}
		if ca == nil {
			ca, caKey = template, key
		}
		der, err := x509.CreateCertificate(rand.Reader, template, ca, key.Public(), caKey)
		b.must(err)
		certificate, err := x509.ParseCertificate(der)
		b.must(err)
		if template.IsCA {
			ca = certificate
		}
		keyDER, err := x509.MarshalPKCS8PrivateKey(key)
		b.must(err)
		store, err := pkcs12.Modern.Encode(key, certificate, []*x509.Certificate{ca}, "store-secret")
		b.must(err)
		keyPEM, certificatePEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		for suffix, content := range map[string][]byte{".key": keyPEM, ".crt": certificatePEM, ".der": der, ".p12": store, ".pem": []byte(string(keyPEM) + string(certificatePEM))} {
			b.file(name+suffix, content)
		}
	}
}

// javaTruststore is the path of a JKS file with the brokers' CA and the password "store-secret".
func (b securedBrokers) javaTruststore() string {
	text, err := os.ReadFile(b.values["truststore"])
	b.must(err)
	block, _ := pem.Decode(text)
	store := keystore.New()
	b.must(store.SetTrustedCertificateEntry("ca", keystore.TrustedCertificateEntry{Certificate: keystore.Certificate{Type: "X509", Content: block.Bytes}}))
	var out bytes.Buffer
	b.must(store.Store(&out, []byte("store-secret")))
	return b.file("trust.jks", out.Bytes())
}

// administer runs do as a super user.
func (b securedBrokers) administer(do func(*kgo.Client) error) {
	b.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(b.values["plaintext"], ",")...))
	b.must(err)
	defer client.Close()
	b.must(do(client))
}

// addUser gives name the password NAME-secret, and waits until every broker takes it.
func (b securedBrokers) addUser(name string) {
	b.t.Helper()
	b.administer(func(c *kgo.Client) error {
		for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
			answers, err := kadm.NewClient(c).AlterUserSCRAMs(b.t.Context(), nil, []kadm.UpsertSCRAM{{User: name, Mechanism: mechanism, Iterations: 4096, Password: name + "-secret"}})
			if err = errors.Join(err, answers.Error()); err != nil {
				return err
			}
		}
		return nil
	})
	for addr := range strings.SplitSeq(b.values["sasl_plaintext"], ",") {
		client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.SASL(scram.Auth{User: name, Pass: name + "-secret"}.AsSha512Mechanism()))
		b.must(err)
		until(b.t, name+" can log in", func() bool { return client.Ping(b.t.Context()) == nil })
		client.Close()
	}
}

// allowOnly replaces the ACLs of a principal. A rule is "OPERATION TYPE NAME": "read topic orders".
func (b securedBrokers) allowOnly(principal string, rules ...string) {
	b.t.Helper()
	all := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow(principal).AllowHosts().Operations()
	create := kmsg.NewPtrCreateACLsRequest()
	for _, rule := range rules {
		words := strings.Fields(rule)
		operation, err := kmsg.ParseACLOperation(words[0])
		b.must(err)
		resource, err := kmsg.ParseACLResourceType(words[1])
		b.must(err)
		create.Creations = append(create.Creations, kmsg.CreateACLsRequestCreation{ResourceType: resource, ResourceName: words[2],
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: principal, Host: "*", Operation: operation, PermissionType: kmsg.ACLPermissionTypeAllow})
	}
	b.administer(func(c *kgo.Client) error {
		await := func(count int) {
			until(b.t, fmt.Sprint(principal, " has the ACLs ", rules), func() bool {
				found, err := kadm.NewClient(c).DescribeACLs(b.t.Context(), all)
				return err == nil && len(found[0].Described) == count
			})
		}
		if _, err := kadm.NewClient(c).DeleteACLs(b.t.Context(), all); err != nil {
			return err
		}
		if await(0); len(rules) == 0 {
			return nil
		}
		_, err := create.RequestWith(b.t.Context(), c)
		if err == nil {
			await(len(rules))
		}
		return err
	})
}

func scramEntry(user, password string) string {
	return fmt.Sprintf("org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;", user, password)
}

// clientProperties writes a file with which user logs in by SCRAM over TLS. Lines in more win.
func (b securedBrokers) clientProperties(user string, more ...string) string {
	return b.file("client.properties", []byte(strings.Join(append([]string{
		"bootstrap.servers=" + b.values["sasl_ssl"], "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512",
		"sasl.jaas.config=" + scramEntry(user, user+"-secret"), "ssl.truststore.location=" + b.values["truststore"],
	}, more...), "\n")))
}
