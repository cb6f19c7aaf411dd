package certs

import (
	"crypto/x509"
	"encoding/pem"
	"slices"
	"testing"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/internal/testing/fuzztest"
	"github.com/sluicehq/sluice/runtime/internal/security/certs/certstest"
)

func FuzzRevocationLists(f *testing.F) {
	ca := certstest.NewCA(f)
	text := ca.CRL(ca.Cert)
	block, _ := pem.Decode(text)
	f.Add(text)
	f.Add(block.Bytes)
	f.Fuzz(func(t *testing.T, text []byte) {
		fuzztest.LimitAllocation(t, len(text))
		lists, err := trust.ParseCRLs(text)
		if err != nil {
			return
		}
		chain := []*x509.Certificate{ca.TLS.Leaf, ca.TLS.Leaf}
		_ = lists.Check([][]*x509.Certificate{chain})
		_ = lists.SignedBy(chain)
		if _, err := trust.ParseCRLs(slices.Concat(text, []byte("\n-----BEGIN X509 CRL-----\nMIIB"))); err == nil && utf8.Valid(text) {
			t.Error("a second list that is cut off goes unnoticed")
		}
	})
}
