package certs

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/security/trust"
)

// fileMax bounds the file of a store.
const fileMax = 4 << 20

// source is where a store comes from.
type source struct {
	key    string   // the setting that names it, for errors
	paths  []string // read one after the other
	inline []byte   // used where there are no paths
}

func (s source) String() string {
	return strings.TrimSpace(s.key + " " + strings.Join(s.paths, ", "))
}

func (s source) wrap(err error) error { return fmt.Errorf("%s: %w", s, err) }

func (s source) read() ([]byte, error) {
	text := s.inline
	for i, path := range s.paths {
		content, err := bounded.ReadRegular(path, fileMax)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			text = append(text, '\n')
		}
		text = append(text, content...)
	}
	return text, nil
}

// store is a keystore, a truststore or a file of revocation lists that can be loaded again.
// The Watcher's lock guards all but current.
type store struct {
	source source
	kind   string // keystore, truststore or crl
	parse  func(text []byte) (*content, error)
	// accept may refuse a replacement.
	accept  func(old, next *content) error
	current atomic.Pointer[content]

	// Digests of the files: at the last poll, and at the last attempt to load them.
	seen, tried [sha256.Size]byte
	err         error // of that attempt
	warned      time.Time
}

// open loads the store for the first time.
func (s *store) open() error {
	text, err := s.source.read()
	var c *content
	if err == nil {
		c, err = s.parse(text)
	}
	if err != nil {
		return s.source.wrap(err)
	}
	s.current.Store(c)
	s.seen = sha256.Sum256(text)
	s.tried = s.seen
	return nil
}

// refresh loads changed files. It compares their content, which a swapped symlink changes
// too. Unless now is set it waits until two polls agree, so that it takes neither half a
// file nor a new certificate with the old key.
func (s *store) refresh(now bool, log *slog.Logger) {
	text, err := s.source.read()
	digest := sha256.Sum256(text)
	settled := digest == s.seen
	s.seen = digest
	if digest == s.tried && (s.err == nil || !now) || !settled && !now {
		return
	}
	s.tried = digest
	var next *content
	if err == nil {
		next, err = s.parse(text)
	}
	if err == nil && s.accept != nil {
		err = s.accept(s.current.Load(), next)
	}
	if s.err = err; err != nil {
		log.Error("cannot reload the TLS "+s.kind+"; the previous one stays in use", "from", s.source.String(), "err", err)
		return
	}
	s.current.Store(next)
	s.warned = time.Time{}
	log.Info("reloaded the TLS "+s.kind, "from", s.source.String(), "expires", next.expiry().UTC())
	s.logWarnings(log)
}

func (s *store) logWarnings(log *slog.Logger) {
	for _, warning := range s.current.Load().warnings {
		log.Warn(warning, "from", s.source.String())
	}
}

// warnOfExpiry is not for truststores: a truststore often holds CAs that nobody uses any more.
func (s *store) warnOfExpiry(now time.Time, log *slog.Logger) {
	c := s.current.Load()
	expiry := c.expiry()
	due := s.kind == keystoreKind && expiry.Sub(now) <= period.CertificateWarning.Duration() || s.kind == crlKind && now.After(expiry)
	if !due || now.Sub(s.warned) < period.CertificateReminder.Duration() {
		return
	}
	period.CertificateWarning.FiredOnceIf(s.kind == keystoreKind, expiry)
	period.CertificateReminder.FiredIf(!s.warned.IsZero())
	s.warned = now
	if s.kind == crlKind {
		log.Error("the revocation list is out of date and stays in use; replace the file", "from", s.source.String(), "next_update", expiry.UTC())
	} else if now.After(expiry) {
		log.Error("the TLS certificate has expired, so peers refuse it; replace the file", "from", s.source.String(), "expired", expiry.UTC())
	} else {
		log.Warn("the TLS certificate expires soon; replace the file", "from", s.source.String(), "expires", expiry.UTC())
	}
}

// expiry is when the first of the certificates expires, or the first list is due.
func (c *content) expiry() time.Time {
	if c.crls != nil {
		return c.crls.NextUpdate()
	}
	return slices.MinFunc(c.certificates, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}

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
