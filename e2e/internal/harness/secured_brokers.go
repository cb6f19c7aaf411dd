package harness

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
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

// SecuredBrokers are Apache Kafka as e2e/peers/kafka.sh sets it up, or sluice set up the same way.
type SecuredBrokers struct {
	T      *testing.T
	Dir    string
	Values map[string]string // addresses by protocol in lower case, truststore and keystore
}

func (b SecuredBrokers) Must(err error) {
	b.T.Helper()
	Must(b.T, err)
}

// File writes a file for the test and returns its path.
func (b SecuredBrokers) File(name string, content []byte) string {
	b.T.Helper()
	path := filepath.Join(b.Dir, name)
	b.Must(os.WriteFile(path, content, 0o600))
	return path
}

// ServeSecuredBrokers starts sluice with a listener of each protocol. Broker configs in configs win.
func ServeSecuredBrokers(t *testing.T, nodes int, configs ...string) SecuredBrokers {
	t.Helper()
	b, _ := ServeSecuredCluster(t, nodes, configs...)
	return b
}

// ServeSecuredCluster is ServeSecuredBrokers for a test that also needs the nodes.
func ServeSecuredCluster(t *testing.T, nodes int, configs ...string) (SecuredBrokers, *Cluster) {
	t.Helper()
	c := PrepareCluster(t, ClusterSettings{Nodes: nodes, Args: []string{"--auto-create-topics"}})
	b := SecuredBrokers{t, c.Dir, map[string]string{"truststore": filepath.Join(c.Dir, "ca.crt"), "keystore": filepath.Join(c.Dir, "alice.pem")}}
	b.IssueCertificates("localhost", "alice")
	users := filepath.Join(c.Dir, "initial-users") // nobody anonymous may create a super user
	if _, errs, code := Call(t, "user", "create", "admin", "--password-file", b.File("admin.pw", []byte("admin-secret")), "--initial-users", users); code != 0 {
		t.Fatal(errs)
	}
	all := map[string]string{}
	for _, config := range append([]string{
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + filepath.Join(b.Dir, "localhost.pem"),
		"ssl.truststore.type=PEM", "ssl.truststore.location=" + b.Values["truststore"], "ssl.client.auth=requested",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin;User:ANONYMOUS",
	}, configs...) {
		name, _, _ := strings.Cut(config, "=")
		all[name] = config
	}
	for _, m := range c.Others() {
		if nodes == 1 {
			m.Listen, m.Args = "", nil
		}
		var listeners []string
		for _, protocol := range []string{"plaintext", "ssl", "sasl_plaintext", "sasl_ssl"} {
			addr := FreeAddr(t)
			listeners = append(listeners, strings.ToUpper(protocol)+"://"+addr)
			b.Values[protocol] = strings.TrimPrefix(b.Values[protocol]+","+addr, ",")
		}
		m.Args = append(m.Args, "--kafka", strings.Join(listeners, ","), "--initial-users", users)
		m.Wrap = []string{"env", "SLUICE_BROKER_CONFIGS=" + strings.Join(slices.Collect(maps.Values(all)), " ")}
	}
	c.StartAll()
	for _, user := range []string{"alice", "bob"} {
		b.addUser(user)
	}
	return b, c
}

// IssueCertificates writes a CA as ca.crt and ca.der, and for each name NAME.key, NAME.crt,
// NAME.der, NAME.pem with key and certificate, and NAME.p12 with the password "store-secret".
func (b SecuredBrokers) IssueCertificates(names ...string) {
	var ca *x509.Certificate
	var caKey *ecdsa.PrivateKey
	for _, name := range append([]string{"ca"}, names...) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		b.Must(err)
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
			IsCA: ca == nil, BasicConstraintsValid: true, DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		}
		if ca == nil {
			ca, caKey = template, key
		}
		der, err := x509.CreateCertificate(rand.Reader, template, ca, key.Public(), caKey)
		b.Must(err)
		certificate, err := x509.ParseCertificate(der)
		b.Must(err)
		if template.IsCA {
			ca = certificate
		}
		keyDER, err := x509.MarshalPKCS8PrivateKey(key)
		b.Must(err)
		store, err := pkcs12.Modern.Encode(key, certificate, []*x509.Certificate{ca}, "store-secret")
		b.Must(err)
		keyPEM, certificatePEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		for suffix, content := range map[string][]byte{".key": keyPEM, ".crt": certificatePEM, ".der": der, ".p12": store, ".pem": []byte(string(keyPEM) + string(certificatePEM))} {
			b.File(name+suffix, content)
		}
	}
}

// JavaTruststore is the path of a JKS file with the brokers' CA and the password "store-secret".
func (b SecuredBrokers) JavaTruststore() string {
	text, err := os.ReadFile(b.Values["truststore"])
	b.Must(err)
	block, _ := pem.Decode(text)
	store := keystore.New()
	b.Must(store.SetTrustedCertificateEntry("ca", keystore.TrustedCertificateEntry{Certificate: keystore.Certificate{Type: "X509", Content: block.Bytes}}))
	var out bytes.Buffer
	b.Must(store.Store(&out, []byte("store-secret")))
	return b.File("trust.jks", out.Bytes())
}

// administer runs do as a super user.
func (b SecuredBrokers) administer(do func(*kgo.Client) error) {
	b.T.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(b.Values["plaintext"], ",")...))
	b.Must(err)
	defer client.Close()
	b.Must(do(client))
}

// addUser gives name the password NAME-secret, and waits until every broker takes it.
func (b SecuredBrokers) addUser(name string) {
	b.T.Helper()
	b.administer(func(c *kgo.Client) error {
		for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
			answers, err := kadm.NewClient(c).AlterUserSCRAMs(b.T.Context(), nil, []kadm.UpsertSCRAM{{User: name, Mechanism: mechanism, Iterations: 4096, Password: name + "-secret"}})
			if err = errors.Join(err, answers.Error()); err != nil {
				return err
			}
		}
		return nil
	})
	for addr := range strings.SplitSeq(b.Values["sasl_plaintext"], ",") {
		client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.SASL(scram.Auth{User: name, Pass: name + "-secret"}.AsSha512Mechanism()))
		b.Must(err)
		Until(b.T, name+" can log in", func() bool { return client.Ping(b.T.Context()) == nil })
		client.Close()
	}
}

// AllowOnly replaces the ACLs of a principal. A rule is "OPERATION TYPE NAME": "read topic orders".
func (b SecuredBrokers) AllowOnly(principal string, rules ...string) {
	b.T.Helper()
	all := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow(principal).AllowHosts().Operations()
	create := kmsg.NewPtrCreateACLsRequest()
	for _, rule := range rules {
		words := strings.Fields(rule)
		operation, err := kmsg.ParseACLOperation(words[0])
		b.Must(err)
		resource, err := kmsg.ParseACLResourceType(words[1])
		b.Must(err)
		create.Creations = append(create.Creations, kmsg.CreateACLsRequestCreation{ResourceType: resource, ResourceName: words[2],
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: principal, Host: "*", Operation: operation, PermissionType: kmsg.ACLPermissionTypeAllow})
	}
	b.administer(func(c *kgo.Client) error {
		await := func(count int) {
			Until(b.T, fmt.Sprint(principal, " has the ACLs ", rules), func() bool {
				found, err := kadm.NewClient(c).DescribeACLs(b.T.Context(), all)
				return err == nil && len(found[0].Described) == count
			})
		}
		if _, err := kadm.NewClient(c).DeleteACLs(b.T.Context(), all); err != nil {
			return err
		}
		if await(0); len(rules) == 0 {
			return nil
		}
		_, err := create.RequestWith(b.T.Context(), c)
		if err == nil {
			await(len(rules))
		}
		return err
	})
}

func ScramEntry(user, password string) string {
	return fmt.Sprintf("org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;", user, password)
}

// ClientProperties writes a file with which user logs in by SCRAM over TLS. Lines in more win.
func (b SecuredBrokers) ClientProperties(user string, more ...string) string {
	return b.File("client.properties", []byte(strings.Join(append([]string{
		"bootstrap.servers=" + b.Values["sasl_ssl"], "security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512",
		"sasl.jaas.config=" + ScramEntry(user, user+"-secret"), "ssl.truststore.location=" + b.Values["truststore"],
	}, more...), "\n")))
}

// AsInitialAdmin returns the options of a client that uses what sluice security init wrote to dir.
func AsInitialAdmin(t *testing.T, dir string) []kgo.Opt {
	t.Helper()
	read := func(name string) []byte {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(read("ca.crt"))
	password := regexp.MustCompile(`password="(.*)"`).FindSubmatch(read("client.properties"))[1]
	return []kgo.Opt{kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(scram.Auth{User: "admin", Pass: string(password)}.AsSha512Mechanism())}
}
