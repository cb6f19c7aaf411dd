package certs

import (
	"crypto/tls"
	"slices"

	"github.com/sluicehq/sluice/internal/security/trust"
)

// files are the stores of an endpoint. trust is nil unless it asks peers for certificates, and
// revoked unless it has revocation lists.
type files struct{ keys, trust, revoked *store }

func (f *files) stores() []*store {
	return slices.DeleteFunc([]*store{f.keys, f.trust, f.revoked}, func(s *store) bool { return s == nil })
}

// openCRLs does nothing for an empty path. key is the setting that names it.
func (f *files) openCRLs(key, path string) error {
	if path == "" {
		return nil
	}
	f.revoked = &store{source: source{key: key, paths: []string{path}}, kind: crlKind}
	f.revoked.parse = func(text []byte) (*content, error) {
		lists, err := trust.ParseCRLs(text)
		if err == nil && f.trust != nil {
			err = lists.SignedBy(f.trust.current.Load().certificates)
		}
		return &content{crls: lists}, err
	}
	return f.revoked.open()
}

func (f *files) checkRevocation(state tls.ConnectionState) error {
	if f.revoked == nil {
		return nil
	}
	return f.revoked.current.Load().crls.Check(state.VerifiedChains)
}
