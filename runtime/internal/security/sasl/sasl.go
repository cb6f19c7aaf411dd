// Package sasl is the server's side of the SASL mechanisms.
package sasl

import (
	"context"
	"crypto/sha256"
	"errors"
	"strings"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/security"
)

// Mechanism authenticates the clients of a listener. It is safe for concurrent use.
type Mechanism interface {
	// Name is the mechanism's name in SaslHandshake.
	Name() string
	// Start begins one client's login.
	Start() Exchange
}

// Exchange is one login.
type Exchange interface {
	// Step takes the client's next message and returns the reply. With done, the client
	// is authenticated. An error ends the login; its text is for the audit log, never
	// for the client, and holds no secret.
	Step(ctx context.Context, message []byte) (reply []byte, done bool, err error)
	// Identity is who logged in. After an error it is who the client claimed to be, if known.
	Identity() Identity
}

// Identity is the result of a login.
type Identity struct {
	AuditDetail string // for the audit log
	Principal   security.Principal
	Expires     time.Time // of the credential; zero if it has no end
	Token       string    // the id of the delegation token that stands for Principal, if any
	Password    *Password // nil unless it is a stored user
}

// Plain is the name of the PLAIN mechanism (RFC 4616).
const Plain = "PLAIN"

// staticUsers are the user_NAME="PASSWORD" options of JAAS entries. Digests have one
// length, so comparing them does not reveal a password's.
type staticUsers map[string][sha256.Size]byte

type plain struct {
	users  *Users
	static staticUsers
}

func newPlain(s setup) (Mechanism, error) {
	m := &plain{users: s.users, static: staticUsers{}}
	for option, password := range s.entry.Options {
		if name, isUser := strings.CutPrefix(option, "user_"); isUser {
			m.static[name] = sha256.Sum256([]byte(password))
		}
	}
	s.users.addStatic(m.static)
	return m, nil
}

func (m *plain) Name() string    { return Plain }
func (m *plain) Start() Exchange { return &plainExchange{plain: m} }

type plainExchange struct {
	*plain
	user     string
	password *Password
}

func (e *plainExchange) Identity() Identity { return identityOf(e.user, e.password) }

// Step reads "[AUTHORIZATION ID] NUL USER NUL PASSWORD".
func (e *plainExchange) Step(ctx context.Context, message []byte) ([]byte, bool, error) {
	fields := strings.SplitN(string(message), "\x00", 4)
	if len(fields) != 3 {
		return nil, false, errors.New("malformed PLAIN message")
	}
	if e.user = fields[1]; fields[0] != "" && fields[0] != e.user {
		return nil, false, errOtherIdentity
	}
	password, err := e.users.check(ctx, e.user, fields[2], e.static)
	if err != nil {
		return nil, false, err
	}
	e.password = password
	return []byte{}, true, nil
}
