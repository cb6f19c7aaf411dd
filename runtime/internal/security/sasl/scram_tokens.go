package sasl

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/security/scram"
	"github.com/sluicehq/sluice/runtime/internal/security/delegation"
)

var errWrongHMAC = errors.New("wrong HMAC for the token")

// tokenLogins checks the SCRAM logins with tokenauth=true, for one mechanism of a listener.
//
// A token's verifier follows from its id and the node's key. So the proof is checked before the
// metadata: only a client that has the HMAC can make the node ask the controller.
type tokenLogins struct {
	kind   scram.Mechanism
	tokens *delegation.Tokens
	hashes *hashLimiter

	mu sync.Mutex
	// proven are the verifiers, by id, of at most maxRemembered tokens whose HMAC a client had.
	proven map[string]scram.Credential
}

// tokenSalt needs no secret, since ids are random.
func tokenSalt(id string) []byte {
	sum := sha256.Sum256([]byte(id))
	return sum[:scram.SaltBytes]
}

// challenge returns the salt and the iterations of a token, whether or not it exists.
func (l *tokenLogins) challenge(id string) (scram.Credential, error) {
	if l == nil {
		return scram.Credential{}, delegation.ErrDisabled
	}
	return scram.Credential{Salt: tokenSalt(id), Iterations: scram.MinIterations}, nil
}

// login returns the token's verifier, and its owner. With an error, the identity is zero unless
// the token is stored.
func (l *tokenLogins) login(ctx context.Context, id string, proves func(scram.Credential) bool) (scram.Credential, Identity, error) {
	verifier, err := l.checkProof(ctx, id, proves)
	if err != nil {
		token, invalid := l.tokens.Check(id)
		if errors.Is(err, errWrongHMAC) && invalid != nil {
			err = invalid // it says more, such as that this node has another key
		}
		return verifier, tokenIdentity(token), err
	}
	token, err := l.tokens.CheckLatest(ctx, id)
	return verifier, tokenIdentity(token), err
}

func tokenIdentity(t delegation.Token) Identity {
	if t.ID == "" {
		return Identity{}
	}
	return Identity{Principal: t.Owner, Expires: time.UnixMilli(t.ExpiryMs), Token: t.ID}
}

func (l *tokenLogins) checkProof(ctx context.Context, id string, proves func(scram.Credential) bool) (scram.Credential, error) {
	verifier, known := l.recall(id)
	if known && proves(verifier) {
		return verifier, nil
	}
	err := l.hashes.run(ctx, func() (err error) {
		if verifier, known = l.recall(id); !known { // a job's executors all log in at once
			password := base64.StdEncoding.EncodeToString(l.tokens.HMAC(id))
			if verifier, err = l.kind.VerifierOf(password, tokenSalt(id), scram.MinIterations); err != nil {
				return err
			}
		}
		if !proves(verifier) {
			return errWrongHMAC
		}
		l.remember(id, verifier)
		return nil
	})
	return verifier, err
}

func (l *tokenLogins) recall(id string) (scram.Credential, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	verifier, known := l.proven[id]
	return verifier, known
}

func (l *tokenLogins) remember(id string, verifier scram.Credential) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.proven == nil || len(l.proven) >= maxRemembered {
		l.proven = map[string]scram.Credential{}
	}
	l.proven[id] = verifier
}
