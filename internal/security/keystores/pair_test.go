package keystores

import (
	"strings"
	"testing"
)

// Up to Java 13 keytool made DSA keys unless told otherwise.
func TestAKeyThatTLSCannotUseIsSkippedOrNamed(t *testing.T) {
	for _, name := range []string{"dsa-first.jks", "dsa-first.p12"} {
		if own, err := LoadKeystore("testdata/"+name, "changeit"); err != nil || own.Leaf.Subject.CommonName != "ec" {
			t.Errorf("%s: want its second key: %v", name, err)
		}
		if _, err := LoadTruststore("testdata/"+name, "changeit"); err != nil {
			t.Errorf("%s as a truststore: %v", name, err)
		}
	}
	if _, err := LoadKeystore("testdata/dsa.jks", "changeit"); err == nil || !strings.Contains(err.Error(), "-keyalg RSA") {
		t.Errorf("a DSA key alone: got %v, want the remedy", err)
	}
}
