package keystores

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

// The input is DER, which mutations of a keystore's encrypted or base64 text hardly reach.
func FuzzKeyAndCertificate(f *testing.F) {
	seed, err := LoadKeystore("testdata/chain.p12", "changeit")
	if err != nil {
		f.Fatal(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(seed.PrivateKey)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(key, seed.Certificate[0])
	f.Fuzz(func(t *testing.T, key, certificate []byte) {
		text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})...)
		fuzztest.LimitAllocation(t, len(text))
		if got, err := ParseKeystore(text, ""); err == nil && (got.PrivateKey == nil || !bytes.Equal(got.Certificate[0], certificate)) {
			t.Error("no error, but no key or another certificate")
		}
		if trusted, _, err := ParseTruststore(text, ""); err == nil && len(trusted) != 1 {
			t.Errorf("%d certificates are trusted, want 1", len(trusted))
		}
	})
}
