package kafka

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
)

func aclCases() []aclCase {
	return slices.Concat(topicCases(), groupCases(), shareCases(), streamsCases(), transactionCases(), configCases(), clusterCases(), securityCases())
}

func TestEveryAPIDeclaresItsCheckAndHasACase(t *testing.T) {
	for _, a := range served(handlers{}) {
		if len(a.needs) == 0 {
			t.Errorf("%s declares no check in apis.go: give it needs, or noACL", a.name)
		}
		if !slices.ContainsFunc(aclCases(), func(c aclCase) bool { return c.key.Int16() == a.key }) {
			t.Errorf("%s has no case in access_cases_test.go", a.name)
		}
	}
}

func TestARequestWithoutItsACLIsDenied(t *testing.T) { startWithACLs(t).run(t) }

// The same cases hold for Apache Kafka: they are its rules, not ours.
func TestApacheKafkaNeedsTheSameACLs(t *testing.T) {
	tier.Full(t)
	kafka := peers.Start(t, "kafka")
	b := &aclBroker{principal: "User:alice", apache: true}
	b.dialAdmin = func(t *testing.T) *asker { return dialAsker(t, kafka.Values["plaintext"]) }
	b.dialUser = func(t *testing.T) *asker {
		c := dialAsker(t, kafka.Values["sasl_plaintext"])
		on[kmsg.Response](c, 1, &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})
		if resp := on[kmsg.Response](c, 2, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00alice\x00alice-secret")}); errorCodes(resp) != nil {
			t.Fatalf("log in: %s", dump(resp))
		}
		return c
	}
	b.run(t)
}

// aclBroker is a broker with a super user and a user who has no ACLs yet.
type aclBroker struct {
	dialAdmin, dialUser func(*testing.T) *asker
	principal           string // of the user
	apache              bool   // it is Apache Kafka, which has none of the rest
	server              *Server
	audit               *transcript
	scenes              int
}

func dialAsker(t *testing.T, addr string) *asker {
	t.Helper()
	p := dial(t, addr)
	_ = p.SetDeadline(time.Now().Add(2 * time.Minute))
	return &asker{peer: p}
}

// startWithACLs serves one broker twice. On the user's listener, ACLs decide about
// User:ANONYMOUS. On the administrator's, it is a super user.
func startWithACLs(t *testing.T) *aclBroker {
	authorizer := func(o *Options, super security.Principal) *acl.Authorizer {
		return acl.New(acl.Config{Enabled: true, SuperUsers: map[security.Principal]bool{super: true}}, o.Broker.Catalog.Controller().Image)
	}
	w := startWhole(t, func(o *Options) { o.Authorizer = authorizer(o, security.Anonymous) })
	b := &aclBroker{principal: string(security.Anonymous), audit: &transcript{}}
	o := Options{Broker: w.o.Broker, AutoCreateTopics: true, Audit: audit.New(b.audit)}
	o.Authorizer = authorizer(&o, "User:admin")
	b.server = New(o)
	addr, err := b.server.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.server.Close(context.Background()); err != nil || b.server.Figures().Panics != 0 {
			t.Errorf("close: %v, %+v", err, b.server.Figures())
		}
	})
	b.dialAdmin = func(t *testing.T) *asker { return dialAsker(t, w.addr) }
	b.dialUser = func(t *testing.T) *asker { return dialAsker(t, addr.String()) }
	return b
}

// take returns the audit events since the last call.
func (l *transcript) take() (events []audit.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for in := json.NewDecoder(&l.text); ; {
		var e audit.Event
		if in.Decode(&e) != nil {
			return events
		}
		events = append(events, e)
	}
}

func (b *aclBroker) run(t *testing.T) {
	theirs := on[*kmsg.ApiVersionsResponse](b.dialAdmin(t), 3, versions(3)).ApiKeys
	ours := newAPIs(served(handlers{}))
	// common are the versions of an API that both sluice and the broker serve.
	common := func(key int16) (from, to int16) {
		at := slices.IndexFunc(theirs, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key })
		if at < 0 || ours[key] == nil {
			return 0, -1
		}
		return max(ours[key].min, theirs[at].MinVersion), min(ours[key].max, theirs[at].MaxVersion)
	}
	for _, rule := range aclRules {
		t.Run(rule.name, func(t *testing.T) { rule.test(b.scene(t)) })
	}
	for _, c := range aclCases() {
		t.Run(strings.TrimSpace(c.key.Name()+" "+c.variant), func(t *testing.T) {
			from, to := common(c.key.Int16())
			if c.from = max(c.from, from); c.to == 0 || to < c.to {
				c.to = to
			}
			if c.to < c.from {
				t.Fatal("no version of it is served")
			}
			s := b.scene(t)
			if c.setup != nil {
				c.setup(s)
			}
			state := func() string {
				if c.effect == nil {
					return ""
				}
				req := c.effect(s)
				_, newest := common(req.Key())
				return dump(on[kmsg.Response](s.admin, newest, req))
			}
			before := state()
			for i := range c.needs {
				s.wantDenied(c, i)
			}
			if after := state(); after != before {
				t.Fatalf("denied requests had an effect:\n%s\n%s", before, after)
			}
			s.wantAllowed(c)
			s.until(func() string { return "the allowed request had no effect: " + before }, func() bool { return c.effect == nil || state() != before })
		})
	}
}

// wantDenied sends every version of the request with all ACLs but needs[missing]. In its
// place the user has each operation on that resource which does not imply a missing one.
func (s *scene) wantDenied(c aclCase, missing int) {
	s.t.Helper()
	lacks := c.needs[missing]
	has := slices.Delete(slices.Clone(c.needs), missing, missing+1)
	for op := acl.Read; op <= acl.IdempotentWrite; op++ {
		implies := lacks.op == acl.Describe && slices.Contains([]acl.Operation{acl.Read, acl.Write, acl.Delete, acl.Alter}, op) ||
			lacks.op == acl.DescribeConfigs && op == acl.AlterConfigs
		if n := (need{op: op, on: lacks.on}); op != lacks.op && op != lacks.or && !implies && !slices.ContainsFunc(has, n.same) {
			has = append(has, n)
		}
	}
	s.grant(has...)
	what := fmt.Sprintf("without %s on %s", acl.Title(lacks.op), acl.Title(lacks.on))
	for version := c.from; version <= c.to; version++ {
		req := c.request(s)
		denials := s.denials()
		resp := on[kmsg.Response](s.user, version, req)
		want := codesOf(lacks.err)
		if c.key == kmsg.DescribeLogDirs && version < 3 { // it has no place for an error
			want = nil
		}
		if got := errorCodes(resp); !slices.Equal(got, want) || c.shows != "" && strings.Contains(dump(resp), c.shows) {
			s.t.Errorf("v%d %s: codes %v, want %v and no %s: %s", version, what, got, want, c.shows, dump(resp))
		}
		filtered := lacks.err == nil || c.key == kmsg.CreateTopics && lacks.op == acl.DescribeConfigs
		if n := s.denials() - denials; !s.apache && (n == 0) != filtered {
			s.t.Errorf("v%d %s: %d denials are counted", version, what, n)
		}
	}
}

func (n need) same(other need) bool { return n.op == other.op && n.on == other.on }

func (s *scene) denials() int64 {
	if s.apache {
		return 0
	}
	return s.server.o.Denials.Count()
}

// wantAllowed sends the newest version of the request with exactly the ACLs of the case.
func (s *scene) wantAllowed(c aclCase) {
	s.t.Helper()
	s.grant(c.needs...)
	denials := s.denials()
	if !s.apache {
		for _, e := range s.audit.take() {
			if e.Type == audit.Change {
				s.t.Errorf("a denied request is audited as a change: %+v", e)
			}
		}
	}
	var resp kmsg.Response
	s.until(func() string { return fmt.Sprintf("with its ACLs, want %s: %s", c.shows, dump(resp)) }, func() bool {
		resp = on[kmsg.Response](s.user, c.to, c.request(s))
		unexpected := slices.DeleteFunc(errorCodes(resp), func(code int16) bool { return slices.Contains(codesOf(c.fails...), code) })
		return len(unexpected) == 0 && strings.Contains(dump(resp), c.shows)
	})
	if s.apache {
		return
	}
	if s.denials() != denials {
		s.t.Error("an allowed request is counted as a denial")
	}
	administrative := auditors[c.key] != nil && c.variant != "with its configs" || strings.HasPrefix(c.variant, "creating")
	events := s.audit.take()
	if administrative != slices.ContainsFunc(events, func(e audit.Event) bool { return e.Type == audit.Change && e.OK == (c.fails == nil) }) {
		s.t.Errorf("audited: %+v", events)
	}
}

func allow(principal string, op acl.Operation, on acl.ResourceType, name string) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: on, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: principal, Host: "*", Operation: op, PermissionType: kmsg.ACLPermissionTypeAllow,
	}
}

func aclsOf(principal string, resource *string) kmsg.Request {
	return &kmsg.DescribeACLsRequest{
		Principal: &principal, ResourceName: resource, ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
}

func deleteACLsOf(principal string, resource *string) kmsg.Request {
	return &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		Principal: &principal, ResourceName: resource, ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}}
}

func (s *scene) countACLs(principal string, resource *string) (n int) {
	for _, r := range must[*kmsg.DescribeACLsResponse](s, 3, aclsOf(principal, resource)).Resources {
		n += len(r.ACLs)
	}
	return n
}

// grant replaces the user's ACLs by needs, on the scene's resources.
func (s *scene) grant(needs ...need) {
	s.t.Helper()
	names := map[acl.ResourceType]string{acl.Topic: s.topic, acl.Group: s.group, acl.TransactionalID: s.txn, acl.Cluster: acl.ClusterName}
	await := func(n int) {
		s.until(func() string { return fmt.Sprintf("the user does not have %d ACLs", n) }, func() bool { return s.countACLs(s.principal, nil) == n })
	}
	must[kmsg.Response](s, 3, deleteACLsOf(s.principal, nil))
	await(0)
	if len(needs) > 0 {
		must[kmsg.Response](s, 3, &kmsg.CreateACLsRequest{Creations: mapped(needs, func(n need) kmsg.CreateACLsRequestCreation {
			return allow(s.principal, n.op, n.on, names[n.on])
		})})
		await(len(needs))
	}
}
