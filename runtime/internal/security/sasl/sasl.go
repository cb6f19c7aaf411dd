// Package sasl is the server's side of the SASL mechanisms.
package sasl

import (
	"context"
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
	Remark    string // for the audit log
	Principal security.Principal
	Expires   time.Time // of the credential; zero if it has no end
	Token     string    // the id of the delegation token that stands for Principal, if any
	Password  *Password // nil unless it is a stored user
}
