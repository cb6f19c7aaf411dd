package fleet

import (
	"context"
	crand "crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// Registry is the fleet's part of the cluster's metadata.
type Registry struct {
	node         Node
	certificates table[certificate]
	tokens       table[storedToken]
	hosts        table[storedHost]
	rollouts     table[rollout]
	lastStanding atomic.Pointer[standing]
	observer     observer
}

func newRegistry(n Node) *Registry {
	r := &Registry{node: n}
	r.certificates.kind, r.tokens.kind, r.hosts.kind, r.rollouts.kind = "fleet-certificate", "fleet-token", inventory.Host, "fleet-rollout"
	r.observer.peers, r.observer.started = n.Peers, time.Now()
	return r
}

// storedHost is a host that has joined.
type storedHost struct {
	Welcome
	Digest    string            `json:"digest"`          // of its secret
	Asked     map[string]string `json:"asked,omitempty"` // its --label flags
	Principal string            `json:"principal"`
	Joined    time.Time         `json:"joined"`
	Local     bool              `json:"local,omitempty"`
	Final     *finalReport      `json:"final,omitempty"` // while it is stopped
}

// image is empty while the node has no broker.
func (r *Registry) image() *controller.Image {
	if b, err := r.node.brokerServices(); err == nil {
		return b.catalog.Controller().Image()
	}
	return new(controller.Image)
}

// Ready fails while the node has no metadata.
func (r *Registry) Ready() error {
	_, err := r.node.brokerServices()
	return err
}

// Enabled reports whether the cluster has ever had a token or an edge agent.
func (r *Registry) Enabled() bool { return r.image().Uses(controller.Fleet) }

func (r *Registry) alter(ctx context.Context, changes ...controller.ObjectChange) error {
	b, err := r.node.brokerServices()
	if err != nil {
		return err
	}
	if err := b.catalog.Controller().Use(ctx, controller.Fleet); err != nil {
		return err
	}
	return b.catalog.Controller().AlterObjects(ctx, changes...)
}

// CreateToken returns a new token with its secret, which is not stored.
func (r *Registry) CreateToken(ctx context.Context, q admin.JoinTokenRequest, author string) (t admin.JoinToken, err error) {
	err = backoff.Retry(ctx, afterConflict, func() (err error) {
		t, err = r.createToken(ctx, q, author)
		return err
	})
	return t, err
}

func (r *Registry) createToken(ctx context.Context, q admin.JoinTokenRequest, author string) (admin.JoinToken, error) {
	ttl, err := checkTokenRequest(q)
	if err != nil {
		return admin.JoinToken{}, fmt.Errorf("%w: %w", deploy.ErrBadConfig, err)
	}
	image := r.image()
	var changes []controller.ObjectChange
	cert := r.certificates.get(image, certificateName)
	// A certificate that nobody relies on any more is replaced, which is how a leaked key is retired.
	inUse := len(image.Objects(r.hosts.kind)) > 0 || slices.ContainsFunc(r.tokens.all(image), func(t row[storedToken]) bool { return t.value.State != tokenRevoked })
	if cert.value == nil || !inUse {
		if cert.value, err = newCertificate(); err != nil {
			return admin.JoinToken{}, err
		}
		changes = append(changes, r.certificates.replace(cert, cert.value))
	}
	token := Token{strings.ToLower(crand.Text()[:8]), crand.Text(), Digest(cert.value.DER)}
	t := admin.JoinToken{JoinTokenRequest: q, ID: token.ID, Author: author, Created: time.Now()}
	if rewound := image.Lineage().Rewound(); !t.Created.After(rewound) { // this node's clock is behind the controller's
		t.Created = rewound.Add(time.Millisecond)
	}
	if ttl > 0 {
		t.Expires = t.Created.Add(period.JoinTokens.Of(ttl))
	}
	stored := &storedToken{JoinToken: t, Digest: Digest([]byte(token.Secret))}
	stored.RemovalsSince = t.Created
	changes = append(changes, r.tokens.replace(r.tokens.get(image, t.ID), stored))
	t.State, t.Token = tokenValid, token.Text()
	return t, r.alter(ctx, changes...)
}

// Tokens lists all tokens, the oldest first.
func (r *Registry) Tokens() []admin.JoinToken {
	image, hosts, list := r.image(), map[string]int{}, []admin.JoinToken{}
	for _, h := range r.hosts.all(image) {
		hosts[h.value.Token]++
	}
	rewound := image.Lineage().Rewound()
	for _, stored := range r.tokens.all(image) {
		t := stored.value.JoinToken
		t.State, t.Hosts = stored.value.since(rewound).state(), hosts[t.ID]
		list = append(list, t)
	}
	slices.SortFunc(list, func(a, b admin.JoinToken) int { return a.Created.Compare(b.Created) })
	return list
}

// ExpireToken lets no further host join with a token.
func (r *Registry) ExpireToken(ctx context.Context, id string) error {
	return backoff.Retry(ctx, afterConflict, func() error { return r.endToken(ctx, id, tokenExpired) })
}

// RevokeToken also cuts off the hosts that have joined with it.
func (r *Registry) RevokeToken(ctx context.Context, id string) error {
	return backoff.Retry(ctx, afterConflict, func() error { return r.endToken(ctx, id, tokenRevoked) })
}

func (r *Registry) endToken(ctx context.Context, id, state string) error {
	old := r.tokens.get(r.image(), id)
	if old.value == nil {
		return fmt.Errorf("token %.16q: %w; sluice fleet token list shows the ids", id, deploy.ErrNotFound)
	}
	t := *old.value
	if t.State != tokenRevoked {
		t.State = state
	}
	return r.alter(ctx, r.tokens.replace(old, &t))
}

// Has reports whether a host of that name has joined.
func (r *Registry) Has(host string) bool { return r.hosts.get(r.image(), host).value != nil }

func noSuchHost(name string) error {
	return fmt.Errorf("host %.140q: %w; see sluice fleet list", name, deploy.ErrNotFound)
}

func (r *Registry) revoked(image *controller.Image, h *storedHost) bool {
	t := r.tokens.get(image, h.Token).value
	return t == nil || t.State == tokenRevoked
}

func (r *Registry) ephemeral(image *controller.Image, h *storedHost) bool {
	t := r.tokens.get(image, h.Token).value
	return t != nil && t.Ephemeral
}

// lastKnown describes one host, whose row must have a value.
func (r *Registry) lastKnown(ctx context.Context, image *controller.Image, stored row[storedHost]) admin.FleetHost {
	h := r.observer.gather(ctx, r.hosts.all(image)).hosts[stored.name]
	completeHost(&h, stored, r.observer.started, time.Now())
	return h
}

// login is what a connection has presented.
type login struct{ name, secret, token, address string }

func (l login) digest() string { return Digest([]byte(l.secret)) }

// verify reports whether l has the secret of its host, and returns its token if that is genuine.
func (r *Registry) verify(image *controller.Image, l login) (member bool, token row[storedToken]) {
	if t, err := ParseToken(l.token); err == nil {
		if found := r.tokens.get(image, t.ID); found.value != nil && matches(t.Secret, found.value.Digest) {
			token = found
		}
	}
	h := r.hosts.get(image, l.name).value
	return h != nil && matches(l.secret, h.Digest), token
}

// assignments returns what a host should run, and a text that changes when that does.
func assignments(rollouts []row[rollout], name string, h *storedHost) (list []Assignment, id string) {
	id = "@" // never what a new process has
	for _, r := range rollouts {
		if a := r.value.assignment(name, h); len(a.Agents) > 0 || a.Trial {
			list, id = append(list, a), fmt.Sprintf("%s %q %d %d %t", id, a.Topology, a.Version, a.Origin.AtMs, a.Trial)
		}
	}
	return list, id
}

// edit is one atomic change of hosts and their tokens. It fails if one of them has changed since image.
type edit struct {
	registry *Registry
	image    *controller.Image
	hosts    []controller.ObjectChange
	tokens   map[string]*storedToken // copies, by id
}

func (r *Registry) newEdit(image *controller.Image) *edit {
	return &edit{registry: r, image: image, tokens: map[string]*storedToken{}}
}

// setHost deletes the host for nil.
func (e *edit) setHost(old row[storedHost], h *storedHost) {
	e.hosts = append(e.hosts, e.registry.hosts.replace(old, h))
}

// token returns a shallow copy to change, or nil if there is no such token.
func (e *edit) token(id string) *storedToken {
	if stored := e.registry.tokens.get(e.image, id).value; stored != nil && e.tokens[id] == nil {
		e.tokens[id] = new(*stored)
	}
	return e.tokens[id]
}

// keepCounts notes the last counts of a host that is removed or replaced.
func (e *edit) keepCounts(h *storedHost, last admin.FleetHost) {
	if t := e.token(h.Token); t != nil {
		t.RemovedCounts = t.RemovedCounts.with(h.Digest, last, time.Now())
	}
}

// returnCounts undoes keepCounts for a host that joins again, and has had one of these secrets.
func (e *edit) returnCounts(digests ...string) {
	for _, t := range e.registry.tokens.all(e.image) {
		if counts, found := t.value.RemovedCounts.without(digests); found {
			e.token(t.name).RemovedCounts = counts
		}
	}
}

func (e *edit) commit(ctx context.Context) error {
	changes := e.hosts
	for id, t := range e.tokens {
		changes = append(changes, e.registry.tokens.replace(e.registry.tokens.get(e.image, id), t))
	}
	return e.registry.alter(ctx, changes...)
}

// afterConflict repeats a change that conflicted with a concurrent one.
var afterConflict = backoff.Policy{Min: 10 * time.Millisecond, Max: time.Second}.Forever().On(controller.ErrObjectChanged)

// table is one kind of object in the cluster's metadata. It decodes each version once, so the
// values are shared and must not be changed.
type table[T any] struct {
	kind controller.ObjectKind

	mu      sync.Mutex
	decoded map[string]row[T]
}

// row is an object. The version of a missing one is controller.ObjectAbsent, and its value nil.
type row[T any] struct {
	name    string
	version int64
	value   *T
}

func (t *table[T]) get(image *controller.Image, name string) row[T] {
	o, ok := image.Object(t.kind, name)
	if !ok {
		return row[T]{name: name, version: controller.ObjectAbsent}
	}
	return t.decode(image, o)
}

// all returns the rows by name.
func (t *table[T]) all(image *controller.Image) []row[T] {
	objects := image.Objects(t.kind)
	rows := make([]row[T], len(objects))
	for i, o := range objects {
		rows[i] = t.decode(image, o)
	}
	return rows
}

func (t *table[T]) decode(image *controller.Image, o controller.Object) row[T] {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.decoded[o.Name]; r.version == o.Version {
		return r
	}
	if t.decoded == nil || len(t.decoded) > 2*len(image.Objects(t.kind)) { // forget the deleted ones
		t.decoded = map[string]row[T]{}
	}
	r := row[T]{o.Name, o.Version, new(T)}
	if err := json.Unmarshal(o.Value, r.value); err != nil {
		panic(fmt.Errorf("%s %q: %w", t.kind, o.Name, err)) // only replace writes them
	}
	t.decoded[o.Name] = r
	return r
}

// replace returns the change from old to value, which fails if old is outdated. Nil deletes.
func (t *table[T]) replace(old row[T], value *T) controller.ObjectChange {
	c := controller.ObjectChange{Kind: t.kind, Name: old.name, IfVersion: old.version}
	if value != nil {
		c.Value = encode(value)
	}
	return c
}
