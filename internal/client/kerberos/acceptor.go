package kerberos

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// Acceptor checks the tickets that clients present to one service. It never contacts a
// KDC. It is safe for concurrent use.
//
// gokrb5's service package is not used: it cannot authenticate the server, its replay
// cache is unbounded, and it panics on malformed tickets.
type Acceptor struct {
	service      Principal
	keytab       string
	getenv       func(string) string
	defaultRealm string
	enctypes     []int32
	skew         time.Duration
	now          func() time.Time
	replays      *replayCache
	lastKeys     atomic.Pointer[[]longTermKey]
}

// NewAcceptor reads the keytab, which must have a key of the principal, and krb5.conf if
// there is one.
func NewAcceptor(ctx context.Context, cfg Config) (*Acceptor, error) {
	service, err := ParsePrincipal(cfg.Principal)
	if err != nil {
		return nil, err
	}
	if cfg.Getenv == nil {
		cfg.Getenv = os.Getenv
	}
	conf, err := loadOptionalConf(cfg.Getenv)
	if err != nil {
		return nil, err
	}
	conf.source = cmp.Or(conf.source, "krb5.conf")
	service, keys, err := (&keytabLogin{principal: service, path: cfg.Keytab}).keys(ctx, conf)
	if err != nil {
		return nil, fmt.Errorf("cannot serve as %s: %w", service, err)
	}
	a := &Acceptor{
		service: service, keytab: cfg.Keytab, getenv: cfg.Getenv, defaultRealm: cmp.Or(conf.defaultRealm(), service.Realm),
		skew: conf.duration("clockskew", 5*time.Minute), now: time.Now, replays: &processReplays,
	}
	a.lastKeys.Store(&keys)
	a.enctypes, err = conf.enctypes("permitted_enctypes")
	return a, err
}

// loadOptionalConf does not miss a krb5.conf that nobody has named.
func loadOptionalConf(getenv func(string) string) (krb5Conf, error) {
	conf, err := loadKrb5Conf(getenv)
	if errors.Is(err, errNoConf) && !conf.named {
		return conf, nil
	}
	return conf, err
}

// Service is the complete principal that clients must ask for.
func (a *Acceptor) Service() Principal { return a.service }

// DefaultRealm is that of krb5.conf, or else the service's.
func (a *Acceptor) DefaultRealm() string { return a.defaultRealm }

// keys reads the keytab again. While it is unreadable or has no key of the service, as in
// the middle of a replacement, the last keys remain.
func (a *Acceptor) keys() []longTermKey {
	if ring, err := readKeytab(a.keytab); err == nil && len(ring[a.service]) > 0 {
		a.lastKeys.Store(new(ring[a.service]))
	}
	return *a.lastKeys.Load()
}

// proven is what a valid AP-REQ establishes.
type proven struct {
	client     Principal
	sessionKey types.EncryptionKey
	auth       types.Authenticator
	expires    time.Time // from when the ticket is refused
}

// verify checks an AP-REQ as in RFC 4120, section 3.2.3. With an error, the client is
// still set if the ticket was genuine.
func (a *Acceptor) verify(request messages.APReq) (p proven, err error) {
	t, err := a.open(request.Ticket)
	if err != nil {
		return p, err
	}
	p.client, p.sessionKey = principalOf(t.CName.NameString, t.CRealm), t.Key
	p.expires = t.EndTime.Add(a.skew)
	now := a.now()
	if err := a.checkTicket(t, now); err != nil {
		return p, err
	}
	plain, err := decrypt(t.Key, keyusage.AP_REQ_AUTHENTICATOR, request.EncryptedAuthenticator.Cipher)
	if err != nil || p.auth.Unmarshal(plain) != nil {
		return p, errors.New("the authenticator does not match the ticket")
	}
	if p.auth.CRealm != t.CRealm || !slices.Equal(p.auth.CName.NameString, t.CName.NameString) {
		return p, errors.New("the authenticator and the ticket name different clients")
	}
	if now.Sub(p.auth.CTime).Abs() > a.skew {
		return p, fmt.Errorf("clock skew is too great: the client's clock says %s; synchronize the clocks (NTP)", p.auth.CTime.UTC().Format(time.RFC3339))
	}
	return p, a.replays.add(p.client, plain, p.auth.CTime.Add(a.skew), now)
}

// open decrypts a ticket. Only the key decides whether it is for this service: the name
// and key version on its outside are not protected, and serve only to explain a failure.
func (a *Acceptor) open(t messages.Ticket) (part messages.EncTicketPart, err error) {
	if !slices.Contains(a.enctypes, t.EncPart.EType) {
		return part, fmt.Errorf("the ticket's encryption type %d is not among permitted_enctypes", t.EncPart.EType)
	}
	for _, key := range a.keys() {
		if key.KeyType != t.EncPart.EType {
			continue
		}
		if plain, err := decrypt(key.EncryptionKey, keyusage.KDC_REP_TICKET, t.EncPart.Cipher); err == nil {
			return part, part.Unmarshal(plain)
		}
	}
	if asked := principalOf(t.SName.NameString, t.Realm); asked != a.service {
		return part, fmt.Errorf("the ticket is for %.200q, but this service is %s; check the client's service name and the host name that it connects to", asked, a.service)
	}
	return part, fmt.Errorf("no key in the keytab decrypts the ticket (key version %d, encryption type %d); compare kvno with klist -ke", t.EncPart.KVNO, t.EncPart.EType)
}

func (a *Acceptor) checkTicket(t messages.EncTicketPart, now time.Time) error {
	start, name := t.StartTime, t.CName.NameString
	if start.IsZero() {
		start = t.AuthTime
	}
	ambiguous := func(s string) bool {
		return s == "" || strings.ContainsFunc(s, func(r rune) bool { return r == '/' || r == '@' || r < ' ' || r == 0x7f })
	}
	switch {
	case len(name) == 0 || slices.ContainsFunc(name, ambiguous) || ambiguous(t.CRealm):
		return errors.New("the client's name has an empty part, or a part with /, @ or a control character")
	case slices.Equal(name, []string{"WELLKNOWN", "ANONYMOUS"}):
		return errors.New("the ticket is anonymous")
	case t.Flags.At(flags.Invalid) != 0 || now.Add(a.skew).Before(start):
		return errors.New("the ticket is not valid yet")
	case now.Add(-a.skew).After(t.EndTime):
		return fmt.Errorf("the ticket expired at %s", t.EndTime.UTC().Format(time.RFC3339))
	case len(t.Transited.Contents) > 0 && t.Flags.At(flags.TransitedPolicyChecked) == 0:
		return a.checkPath(t)
	}
	return nil
}

// checkPath checks the transited realms, which Active Directory leaves to the service. It
// reads krb5.conf again, so that a change of [capaths] needs no restart.
func (a *Acceptor) checkPath(t messages.EncTicketPart) error {
	conf, err := loadOptionalConf(a.getenv)
	if err == nil {
		err = conf.checkTransited(t.Transited, t.CRealm, a.service.Realm)
	}
	if err != nil {
		return fmt.Errorf("the ticket came through other realms: %w", err)
	}
	return nil
}

// An authenticator is remembered for the allowed clock skew, usually five minutes. These
// limits then allow about 330 logins a second for one principal, and 1,300 in all.
const (
	maxReplayEntries          = 400_000
	maxReplayEntriesPerClient = 100_000
	replaySweepInterval       = 10 * time.Second
)

var (
	errReplay          = errors.New("the authenticator was used before: this is a replay")
	errReplayCacheFull = errors.New("too many Kerberos logins within the allowed clock skew to detect replays; reuse connections")
)

// processReplays is shared by all acceptors, because several listeners may have one key.
var processReplays replayCache

// replayCache remembers authenticators until their time alone refuses them. When it is
// full it refuses logins: to forget an entry early would allow its replay.
type replayCache struct {
	mu        sync.Mutex
	seen      map[Principal]map[[16]byte]int64 // hash to its expiry in Unix seconds
	entries   int
	nextSweep time.Time
}

func (c *replayCache) add(client Principal, authenticator []byte, expires, now time.Time) error {
	sum := sha256.Sum256(authenticator)
	id := [16]byte(sum[:16])
	c.mu.Lock()
	defer c.mu.Unlock()
	if !now.Before(c.nextSweep) {
		c.sweep(now)
	}
	seen := c.seen[client]
	if _, replayed := seen[id]; replayed {
		return errReplay
	}
	if c.entries >= maxReplayEntries || len(seen) >= maxReplayEntriesPerClient {
		return errReplayCacheFull
	}
	if seen == nil {
		seen = map[[16]byte]int64{}
		c.seen[client] = seen
	}
	seen[id] = expires.Unix()
	c.entries++
	return nil
}

func (c *replayCache) sweep(now time.Time) {
	if c.seen == nil {
		c.seen = map[Principal]map[[16]byte]int64{}
	}
	// The margin covers a caller that read the clock before it waited for the lock.
	oldest := now.Add(-replaySweepInterval).Unix()
	for client, seen := range c.seen {
		for id, expires := range seen {
			if expires < oldest {
				delete(seen, id)
				c.entries--
			}
		}
		if len(seen) == 0 {
			delete(c.seen, client)
		}
	}
	c.nextSweep = now.Add(replaySweepInterval)
}
