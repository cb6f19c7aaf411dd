package clientprops_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha1"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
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

// encryptKey writes a key as PKCS #8 with PBES2, as openssl pkcs8 -topk8 does.
func encryptKey(t *testing.T, keyPEM, password string) string {
	t.Helper()
	algorithm := func(parameters any, oid ...int) pkix.AlgorithmIdentifier {
		der, err := asn1.Marshal(parameters)
		if err != nil {
			t.Fatal(err)
		}
		return pkix.AlgorithmIdentifier{Algorithm: oid, Parameters: asn1.RawValue{FullBytes: der}}
	}
	salt, iv := []byte("saltsalt"), make([]byte, aes.BlockSize)
	key, err := pbkdf2.Key(sha1.New, password, salt, 2, 16)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := aes.NewCipher(key)
	plain, _ := pem.Decode([]byte(keyPEM))
	pad := aes.BlockSize - len(plain.Bytes)%aes.BlockSize
	data := append(plain.Bytes, bytes.Repeat([]byte{byte(pad)}, pad)...)
	cipher.NewCBCEncrypter(block, iv).CryptBlocks(data, data)
	kdf := algorithm([]any{salt, 2}, 1, 2, 840, 113549, 1, 5, 12)
	pbes2 := algorithm([]any{kdf, algorithm(iv, 2, 16, 840, 1, 101, 3, 4, 1, 2)}, 1, 2, 840, 113549, 1, 5, 13)
	return string(pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: algorithm([]any{pbes2, data}).Parameters.FullBytes}))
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
		fails    string
	}{
		"files": {[]string{trust, key, anyHost}, ""},
		"inline": {[]string{"ssl.endpoint.identification.algorithm=", "ssl.truststore.certificates=" + folded(id.certificatePEM),
			"ssl.keystore.certificate.chain=" + folded(id.certificatePEM), "ssl.keystore.key=" + folded(id.keyPEM)}, ""},
		"wrong host name":       {[]string{trust, key}, "for another host"},
		"untrusted broker":      {[]string{"ssl.truststore.location=" + stranger.file, key, anyHost}, "set ssl.truststore.location"},
		"no client certificate": {[]string{trust, anyHost}, "set ssl.keystore.location"},
		"encrypted inline key": {[]string{trust, anyHost, "ssl.keystore.certificate.chain=" + folded(id.certificatePEM),
			"ssl.keystore.key=" + folded(encryptKey(t, id.keyPEM, "hunter2")), "ssl.key.password=hunter2"}, ""},
		"a suite of TLS 1.2": {[]string{trust, key, anyHost, "ssl.cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"}, ""},
		"suites and an untrusted broker": {[]string{"ssl.truststore.location=" + stranger.file, key, anyHost,
			"ssl.cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"}, "unknown authority"},
		"a suite that the broker lacks":           {[]string{trust, key, anyHost, "ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"}, "ssl.cipher.suites"},
		"a suite that the broker does not choose": {[]string{trust, key, anyHost, "ssl.cipher.suites=TLS_AES_256_GCM_SHA384"}, "add it to ssl.cipher.suites"},
	} {
		err := clientprops.Explain(connects(t, fake, append(c.settings, "security.protocol=ssl")...))
		if (err == nil) != (c.fails == "") || err != nil && !strings.Contains(err.Error(), c.fails) {
			t.Errorf("%s: %v, want %q", name, err, c.fails)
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
		"security.protocol=SASL_SSL sasl.mechanism=AWS_MSK_IAM":                                   `"AWS_MSK_IAM" is not supported`,
		"security.protocol=SASL_SSL sasl.mechanism=PLAIN":                                         "needs sasl.jaas.config",
		"security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN sasl.jaas.config=password=hunter2": "at character 9",
		"security.protocol=SSL ssl.keystore.certificate.chain=x":                                  "needs ssl.keystore.key",
		"security.protocol=SSL ssl.engine.factory.class=a.Pinning":                                "cannot be loaded",
		"security.protocol=SSL ssl.cipher.suites=TLS_RSA_WITH_RC4_128_SHA":                        "no supported suite",
		"security.protocol=SSL ssl.truststore.location=/no/such/file":                             "no such file",
		"security.protocol=SSL ssl.keystore.key=hunter2":                                          "PEM",
	} {
		_, err := component(clientprops.Producer, strings.Fields(settings)...)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v, want %q", settings, err, want)
		}
	}
}
