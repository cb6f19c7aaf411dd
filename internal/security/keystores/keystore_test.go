package keystores

import (
	"crypto/sha1"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// keytool 17 wrote the .jks files, two-keys.p12 and trust.p12; OpenSSL 3.0 wrote the rest.
// two-keys has the keys zulu and alpha, in this order, and the trusted certificate ca.

func commonNames(t *testing.T, certificates [][]byte) (names []string) {
	t.Helper()
	for _, raw := range certificates {
		c, err := x509.ParseCertificate(raw)
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, c.Subject.CommonName)
	}
	return names
}

func TestKeystoresOfKeytoolAndOpenSSLOpen(t *testing.T) {
	for _, c := range []struct {
		file, password string
		chain          []string
	}{
		{"chain.p12", "changeit", []string{"one", "ca"}},
		{"rc2.p12", "changeit", []string{"one"}},
		{"no-mac.p12", "changeit", []string{"one"}},
		{"sha384-mac.p12", "changeit", []string{"one"}},
		{"two-keys.p12", "changeit", []string{"zulu", "alpha", "ca"}},
		{"two-keys.jks", "changeit", []string{"zulu"}},
		{"key-password.jks", "changeit", []string{"one"}}, // the store's password is another
		{"latin1.jks", "grüßgott", []string{"one"}},
		{"cyrillic.jks", "пароль12", []string{"one"}},
	} {
		t.Run(c.file, func(t *testing.T) {
			path := filepath.Join("testdata", c.file)
			got, err := LoadKeystore(path, c.password)
			if err != nil {
				t.Fatal(err)
			}
			if chain := commonNames(t, got.Certificate); !slices.Equal(chain, c.chain) {
				t.Errorf("got the chain %v, want %v", chain, c.chain)
			}
			want := path + ": the password is wrong"
			if _, err := LoadKeystore(path, c.password+"x"); err == nil || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("with a wrong password: got %v, want %s", err, want)
			}
		})
	}
}

func TestTruststoresOfKeytoolAndOpenSSLOpen(t *testing.T) {
	for _, c := range []struct {
		file, password string
		trusted        []string
	}{
		{"trust.p12", "changeit", []string{"ca"}},
		{"unmarked-trust.p12", "changeit", []string{"ca"}},
		{"unmarked-3des.p12", "changeit", []string{"ca"}},
		{"chain.p12", "changeit", []string{"one"}}, // an issuer in a key's chain is not trusted
		{"two-keys.p12", "changeit", []string{"ca", "zulu"}},
		{"trust.jks", "changeit", []string{"ca"}},
		{"trust.jks", "", []string{"ca"}},
		{"two-keys.jks", "", []string{"alpha", "ca", "zulu"}},
	} {
		pool, err := LoadTruststore(filepath.Join("testdata", c.file), c.password)
		if err != nil {
			t.Errorf("%s: %v", c.file, err)
			continue
		}
		var got []string
		//lint:ignore SA1019 deprecated for the system's pool only
		for _, raw := range pool.Subjects() { //nolint:staticcheck // as above
			var rdns pkix.RDNSequence
			if _, err := asn1.Unmarshal(raw, &rdns); err != nil {
				t.Fatal(err)
			}
			var name pkix.Name
			name.FillFromRDNSequence(&rdns)
			got = append(got, name.CommonName)
		}
		if slices.Sort(got); !slices.Equal(got, c.trusted) {
			t.Errorf("%s with password %q trusts %v, want %v", c.file, c.password, got, c.trusted)
		}
	}
}

func TestOnlyTheEntriesOfAJKSFileMustBeWhole(t *testing.T) {
	whole, err := os.ReadFile("testdata/trust.jks")
	if err != nil {
		t.Fatal(err)
	}
	withNewline := append(slices.Clone(whole), '\n')
	for size := range len(withNewline) + 1 {
		e, err := readJKS(withNewline[:size], "", false)
		if want := size >= len(whole)-sha1.Size; (err == nil) != want || (len(e.trusted) == 1) != want {
			t.Fatalf("%d of %d bytes: got %d certificates, %v", size, len(whole), len(e.trusted), err)
		}
	}
}

// The MAC's iteration count is set to what would take years to compute. The contents can
// be read without the MAC.
func TestAHugeIterationCountIsNotComputed(t *testing.T) {
	text, err := os.ReadFile("testdata/chain.p12")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Version int
		Safe    asn1.RawValue
		MAC     struct {
			Digest     asn1.RawValue
			Salt       []byte
			Iterations int64
		}
	}
	_, err = asn1.Unmarshal(text, &file)
	file.MAC.Iterations = 1 << 50
	text, failed := asn1.Marshal(file)
	path := filepath.Join(t.TempDir(), "slow.p12")
	if err := errors.Join(err, failed, os.WriteFile(path, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	if got, err := LoadKeystore(path, "changeit"); err != nil || len(got.Certificate) != 2 {
		t.Errorf("got %d certificates, %v; want 2", len(got.Certificate), err)
	}
}

func FuzzKeystore(f *testing.F) {
	for _, name := range []string{"two-keys.jks", "cyrillic.jks", "chain.p12", "no-mac.p12"} {
		text, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text, "changeit")
		f.Add(text[:len(text)/2], "пароль12")
	}
	f.Fuzz(func(t *testing.T, text []byte, password string) {
		path := filepath.Join(t.TempDir(), "store")
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := LoadKeystore(path, password); err == nil && (got.PrivateKey == nil || len(got.Certificate) == 0) {
			t.Error("no error, but no key or no certificate")
		}
		if pool, err := LoadTruststore(path, password); err == nil && pool.Equal(x509.NewCertPool()) {
			t.Error("no error, but nothing is trusted")
		}
	})
}
