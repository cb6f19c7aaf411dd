package acl

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies/configs"
)

// Reason is why a request is allowed or denied.
type Reason string

// The reasons, in the order in which they apply.
const (
	NoAuthorizer Reason = "no-authorizer"
	SuperUser    Reason = "super-user"
	NotReady     Reason = "not-ready" // the node has no metadata
	ByRule       Reason = "acl"
	NoRules      Reason = "no-acl-on-resource" // allow.everyone.if.no.acl.found decides
	NoMatch      Reason = "no-matching-acl"
)

// Decision is the answer to one check.
type Decision struct {
	Allowed bool
	Reason  Reason
	Rule    *Rule // with ByRule
}

// Authorizer checks requests against the ACLs in the current metadata. It is safe for
// concurrent use. A nil Authorizer allows everything.
type Authorizer struct {
	config Config
	image  func() *controller.Image

	indexing sync.Mutex
	index    atomic.Pointer[index]
}

// New returns an authorizer that reads the ACLs from image at every check.
func New(c Config, image func() *controller.Image) *Authorizer {
	a := &Authorizer{config: c, image: image}
	a.index.Store(newIndex(nil, nil))
	return a
}

// Allowed reports whether client may do op on r. It does not allocate.
func (a *Authorizer) Allowed(client Client, op Operation, r Resource) bool {
	return a.Decide(client, op, r).Allowed
}

// Decide is Allowed with the reason.
func (a *Authorizer) Decide(client Client, op Operation, r Resource) Decision {
	switch {
	case a == nil:
		return Decision{Allowed: true, Reason: NoAuthorizer}
	case a.config.SuperUsers[client.Principal]:
		return Decision{Allowed: true, Reason: SuperUser}
	}
	x := a.current()
	if x == nil {
		return Decision{Reason: NotReady}
	}
	return x.decide(client, op, r, a.config.AllowIfNoACL)
}

// AllowedAny reports whether client may do op on at least one resource of a type. An
// idempotent producer needs that for Write on topics.
func (a *Authorizer) AllowedAny(client Client, op Operation, t ResourceType) bool {
	// A name that no rule spells out finds super users, wildcards and the default.
	if a.Allowed(client, op, Resource{t, ""}) {
		return true
	}
	x := a.current()
	if x == nil {
		return false
	}
	for _, p := range []security.Principal{client.Principal, anyPrincipal} {
		for _, e := range x.byPrincipal[scope{p, t}].entries() {
			if e.Permission == kmsg.ACLPermissionTypeAllow && e.applies(client.Host, op) && !x.covered(client, op, e.Rule) {
				return true
			}
		}
	}
	return false
}

// AllowedAll reports whether client may do op on every resource of a type, whatever its name.
func (a *Authorizer) AllowedAll(client Client, op Operation, t ResourceType) bool {
	d := a.Decide(client, op, Resource{t, ""})
	if !d.Allowed || d.Reason == NoAuthorizer || d.Reason == SuperUser {
		return d.Allowed
	}
	x := a.current()
	if x == nil {
		return false
	}
	// Any other name is decided like one that a rule spells out. Where the default allows, the rules of others count too.
	return !slices.ContainsFunc(x.byType[t].entries(), func(e *entry) bool {
		return !x.decide(client, op, Resource{t, nameOnlyIn(e.Rule)}, a.config.AllowIfNoACL).Allowed
	})
}

// IsSuperUser reports whether p is in super.users.
func (a *Authorizer) IsSuperUser(p security.Principal) bool {
	return a != nil && a.config.SuperUsers[p]
}

// covered reports whether deny rules take away all that an allow rule gives.
func (x *index) covered(client Client, op Operation, allow Rule) bool {
	return !x.decide(client, op, Resource{allow.Type, nameOnlyIn(allow)}, false).Allowed
}

// nameOnlyIn returns a name that r matches and no narrower rule does.
func nameOnlyIn(r Rule) string {
	if r.Pattern == kmsg.ACLResourcePatternTypePrefixed {
		return r.Name + "\x00"
	}
	return r.Name
}

// current returns the index of the newest ACLs, or nil while there is no metadata: an
// empty image must not pass for a cluster without ACLs.
func (a *Authorizer) current() *index {
	image := a.image()
	if image == nil || image.ClusterID == "" {
		return nil
	}
	if x := a.index.Load(); x.source == image.ACLs() {
		return x
	}
	a.indexing.Lock()
	defer a.indexing.Unlock()
	x := a.index.Load()
	if set := a.image().ACLs(); x.source != set {
		x = newIndex(set, set.All())
		a.index.Store(x)
	}
	return x
}

// Config is an authorizer's settings.
type Config struct {
	Enabled      bool
	SuperUsers   map[security.Principal]bool
	AllowIfNoACL bool // allow.everyone.if.no.acl.found
}

// ParseConfig reads authorizer.class.name, super.users and allow.everyone.if.no.acl.found.
func ParseConfig(given map[string]string) (Config, error) {
	c := Config{SuperUsers: map[security.Principal]bool{}}
	switch class := strings.TrimSpace(given["authorizer.class.name"]); class {
	case "":
	case configs.StandardAuthorizer, "kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer":
		c.Enabled = true
	default:
		return c, fmt.Errorf("authorizer.class.name: sluice cannot run the Java class %q; use %s and import its rules as ACLs", class, configs.StandardAuthorizer)
	}
	for name := range strings.SplitSeq(given["super.users"], ";") {
		switch name = strings.TrimSpace(name); {
		case name == "":
		case !strings.Contains(name, ":"):
			return c, fmt.Errorf("super.users: %q has no type; write User:NAME, with ; between principals", name)
		default:
			c.SuperUsers[security.Principal(name)] = true
		}
	}
	switch text := strings.TrimSpace(given["allow.everyone.if.no.acl.found"]); strings.ToLower(text) {
	case "", "false":
	case "true":
		c.AllowIfNoACL = true
	default:
		return c, fmt.Errorf("allow.everyone.if.no.acl.found: %q is neither true nor false", text)
	}
	return c, nil
}
