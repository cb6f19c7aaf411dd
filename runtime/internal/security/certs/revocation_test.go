package certs

import (
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/certs/certstest"
)

// version1 returns a list in DER form without its version field, signed again.
func version1(t *testing.T, ca *certstest.CA, list []byte) []byte {
	t.Helper()
	var crl struct {
		TBS, Algorithm asn1.RawValue
		Signature      asn1.BitString
	}
	block, _ := pem.Decode(list)
	_, err := asn1.Unmarshal(block.Bytes, &crl)
	check(t, err)
	crl.TBS.FullBytes, crl.TBS.Bytes = nil, crl.TBS.Bytes[3:]
	tbs, err := asn1.Marshal(crl.TBS)
	check(t, err)
	digest := sha256.Sum256(tbs)
	signature, err := ca.TLS.PrivateKey.(crypto.Signer).Sign(rand.Reader, digest[:], crypto.SHA256)
	check(t, err)
	crl.Signature = asn1.BitString{Bytes: signature, BitLength: 8 * len(signature)}
	der, err := asn1.Marshal(crl)
	check(t, err)
	return der
}

func TestARevokedClientIsRefusedOnceTheListIsReloaded(t *testing.T) {
	ca := certstest.NewCA(t)
	alice, bob, path := ca.Issue("alice"), ca.Issue("bob"), file(t, ca.CRL())
	s := newServer(t, props(ca.Configs(), "ssl.client.auth", "required", trust.CRLSetting, path))
	w := NewWatcher(slog.New(slog.DiscardHandler))
	defer w.Close()
	w.Add("OUT", s)
	_, _, err := connect(t, s, ca.Client(alice))
	check(t, err)
	for _, next := range []struct {
		text    []byte
		refusal string
	}{
		{version1(t, ca, ca.CRL(alice)), ""},
		{ca.CRL(alice), ""},
		{nil, "holds no revocation list"},
		{slices.Concat(ca.CRL(), ca.CRL(alice)[:99]), "cut off"},
		{certstest.NewCA(t).CRL(), "not validly signed"},
	} {
		check(t, os.WriteFile(path, next.text, 0o600))
		if err := w.ReloadFile(path); (err == nil) != (next.refusal == "") || err != nil && !strings.Contains(err.Error(), next.refusal) {
			t.Errorf("reload: %v, want %q", err, next.refusal)
		}
		_, _, err := connect(t, s, ca.Client(alice))
		if f, ok := errors.AsType[*Failure](err); !ok || f.Reason != Revoked || f.Subject != "CN=alice" {
			t.Errorf("after %q: got %v, want alice revoked", next.refusal, err)
		}
		_, _, err = connect(t, s, ca.Client(bob))
		check(t, err)
	}
}

func TestAClientOfACAWithoutAListIsRefused(t *testing.T) {
	ca, other := certstest.NewCA(t), certstest.NewCA(t)
	s, err := NewServer(props(ca.Configs(), "ssl.client.auth", "requested", trust.CRLSetting, file(t, ca.CRL()),
		"ssl.truststore.location", file(t, slices.Concat(ca.CertPEM, other.CertPEM))), security.SSL)
	check(t, err)
	if _, _, err := connect(t, s, ca.Client(other.Issue("alice"))); err == nil || !strings.Contains(err.Error(), "no revocation list") {
		t.Errorf("got %v, want the missing list", err)
	}
	if _, principal, err := connect(t, s, ca.Client()); err != nil || principal != security.Anonymous {
		t.Errorf("without a certificate: %q, %v", principal, err)
	}
}

func TestARevokedNodeIsRefusedInBothDirections(t *testing.T) {
	ca := certstest.NewCA(t)
	stolen := ca.Issue("n2")
	path := file(t, ca.CRL(stolen))
	peers, err := NewPeers(props(ca.Configs(), trust.CRLSetting, path))
	check(t, err)
	if _, err := NewCluster(stolen.Keystore, stolen.Keystore, ca.CertFile, path); !errors.Is(err, trust.ErrRevoked) {
		t.Errorf("a node whose own certificate is revoked: %v", err)
	}
	for _, a := range []Addresses{{}, byNames} {
		revoked, byFlags, byListener := cluster(t, ca, stolen, "").Config(a), cluster(t, ca, ca.Issue("n1"), path).Config(a), peers.Between(a, nil)
		check(t, errors.Join(meet(t, byFlags, byListener, "localhost"), meet(t, byListener, byFlags, "localhost")))
		for i, err := range []error{
			meet(t, byFlags, revoked, "localhost"), meet(t, revoked, byFlags, "localhost"),
			meet(t, byListener, revoked, "localhost"), meet(t, revoked, byListener, "localhost"),
		} {
			if !errors.Is(err, trust.ErrRevoked) {
				t.Errorf("%v, handshake %d: got %v, want a revoked certificate", a, i, err)
			}
		}
	}
}

func TestANodesOpenConnectionIsRefusedOnceItIsRevokedOrItsCAIsRemoved(t *testing.T) {
	ca, former := certstest.NewCA(t), certstest.NewCA(t)
	own, kept, stolen, old := ca.Issue("n1"), ca.Issue("n2"), ca.Issue("n3"), former.Issue("n4")
	cas, lists := file(t, slices.Concat(ca.CertPEM, former.CertPEM)), file(t, slices.Concat(ca.CRL(), former.CRL()))
	c, err := NewCluster(own.Keystore, own.Keystore, cas, lists)
	check(t, err)
	c.Config(Addresses{}) // by IP addresses, where no CA can be added
	w := NewWatcher(slog.New(slog.DiscardHandler))
	defer w.Close()
	w.Add("cluster", c)
	recheck := c.Recheck()
	wantTrusted := func(want ...bool) {
		t.Helper()
		for i, peer := range []certstest.Cert{kept, stolen, old} {
			if err := recheck([]*x509.Certificate{peer.TLS.Leaf}); (err == nil) != want[i] {
				t.Errorf("%s: got %v, want trusted: %t", peer.TLS.Leaf.Subject, err, want[i])
			}
		}
	}
	wantTrusted(true, true, true)
	check(t, errors.Join(os.WriteFile(lists, slices.Concat(ca.CRL(stolen), former.CRL()), 0o600), w.ReloadFile(lists)))
	wantTrusted(true, false, true)
	check(t, errors.Join(os.WriteFile(cas, ca.CertPEM, 0o600), w.ReloadFile(cas)))
	wantTrusted(true, false, false)
}
