package keystores

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"os/exec"
	"strings"
	"testing"
)

func TestEncryptedPEMKeysOfOpenSSLOpen(t *testing.T) {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("needs openssl")
	}
	pair, err := LoadKeystore("testdata/chain.p12", "changeit")
	if err != nil {
		t.Fatal(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	for _, cipher := range []string{"-v2 aes-256-cbc", "-v2 des3", "-v1 PBE-SHA1-3DES"} {
		cmd := exec.Command("openssl", strings.Fields("pkcs8 -topk8 -passout pass:changeit "+cipher)...)
		cmd.Stdin = bytes.NewReader(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
		text, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s: %v", cipher, err)
		}
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})...)
		if _, err := ParseKeystore(text, "changeit"); err != nil {
			t.Errorf("%s: %v", cipher, err)
		}
		for _, password := range []string{"", "other"} {
			if _, err := ParseKeystore(text, password); err == nil || !strings.Contains(err.Error(), "password") {
				t.Errorf("%s with the password %q: got %v, want an error about the password", cipher, password, err)
			}
		}
	}
}
