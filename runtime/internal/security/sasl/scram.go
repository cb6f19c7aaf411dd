package sasl

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/internal/security/scram"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

var errReplayed = errors.New("replayed SCRAM message: its nonce is not that of this login")

type scramMechanism struct {
	scram.Mechanism
	users  *Users
	tokens *tokenLogins // nil refuses them
}

func newSCRAM(s setup) (Mechanism, error) {
	kind, _ := scram.Find(s.name) // the table has no other name for this builder
	m := scramMechanism{Mechanism: kind, users: s.users}
	if s.tokens.Enabled() {
		m.tokens = &tokenLogins{kind: kind, tokens: s.tokens, hashes: s.users.hashes}
	}
	return m, nil
}

func (m scramMechanism) Name() string    { return m.Mechanism.Name }
func (m scramMechanism) Start() Exchange { return &scramExchange{scramMechanism: m} }

// scramExchange runs to the end for an unknown user too, with a decoy for a verifier.
type scramExchange struct {
	scramMechanism
	first       clientFirst
	nonce       string // the client's, then the server's
	serverFirst string // "" until it is sent
	verifier    scram.Credential
	known       bool
	password    *Password // once it is proven
	owner       Identity  // of a delegation token, once that is found
}

func (e *scramExchange) Identity() Identity {
	if e.first.token {
		return e.owner
	}
	return identityOf(e.first.user, e.password)
}

func identityOf(user string, password *Password) Identity {
	if user == "" {
		return Identity{}
	}
	return Identity{Principal: security.User(user), Password: password}
}

func (e *scramExchange) Step(ctx context.Context, message []byte) (reply []byte, done bool, err error) {
	if e.serverFirst == "" {
		reply, err = e.challenge(string(message))
		return reply, false, err
	}
	reply, err = e.verify(ctx, string(message))
	return reply, err == nil, err
}

func (e *scramExchange) challenge(message string) (reply []byte, err error) {
	if e.first, err = parseClientFirst(message); err != nil {
		return nil, err
	}
	if e.first.token {
		e.verifier, err = e.tokens.challenge(e.first.user)
	} else {
		e.verifier, e.known, err = e.users.verifier(e.Mechanism, e.first.user)
	}
	if err != nil {
		return nil, err
	}
	e.nonce = e.first.nonce + rand.Text()
	e.serverFirst = fmt.Sprintf("r=%s,s=%s,i=%d", e.nonce, base64.StdEncoding.EncodeToString(e.verifier.Salt), e.verifier.Iterations)
	return []byte(e.serverFirst), nil
}

func (e *scramExchange) verify(ctx context.Context, message string) ([]byte, error) {
	final, err := parseClientFinal(message)
	switch {
	case err != nil:
		return nil, err
	case !strings.HasSuffix(final.nonce, e.nonce): // older librdkafka puts its own nonce in front once more
		return nil, errReplayed
	case final.binding != e.first.header && final.binding != "n,,": // some clients leave the authorization id out
		return nil, errors.New("the SCRAM channel binding differs from the first message")
	case len(final.proof) != e.Size:
		return nil, errMalformedFinal
	}
	signed := e.first.bare + "," + e.serverFirst + "," + final.withoutProof
	proves := func(verifier scram.Credential) bool {
		clientKey := e.MAC(verifier.StoredKey, signed)
		subtle.XORBytes(clientKey, clientKey, final.proof)
		return subtle.ConstantTimeCompare(e.Sum(clientKey), verifier.StoredKey) == 1
	}
	if e.first.token {
		e.verifier, e.owner, err = e.tokens.login(ctx, e.first.user, proves)
	} else {
		err = e.checkUser(proves(e.verifier))
	}
	if err != nil {
		return nil, err
	}
	return []byte("v=" + base64.StdEncoding.EncodeToString(e.MAC(e.verifier.ServerKey, signed))), nil
}

func (e *scramExchange) checkUser(proven bool) error {
	switch {
	case !e.known:
		return errUnknownUser
	case !proven:
		return errWrongPassword
	}
	image := e.users.image()
	if now, _, err := e.users.verifierIn(image, e.Mechanism, e.first.user); err != nil || subtle.ConstantTimeCompare(now.StoredKey, e.verifier.StoredKey) != 1 {
		return errors.New("the credential was changed or deleted during the login")
	}
	e.password = e.users.passwordIn(image, e.Mechanism, e.first.user)
	return nil
}
