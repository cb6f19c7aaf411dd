package delegation

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// Limits on unexpired tokens. The node that is asked checks them, so concurrent requests can
// exceed them by their own number.
const (
	maxTokens       = 50_000
	maxPerRequester = 20_000
)

// catchUpTimeout is how long a read waits for the controller, before it goes by this node's metadata.
const catchUpTimeout = 5 * time.Second

// ErrDisabled is why a node without a key refuses requests and logins.
var ErrDisabled = refuse(kerr.DelegationTokenAuthDisabled, "delegation tokens are disabled on this node; set "+keySetting)

var (
	errNotFound = refuse(kerr.DelegationTokenNotFound, "the token is unknown, or has expired and was removed")
	errRewound  = refuse(kerr.DelegationTokenExpired, "the token is from before a restore or a failover, which may have undone its revocation; create a new one")
	errOtherKey = refuse(kerr.DelegationTokenNotFound, "the token was issued with another secret key; every node needs the same "+keySetting)
)

// Metadata is the cluster's metadata; see [controller.Ref].
type Metadata interface {
	Image() *controller.Image
	CatchUp(context.Context) error
	AlterObjects(context.Context, ...controller.ObjectChange) error
}

// Tokens is a node's access to the cluster's tokens. It is safe for concurrent use. All
// methods but Enabled, Warning and Sweeper require that tokens are enabled.
type Tokens struct {
	config   Config
	metadata Metadata

	indexing sync.Mutex
	index    atomic.Pointer[index]
	rewind   atomic.Pointer[rewind]
}

// rewind caches lineage.Lineage.Rewound, since a session checks its token at each request.
type rewind struct {
	image *controller.Image
	at    time.Time
}

// rewound is the time up to which all tokens are invalid.
func (ts *Tokens) rewound() time.Time {
	image, r := ts.metadata.Image(), ts.rewind.Load()
	if r == nil || r.image != image {
		r = &rewind{image, image.Lineage().Rewound()}
		ts.rewind.Store(r)
	}
	return r.at
}

// New returns the tokens in metadata.
func New(c Config, metadata Metadata) *Tokens {
	ts := &Tokens{config: c, metadata: metadata}
	ts.index.Store(&index{})
	return ts
}

// Enabled reports whether the node has a key. ts may be nil.
func (ts *Tokens) Enabled() bool { return ts != nil && len(ts.config.key) > 0 }

// HMAC returns the secret that a token with this id has, whether or not it exists.
func (ts *Tokens) HMAC(id string) []byte { return ts.config.hmac(id) }

// Stored returns the number of tokens in image.
func Stored(image *controller.Image) int { return len(image.Objects(ObjectKind)) }

func (ts *Tokens) current() *index {
	if x := ts.index.Load(); x.isOf(ts.metadata.Image().Objects(ObjectKind)) {
		return x
	}
	ts.indexing.Lock()
	defer ts.indexing.Unlock()
	x := ts.index.Load()
	if objects := ts.metadata.Image().Objects(ObjectKind); !x.isOf(objects) {
		x = x.updated(objects, ts.config)
		ts.index.Store(x)
	}
	return x
}

// Create issues a token.
func (ts *Tokens) Create(ctx context.Context, q Request) (Token, error) {
	if err := q.check(); err != nil {
		return Token{}, err
	}
	if err := ts.makeRoom(ctx, q.Requester); err != nil {
		return Token{}, err
	}
	t := ts.config.issue(q, time.Now())
	t.IssuedMs = max(t.IssuedMs, ts.rewound().UnixMilli()+1) // this node's clock may be behind the controller's
	return t, ts.metadata.AlterObjects(ctx, put(t, controller.ObjectAbsent))
}

// makeRoom sweeps early if a limit is reached.
func (ts *Tokens) makeRoom(ctx context.Context, requester security.Principal) error {
	if checkLimits(ts.current(), requester) == nil {
		return nil
	}
	if err := ts.sweep(ctx); err != nil {
		return err
	}
	return checkLimits(ts.current(), requester)
}

func checkLimits(x *index, requester security.Principal) error {
	const remedy = "which is the limit; expire some, or lower delegation.token.expiry.time.ms"
	switch {
	case len(x.entries) >= maxTokens:
		return refuse(kerr.PolicyViolation, "the cluster has %d tokens, %s", maxTokens, remedy)
	case x.count(func(e *entry) bool { return e.Requester == requester }) >= maxPerRequester:
		return refuse(kerr.PolicyViolation, "the requester has %d tokens, %s", maxPerRequester, remedy)
	}
	return nil
}

// Renew has the token with this HMAC expire after periodMs, or after the configured period if
// that is 0 or less. With an error, the result still has the ID of a token that was found.
func (ts *Tokens) Renew(ctx context.Context, mac []byte, by security.Principal, periodMs int64) (Token, error) {
	return ts.change(ctx, mac, func(e *entry) (Token, controller.ObjectChange, error) {
		if e.issuedBy(ts.rewound()) {
			return e.Token, controller.ObjectChange{}, errRewound
		}
		t, err := ts.config.renew(e.Token, by, periodMs, time.Now())
		return t, put(t, e.version), err
	})
}

// Expire is like Renew, but a negative period removes the token.
func (ts *Tokens) Expire(ctx context.Context, mac []byte, by security.Principal, periodMs int64) (Token, error) {
	return ts.change(ctx, mac, func(e *entry) (Token, controller.ObjectChange, error) {
		t, err := expire(e.Token, by, periodMs, time.Now())
		if periodMs < 0 {
			return t, controller.ObjectChange{Kind: ObjectKind, Name: t.ID}, err
		}
		return t, put(t, e.version), err
	})
}

// change decides again after a concurrent change, so that a renewal cannot bring back a removed token.
func (ts *Tokens) change(ctx context.Context, mac []byte, decide func(*entry) (Token, controller.ObjectChange, error)) (Token, error) {
	for {
		if err := ts.metadata.CatchUp(ctx); err != nil {
			return Token{}, err
		}
		e := ts.current().byHMAC(mac)
		if e == nil {
			return Token{}, errNotFound
		}
		t, change, err := decide(e)
		if err == nil {
			err = ts.metadata.AlterObjects(ctx, change)
		}
		if !errors.Is(err, controller.ErrObjectChanged) {
			return t, err
		}
	}
}

// List returns the matching tokens whose HMACs this node knows, also expired ones that await the sweep.
func (ts *Tokens) List(ctx context.Context, matches func(Token) bool) (tokens []Token) {
	ts.catchUp(ctx)
	for _, e := range ts.current().entries {
		if e.ownKey && !e.issuedBy(ts.rewound()) && matches(e.Token) {
			tokens = append(tokens, e.Token)
		}
	}
	return tokens
}

// Check returns a token, if it is stored, and why it is not valid now. It does not wait or allocate.
func (ts *Tokens) Check(id string) (Token, error) {
	switch e := ts.current().byID(id); {
	case e == nil:
		return Token{}, errNotFound
	case !e.ownKey:
		return e.Token, errOtherKey
	case e.Expired(time.Now()):
		return e.Token, errExpired
	case e.issuedBy(ts.rewound()):
		return e.Token, errRewound
	default:
		return e.Token, nil
	}
}

// CheckLatest is Check that asks the controller before it refuses: another node may just have
// created or renewed the token.
func (ts *Tokens) CheckLatest(ctx context.Context, id string) (Token, error) {
	if t, err := ts.Check(id); err == nil {
		return t, nil
	}
	ts.catchUp(ctx)
	return ts.Check(id)
}

func (ts *Tokens) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	_ = ts.metadata.CatchUp(ctx) // reads are also served without a quorum
}

// Warning says why unexpired tokens cannot log in at this node; "" if all can.
func (ts *Tokens) Warning() string {
	now := time.Now()
	switch refused := ts.current().count(func(e *entry) bool { return !e.ownKey && !e.Expired(now) }); {
	case refused == 0:
		return ""
	case !ts.Enabled():
		return fmt.Sprintf("this node has no secret key, and refuses %d of the cluster's delegation tokens; give it the %s that issued them", refused, keySetting)
	default:
		return fmt.Sprintf("this node refuses %d of the cluster's delegation tokens, which another secret key issued; every node needs the same %s, "+
			"and after a change of the key, clients need new tokens", refused, keySetting)
	}
}
