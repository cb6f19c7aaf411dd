package sasl

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/security/scram"
)

// Why a login failed. A client must not be told which of them it was.
var (
	errUnknownUser   = errors.New("unknown user")
	errWrongPassword = errors.New("wrong password")
)

// ErrNoMetadata is the result for every stored user, known or not, and for a wrong password.
var ErrNoMetadata = errors.New("the node has not loaded the cluster's users yet")

// maxRemembered bounds the passwords that Users remembers as right.
const maxRemembered = 10_000

// Users checks credentials against the verifiers in the cluster's metadata. A node has
// one. It is safe for concurrent use.
type Users struct {
	image  func() *controller.Image
	key    []byte // of this process
	hashes *hashLimiter
	decoys decoys

	mu     sync.Mutex
	static []staticUsers // of all listeners
	// remembered are MACs of a stored key with its password. They spare a client that
	// logs in again the hashing, and the wait behind those who guess.
	remembered map[string]bool
}

// NewUsers reads the users from image at every login. image returns nil while the node
// has no metadata.
func NewUsers(image func() *controller.Image) *Users {
	return &Users{image: image, key: []byte(rand.Text()), hashes: newHashLimiter(runtime.GOMAXPROCS(0)), remembered: map[string]bool{}}
}

// Check returns nil if password is that of a stored user, or of a PLAIN user of any
// listener. The error is for the audit log, never for the client. Pass ctx through
// [WithHost]; the caller delays its answer to a failure.
func (u *Users) Check(ctx context.Context, name, password string) error {
	u.mu.Lock()
	static := u.static
	u.mu.Unlock()
	_, err := u.check(ctx, name, password, static...)
	return err
}

func (u *Users) addStatic(users staticUsers) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.static = append(u.static, users)
}

// check does the same work for a wrong password as for an unknown user. It returns the
// credential that matches, which is nil for a static user.
func (u *Users) check(ctx context.Context, name, password string, static ...staticUsers) (*Password, error) {
	if name == "" || password == "" {
		return nil, errors.New("empty user name or password")
	}
	failure, digest := errUnknownUser, sha256.Sum256([]byte(password))
	for _, users := range static {
		want, known := users[name]
		if subtle.ConstantTimeCompare(digest[:], want[:]) == 1 && known {
			return nil, nil
		} else if known {
			failure = errWrongPassword
		}
	}
	var candidates []candidate
	image := u.image()
	for _, kind := range scram.Mechanisms {
		verifier, known, err := u.verifierIn(image, kind, name)
		if err != nil {
			return nil, err
		}
		c := candidate{kind, verifier, known, string(scram.SHA256.MAC(u.key, string(verifier.StoredKey)+string(digest[:])))}
		if u.remembers(c) && known {
			return u.passwordIn(image, kind, name), nil
		} else if known {
			failure = errWrongPassword
		}
		candidates = append(candidates, c)
	}
	var matched scram.Mechanism
	err := u.hashes.run(ctx, func() error {
		for _, c := range candidates {
			if u.remembers(c) || c.matches(password) { // another connection may have hashed it meanwhile
				u.remember(c)
				matched = c.kind
				return nil
			}
		}
		return failure
	})
	if err != nil {
		return nil, err
	}
	return u.passwordIn(image, matched, name), nil
}

// candidate is a verifier that a password is tried against.
type candidate struct {
	kind     scram.Mechanism
	verifier scram.Credential
	known    bool   // else it is a decoy
	memo     string // its key in Users.remembered
}

func (c candidate) matches(password string) bool {
	got, err := c.kind.VerifierOf(password, c.verifier.Salt, c.verifier.Iterations)
	return err == nil && subtle.ConstantTimeCompare(got.StoredKey, c.verifier.StoredKey) == 1 && c.known
}

func (u *Users) remembers(c candidate) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.remembered[c.memo]
}

func (u *Users) remember(c candidate) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.remembered) >= maxRemembered {
		clear(u.remembered)
	}
	u.remembered[c.memo] = true
}

// verifier returns a user's verifier, or a decoy if there is none. The decoy is made
// in both cases, so that both take as long.
func (u *Users) verifier(kind scram.Mechanism, name string) (verifier scram.Credential, known bool, err error) {
	return u.verifierIn(u.image(), kind, name)
}

func (u *Users) verifierIn(image *controller.Image, kind scram.Mechanism, name string) (verifier scram.Credential, known bool, err error) {
	if image == nil {
		return verifier, false, ErrNoMetadata
	}
	key := []byte(image.Users().DecoyKey())
	if len(key) == 0 { // there has never been a user
		key = u.key
	}
	decoy := u.decoys.make(image, key, kind, name)
	if verifier, known = image.Users().Credential(name, kind.Name); !known {
		verifier = decoy
	}
	return verifier, known, nil
}

// Password is the stored credential that a client has logged in with. It is safe for concurrent use.
type Password struct {
	image  func() *controller.Image
	user   string
	proven atomic.Pointer[storedVerifier] // never nil
}

type storedVerifier struct{ mechanism, text string }

// passwordIn returns the credential that image has. Pass the image that the client was checked
// against: a later one may have a password that the client does not know.
func (u *Users) passwordIn(image *controller.Image, kind scram.Mechanism, user string) *Password {
	p := &Password{image: u.image, user: user}
	p.proven.Store(&storedVerifier{kind.Name, image.Users().StoredCredential(user, kind.Name)})
	return p
}

// Withdrawn reports whether the credential was deleted or replaced. It does not allocate. p may be nil.
func (p *Password) Withdrawn() bool {
	if p == nil {
		return false
	}
	image, proven := p.image(), p.proven.Load()
	return image != nil && image.Users().StoredCredential(p.user, proven.mechanism) != proven.text // without metadata nothing is served
}

// Adopt moves p to a credential that its user has now. It is for the connection that has changed
// them: that takes a request for each mechanism, and if the first ended the session, the old
// password would stay valid for the second.
func (p *Password) Adopt() {
	if !p.Withdrawn() {
		return
	}
	image := p.image()
	if image == nil {
		return
	}
	next := storedVerifier{mechanism: p.proven.Load().mechanism}
	next.text = image.Users().StoredCredential(p.user, next.mechanism)
	for _, kind := range scram.Mechanisms {
		if next.text == "" {
			next = storedVerifier{kind.Name, image.Users().StoredCredential(p.user, kind.Name)}
		}
	}
	if next.text != "" {
		p.proven.Store(&next)
	}
}

// InitialUsers are the changes that create the users in a file of initial users.
func InitialUsers(path string) (users []controller.UserAlteration, err error) {
	stored, err := scram.ReadInitialUsers(path)
	for _, u := range stored {
		users = append(users, controller.UserAlteration{Name: u.Name, Set: u.Credentials})
	}
	return users, err
}

// WithPasswords adds the users in passwords that users lacks. It salts a password as the stored
// verifier of that user is salted, so that the two can be compared.
func WithPasswords(users []controller.UserAlteration, passwords map[string]string, stored *controller.Image) ([]controller.UserAlteration, error) {
	for _, name := range slices.Sorted(maps.Keys(passwords)) {
		if slices.ContainsFunc(users, func(u controller.UserAlteration) bool { return u.Name == name }) {
			continue
		}
		user := controller.UserAlteration{Name: name, Set: map[string]scram.Credential{}}
		for _, kind := range scram.Mechanisms {
			like, ok := stored.Users().Credential(name, kind.Name)
			if !ok {
				like.Salt, like.Iterations = []byte(rand.Text()), scram.MinIterations
			}
			var err error
			if user.Set[kind.Name], err = kind.VerifierOf(passwords[name], like.Salt, like.Iterations); err != nil {
				return nil, err
			}
		}
		users = append(users, user)
	}
	return users, nil
}
