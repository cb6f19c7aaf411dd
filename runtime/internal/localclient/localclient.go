// Package localclient makes Kafka clients for the admin API's handlers. They reach the
// cluster without a socket, as the HTTP caller, so that ACLs, quotas, validation and
// routing to leaders are those of the Kafka API.
package localclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// Reasons for which there is no client.
var (
	ErrNoBroker  = errors.New("this node serves no topics; start it with --kafka")
	ErrAnonymous = errors.New("log in first: this node's Kafka listeners would not serve you without credentials")
)

// retryTimeout keeps a request to a dead node from outlasting the HTTP client's patience.
const retryTimeout = 5 * time.Second

// Factory makes the clients of one node. A nil Factory is that of a node without a broker.
type Factory struct {
	// Seed is the node's own address for Dial.
	Seed string
	// Dial connects as id to the broker that advertises address.
	Dial func(address string, id inprocess.Identity) (net.Conn, error)
	// AnonymousLocal and AnonymousRemote say whether the Kafka listeners serve clients
	// without credentials, from this machine and from others.
	AnonymousLocal, AnonymousRemote bool
}

// ForCaller returns a client with the caller's principal and host, which the handler
// closes.
func (f *Factory) ForCaller(c httpauth.Caller, opts ...kgo.Opt) (*kgo.Client, error) {
	id, err := f.Identify(c)
	if err != nil {
		return nil, err
	}
	return f.client(id, opts)
}

// Identify returns who a caller is to ACLs. The node's owner can read the data directory, so
// none apply to them.
func (f *Factory) Identify(c httpauth.Caller) (id inprocess.Identity, _ error) {
	anonymous := c.Principal == security.Anonymous && c.Role < httpauth.Admin
	switch {
	case f == nil:
		return id, ErrNoBroker
	case c.Principal == "", anonymous && !f.ServesAnonymous(c.Host):
		return id, ErrAnonymous
	case anonymous && c.Via != "": // the node that the caller can reach may have other listeners
		return id, Reword(ErrAnonymous, "log in first, or ask without node=: any node serves all topics and groups")
	}
	owner := c.Role == httpauth.Admin && strings.HasPrefix(string(c.Principal), "Unix:")
	return inprocess.Identity{Node: owner, Caller: c.Principal, Host: c.Host}, nil
}

// ForNode returns a client to which no ACLs apply. It is for names and numbers, never
// for records, and the route must declare the ACLs that they need.
func (f *Factory) ForNode(opts ...kgo.Opt) (*kgo.Client, error) {
	if f == nil {
		return nil, ErrNoBroker
	}
	return f.client(inprocess.Identity{Node: true}, opts)
}

// ServesAnonymous reports whether the Kafka listeners serve host without credentials.
func (f *Factory) ServesAnonymous(host string) bool {
	ip, err := netip.ParseAddr(host)
	return f.AnonymousRemote || f.AnonymousLocal && err == nil && ip.Unmap().IsLoopback()
}

func (f *Factory) client(id inprocess.Identity, opts []kgo.Opt) (*kgo.Client, error) {
	id.Component = "admin-api"
	return kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(f.Seed), kgo.ClientID("sluice-admin-api"), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.RetryTimeout(retryTimeout),
		kgo.AlwaysRetryEOF(), // see ErrRefused; another node may be able to answer
		kgo.Dialer(func(_ context.Context, _, address string) (net.Conn, error) { return f.Dial(address, id) }),
	}, opts...)...)
}

type reworded struct {
	text  string
	cause error
}

func (e reworded) Error() string { return e.text }
func (e reworded) Unwrap() error { return e.cause }

// Reword returns an error with a text of its own that wraps cause. Kafka's texts name neither
// the resource nor the next step, and its codes decide the HTTP status.
func Reword(cause error, format string, args ...any) error {
	return reworded{fmt.Sprintf(format, args...), cause}
}

// Invalid returns the error of a request that cannot succeed as it is.
func Invalid(format string, args ...any) error { return Reword(kerr.InvalidRequest, format, args...) }

// ErrRefused is a connection that another node closed before it answered anything.
var ErrRefused = errors.New("a node closed the connection: it is starting or stopping")

// Explain replaces the client library's guess that TLS or SASL is missing, which these
// connections never use, with ErrRefused.
func Explain(err error) error {
	cause := err
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		cause = shards.Errs[0].Err
	}
	if guess, ok := errors.AsType[*kgo.ErrFirstReadEOF](cause); ok {
		return Reword(ErrRefused, "%s", strings.Replace(err.Error(), guess.Error(), ErrRefused.Error(), 1))
	}
	return err
}
