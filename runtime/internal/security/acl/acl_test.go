package acl

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies/configs"
)

// topicRule reads "allow User:a read orders *"; a name that ends in ... is a prefix.
func topicRule(text string) Rule {
	w := strings.Fields(text)
	r := Rule{Type: Topic, Pattern: kmsg.ACLResourcePatternTypeLiteral, Principal: w[1], Name: w[3], Host: w[4]}
	r.Permission, _ = kmsg.ParseACLPermissionType(w[0])
	r.Operation, _ = kmsg.ParseACLOperation(w[2])
	if prefix, ok := strings.CutSuffix(r.Name, "..."); ok {
		r.Name, r.Pattern = prefix, kmsg.ACLResourcePatternTypePrefixed
	}
	return r
}

func withRules(c Config, rules ...Rule) *Authorizer {
	image := &controller.Image{ClusterID: "c"}
	a := New(c, func() *controller.Image { return image })
	a.index.Store(newIndex(nil, rules))
	return a
}

func withText(c Config, text string) *Authorizer {
	var rules []Rule
	for line := range strings.SplitSeq(text, ";") {
		if line != "" {
			rules = append(rules, topicRule(line))
		}
	}
	return withRules(c, rules...)
}

func TestDecide(t *testing.T) {
	open, super := Config{AllowIfNoACL: true}, Config{SuperUsers: map[security.Principal]bool{"User:a": true}}
	for _, c := range []struct {
		config  Config
		rules   string
		op      Operation
		host    string
		allowed bool
		reason  Reason
	}{
		{Config{}, "", Read, "::1", false, NoRules},
		{open, "allow User:b read other *", Read, "::1", true, NoRules},
		{open, "allow User:b write ord... *", Read, "::1", false, NoMatch},
		{super, "deny User:a all * *", Read, "::1", true, SuperUser},
		{Config{}, "allow User:a read orders *;deny User:* read o... *", Read, "::1", false, ByRule},
		{Config{}, "allow User:a read orders2... *;allow User:a read order *", Read, "::1", false, NoRules},
		{Config{}, "allow User:a write orders *", Describe, "::1", true, ByRule},
		{Config{}, "allow User:a create orders *", Describe, "::1", false, NoMatch},
		{Config{}, "allow User:a alter-configs * *", DescribeConfigs, "::1", true, ByRule},
		{Config{}, "allow User:a all orders *;deny User:a read orders *", Describe, "::1", true, ByRule},
		{Config{}, "allow User:a read orders 0:0:0:0:0:0:0:1", Read, "::1", true, ByRule},
		{Config{}, "allow User:a read orders 10.0.0.0/8", Read, "::ffff:10.2.3.4", true, ByRule},
		{Config{}, "allow User:a read orders 10.0.0.0/8", Read, "11.2.3.4", false, NoMatch},
		{Config{}, "allow User:a read orders localhost", Read, "127.0.0.1", false, NoMatch},
	} {
		got := withText(c.config, c.rules).Decide(Client{"User:a", c.host}, c.op, Resource{Topic, "orders"})
		if got.Allowed != c.allowed || got.Reason != c.reason || (got.Rule != nil) != (c.reason == ByRule) {
			t.Errorf("%s from %s with %q: %+v", c.op, c.host, c.rules, got)
		}
	}
}

func TestWithoutMetadataOnlySuperUsersPass(t *testing.T) {
	for _, image := range []*controller.Image{nil, {}} {
		a := New(Config{AllowIfNoACL: true, SuperUsers: map[security.Principal]bool{"User:root": true}}, func() *controller.Image { return image })
		orders := Resource{Topic, "orders"}
		if a.Allowed(Client{Principal: "User:a"}, Read, orders) || a.AllowedAny(Client{Principal: "User:a"}, Write, Topic) || !a.Allowed(Client{Principal: "User:root"}, Read, orders) {
			t.Errorf("with image %v", image)
		}
	}
}

func TestAllowedAny(t *testing.T) {
	for rules, want := range map[string]bool{
		"":                              false,
		"allow User:a read t *":         false,
		"allow User:* write t *":        true,
		"allow User:a write t 10.0.0.1": false,
		"allow User:a write t *;deny User:a all * *":          false,
		"allow User:a write ab... *;deny User:a write a... *": false,
		"allow User:a write a... *;deny User:a write a *":     true,
		"allow User:a all * *;deny User:a write a... *":       true,
	} {
		if got := withText(Config{}, rules).AllowedAny(Client{"User:a", "::1"}, Write, Topic); got != want {
			t.Errorf("%q: %t", rules, got)
		}
	}
}

func TestAllowedAll(t *testing.T) {
	for rules, want := range map[string][2]bool{ // without and with allow.everyone.if.no.acl.found
		"":                         {false, true},
		"allow User:a read t... *": {false, true},
		"allow User:b read t *":    {false, false},
		"allow User:a read * *;deny User:b read t *;deny User:a write t *": {true, true},
		"allow User:a read * *;deny User:* read t *":                       {false, false},
		"allow User:* all * *;deny User:a read t... *":                     {false, false},
	} {
		for i, open := range []bool{false, true} {
			if got := withText(Config{AllowIfNoACL: open}, rules).AllowedAll(Client{"User:a", "::1"}, Read, Topic); got != want[i] {
				t.Errorf("%q, open by default %t: %t", rules, open, got)
			}
		}
	}
}

func TestTheIndexAgreesWithAScanOfAllRules(t *testing.T) {
	word := func(t *rapid.T, words ...string) string { return rapid.SampledFrom(words).Draw(t, "word") + " " }
	rule := rapid.Custom(func(t *rapid.T) Rule {
		return topicRule(word(t, "allow", "allow", "deny") + word(t, "User:a", "User:b", "User:*") + word(t, "read", "write", "all") +
			word(t, "*", "a", "ab", "abc", "b", "a...", "ab...", "abc...", "abcd...", "b...") + word(t, "*", "::1", "::2"))
	})
	rapid.Check(t, func(t *rapid.T) {
		rules, name, open := rapid.SliceOfN(rule, 0, 8).Draw(t, "rules"), rapid.SampledFrom([]string{"a", "abc", "c"}).Draw(t, "name"), rapid.Bool().Draw(t, "open")
		onResource := Filter{Type: Topic, Name: &name, Pattern: kmsg.ACLResourcePatternTypeMatch, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny}.Select(rules)
		found := map[kmsg.ACLPermissionType]bool{}
		for _, r := range onResource {
			found[r.Permission] = found[r.Permission] || r.Principal != "User:b" && r.Operation != Write && r.Host != "::2"
		}
		want := !found[kmsg.ACLPermissionTypeDeny] && (found[kmsg.ACLPermissionTypeAllow] || open && len(onResource) == 0)
		if got := withRules(Config{AllowIfNoACL: open}, rules...).Allowed(Client{"User:a", "::1"}, Read, Resource{Topic, name}); got != want {
			t.Fatalf("allowed: %t", got)
		}
	})
}

func TestACheckDoesNotAllocate(t *testing.T) {
	a := withText(Config{}, "allow User:a write ord... 10.0.0.0/8;deny User:* write * 10.9.9.9")
	if n := testing.AllocsPerRun(10, func() { a.Allowed(Client{"User:a", "10.0.0.1"}, Write, Resource{Topic, "orders"}) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestParseConfig(t *testing.T) {
	c, err := ParseConfig(map[string]string{"authorizer.class.name": configs.StandardAuthorizer, "super.users": "User:a; User:CN=b,O=c;", "allow.everyone.if.no.acl.found": "TRUE"})
	if err != nil || !c.Enabled || !c.AllowIfNoACL || len(c.SuperUsers) != 2 || !c.SuperUsers["User:CN=b,O=c"] {
		t.Errorf("%+v, %v", c, err)
	}
	for key, value := range map[string]string{"authorizer.class.name": "com.example.Own", "super.users": "admin", "allow.everyone.if.no.acl.found": "yes"} {
		if _, err := ParseConfig(map[string]string{key: value}); err == nil || !strings.HasPrefix(err.Error(), key) {
			t.Errorf("%s=%s: %v", key, value, err)
		}
	}
}
