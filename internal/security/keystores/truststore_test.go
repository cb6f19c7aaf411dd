package keystores

import (
	"crypto/x509"
	"testing"
)

const keystores = "../../../actors/source/testdata/keystores/"

// A keystore serves as a truststore, too: Java trusts the certificate of its key.
func TestAKeystoreIsATruststoreOfItsOwnCertificate(t *testing.T) {
	for _, name := range []string{"java.p12", "java.jks", "openssl.p12"} {
		own, err := LoadKeystore(keystores+name, "changeit")
		if err != nil {
			t.Fatal(err)
		}
		first, err := x509.ParseCertificate(own.Certificate[0])
		if err != nil {
			t.Fatal(err)
		}
		want := x509.NewCertPool()
		want.AddCert(first)
		if got, err := LoadTruststore(keystores+name, "changeit"); err != nil || !got.Equal(want) {
			t.Errorf("%s: it trusts others: %v", name, err)
		}
	}
	if _, err := LoadTruststore("truststore_test.go", ""); err == nil {
		t.Error("a text is taken for a truststore")
	}
}
