package sasl

import (
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/security/scram"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/delegation"
)

// builder makes one mechanism.
type builder struct {
	module string // the class of its JAAS login module, without the package
	// build also runs to validate a configuration: it may read files, but opens no
	// connection and starts no goroutine.
	build func(setup) (Mechanism, error)
	// tokens: its messages carry tickets or tokens, and may be large.
	tokens bool
}

// builders has an entry for each of security.Mechanisms.
var builders = map[string]builder{
	Plain:           {module: "PlainLoginModule", build: newPlain},
	"SCRAM-SHA-256": {module: "ScramLoginModule", build: newSCRAM},
	"SCRAM-SHA-512": {module: "ScramLoginModule", build: newSCRAM},
	"GSSAPI":        {module: "Krb5LoginModule", build: newGSSAPI, tokens: true},
	"OAUTHBEARER":   {module: "OAuthBearerLoginModule", build: newOAuthBearer, tokens: true},
}

// setup is what a mechanism is built from.
type setup struct {
	name   string
	props  security.Props
	entry  jaas.Entry // of the mechanism's login module; zero if there is none
	users  *Users
	tokens *delegation.Tokens
	log    *slog.Logger
}

// Node is what the SASL listeners of a node share.
type Node struct {
	Users  *Users
	Tokens *delegation.Tokens // nil refuses them
	Stats  *Stats
	Log    *slog.Logger
}

// Stats count what happens to logins.
type Stats struct {
	Succeeded, Failed atomic.Int64 // re-authentications too
	Reauthenticated   atomic.Int64
	Expired           atomic.Int64 // connections closed for using an expired session
	Dropped           atomic.Int64 // connections closed by Timeout or MaxPending
	Pending           atomic.Int64 // connections that have not logged in yet
}

// Listener is how one listener authenticates its clients.
type Listener struct {
	Name   string
	Offers []Offer
	// MaxRequest bounds a request before the login, in bytes.
	MaxRequest int
	// FailureDelay is how long after its last message a client learns that it failed.
	FailureDelay time.Duration
	// Timeout is how long a new connection has to log in.
	Timeout time.Duration
	// MaxPending bounds the connections that have not logged in yet.
	MaxPending int
	Stats      *Stats
}

// NeedsStoredUsers reports whether only users in the cluster's metadata can log in.
func (l *Listener) NeedsStoredUsers() bool {
	for _, offer := range l.Offers {
		_, isSCRAM := scram.Find(offer.Name())
		if p, isPlain := offer.Mechanism.(*plain); !isSCRAM && (!isPlain || len(p.static) > 0) {
			return false
		}
	}
	return true
}

// Offer is a mechanism on a listener.
type Offer struct {
	Mechanism
	// MaxSession is how long a login is good for; 0 is as long as its credential.
	MaxSession time.Duration
	// MaxRequest bounds a request with one of its messages, in bytes.
	MaxRequest int
}

// Limits before a login.
const (
	loginTimeout = 30 * time.Second
	maxPending   = 1024
	// smallRequest bounds every request but one with a ticket or a token.
	smallRequest = 8 << 10
	// Kafka's defaults.
	defaultMaxReceiveSize = 512 << 10
	defaultFailureDelayMs = 100
)

// Listener reads the settings of a listener and builds its mechanisms.
func (n Node) Listener(p security.Props) (*Listener, error) {
	size, err := integer(p.Lookup, "sasl.server.max.receive.size", defaultMaxReceiveSize, 1, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	delay, err := integer(p.Lookup, "connection.failed.authentication.delay.ms", defaultFailureDelayMs, 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	l := &Listener{
		Name: p.Listener, MaxRequest: min(int(size), smallRequest), FailureDelay: time.Duration(delay) * time.Millisecond,
		Timeout: loginTimeout, MaxPending: maxPending, Stats: n.Stats,
	}
	list, key, given := p.Lookup("sasl.enabled.mechanisms")
	if !given {
		list = "GSSAPI" // Kafka's default
	}
	names, err := security.ParseMechanisms(list)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	for _, name := range names {
		offer, err := n.offer(p, name)
		if err != nil && !given {
			return nil, fmt.Errorf("choose mechanisms with --sasl-mechanisms or %s, such as SCRAM-SHA-512; the default is %w", key, err)
		} else if err != nil {
			return nil, err
		}
		if offer.MaxRequest = l.MaxRequest; builders[name].tokens {
			offer.MaxRequest = int(size)
		}
		l.Offers = append(l.Offers, offer)
	}
	return l, nil
}

func (n Node) offer(p security.Props, name string) (Offer, error) {
	lookup := func(key string) (string, string, bool) { return p.LookupMechanism(name, key) }
	session, err := integer(lookup, "connections.max.reauth.ms", 0, 0, math.MaxInt64)
	if err != nil {
		return Offer{}, err
	}
	entry, err := loginEntry(p, name)
	if err != nil {
		return Offer{}, fmt.Errorf("%s: %w", name, err)
	}
	m, err := builders[name].build(setup{name: name, props: p, entry: entry, users: n.Users, tokens: n.Tokens, log: n.Log})
	if err != nil {
		return Offer{}, fmt.Errorf("%s: %w", name, err)
	}
	return Offer{Mechanism: m, MaxSession: time.Duration(min(session, maxSessionMs)) * time.Millisecond}, nil
}

// maxSessionMs, about 35 years, keeps nanoseconds from overflowing here and in clients.
const maxSessionMs = 1 << 40

func integer(lookup func(string) (string, string, bool), key string, standard, least, most int64) (int64, error) {
	text, name, ok := lookup(key)
	if !ok {
		return standard, nil
	}
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%s: %q is not a number from %d to %d", name, text, least, most)
	}
	return n, nil
}

// kafkaModules are the login modules whose behaviour is built in.
var kafkaModules = []string{"PlainLoginModule", "ScramLoginModule", "Krb5LoginModule", "OAuthBearerLoginModule"}

// loginEntry finds the JAAS entry of a mechanism on a listener, in
// listener.name.LISTENER.MECHANISM.sasl.jaas.config, which the settings fill from the JAAS
// file. Where Kafka would find none and not start, a sasl.jaas.config without the
// mechanism's prefix applies. A foreign module is refused: its checks would be skipped.
func loginEntry(p security.Props, mechanism string) (jaas.Entry, error) {
	text, key, given := p.LookupMechanism(mechanism, "sasl.jaas.config")
	if !given {
		return jaas.Entry{}, nil
	}
	module := builders[mechanism].module
	switch entry, err := jaas.Parse(text); {
	case err != nil:
		return jaas.Entry{}, fmt.Errorf("%s: %w", key, err)
	case entry.Class() == module:
		return entry, nil
	case strings.HasSuffix(key, "."+strings.ToLower(p.Listener+"."+mechanism)+".sasl.jaas.config"):
		return jaas.Entry{}, fmt.Errorf("%s: the login module must be Kafka's %s", key, module)
	case !slices.Contains(kafkaModules, entry.Class()):
		return jaas.Entry{}, fmt.Errorf("%s: the login module is not supported; there are %s", key, strings.Join(kafkaModules, ", "))
	}
	return jaas.Entry{}, nil
}
