package clientprops_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/topologies/clientprops"
)

// identity is a self-signed certificate for a host that no broker here has.
type identity struct {
	tls.Certificate
	certificatePEM, keyPEM, file string
}

func newIdentity(t *testing.T) identity {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	public, private, err := ed25519.GenerateKey(rand.Reader)
	must(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"broker.invalid"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	must(err)
	id := identity{
		Certificate:    tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private},
		certificatePEM: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		keyPEM:         string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
		file:           filepath.Join(t.TempDir(), "store.pem"),
	}
	must(os.WriteFile(id.file, []byte(id.certificatePEM+id.keyPEM), 0o600))
	return id
}

// connects reports whether a client with these settings gets an answer from fake.
func connects(t *testing.T, fake *kfake.Cluster, settings ...string) error {
	t.Helper()
	c, err := component(clientprops.Consumer, append(settings, "bootstrap.servers="+fake.ListenAddrs()[0])...)
	if err != nil {
		t.Fatal(err)
	}
	cl, err := kgo.NewClient(c.Options...)
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	return cl.Ping(t.Context())
}

func TestTLSUsesTheStoresAndChecksTheBroker(t *testing.T) {
	id, stranger := newIdentity(t), newIdentity(t)
	fake := kfake.MustCluster(kfake.NumBrokers(1), kfake.TLS(&tls.Config{Certificates: []tls.Certificate{id.Certificate}, ClientAuth: tls.RequireAnyClientCert}))
	defer fake.Close()
	const anyHost = "ssl.disableTLSHostnameVerification=true"
	trust, key := "ssl.truststore.location="+id.file, "ssl.keystore.location="+id.file
	folded := strings.NewReplacer("\n", " ").Replace
	for name, c := range map[string]struct {
		settings []string
		works    bool
	}{
		"files": {[]string{trust, key, anyHost}, true},
		"inline": {[]string{"ssl.endpoint.identification.algorithm=", "ssl.truststore.certificates=" + folded(id.certificatePEM),
			"ssl.keystore.certificate.chain=" + folded(id.certificatePEM), "ssl.keystore.key=" + folded(id.keyPEM)}, true},
		"wrong host name":       {[]string{trust, key}, false},
		"untrusted broker":      {[]string{"ssl.truststore.location=" + stranger.file, key, anyHost}, false},
		"no client certificate": {[]string{trust, anyHost}, false},
	} {
		if err := connects(t, fake, append(c.settings, "security.protocol=ssl")...); (err == nil) != c.works {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSASLTakesItsCredentialsFromTheJAASEntry(t *testing.T) {
	for _, mechanism := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		fake := kfake.MustCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.Superuser(mechanism, "flume", `a "b"; c=d`))
		defer fake.Close()
		if err := connects(t, fake, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism="+mechanism,
			`sasl.jaas.config=some.LoginModule required username=flume password = "a \"b\"; c=d";`); err != nil {
			t.Errorf("%s: %v", mechanism, err)
		}
	}
}

func TestSecurityThatCannotWorkIsRefusedWithoutShowingSecrets(t *testing.T) {
	for settings, want := range map[string]string{
		"security.protocol=SASL_SSL": `"GSSAPI" is not supported`,
		"security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN sasl.jaas.config=password=hunter2": "needs sasl.jaas.config",
		"security.protocol=SSL ssl.truststore.location=/no/such/file":                             "no such file",
		"security.protocol=SSL ssl.keystore.key=hunter2":                                          "PEM",
	} {
		_, err := component(clientprops.Producer, strings.Fields(settings)...)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q", settings, err, want)
		}
	}
}
