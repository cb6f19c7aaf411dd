package acl

import (
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// index finds the rules for a principal and a resource in a few map lookups, however
// many rules there are. It never changes.
type index struct {
	source      *controller.ACLSet
	byPrincipal map[scope]*patterns
	byType      map[ResourceType]*patterns // the rules of all principals
}

type scope struct {
	principal security.Principal
	typ       ResourceType
}

func newIndex(source *controller.ACLSet, rules []Rule) *index {
	x := &index{source: source, byPrincipal: map[scope]*patterns{}, byType: map[ResourceType]*patterns{}}
	for _, r := range rules {
		e := &entry{Rule: r, network: parseNetwork(r.Host)}
		s := scope{security.Principal(r.Principal), r.Type}
		x.byPrincipal[s] = x.byPrincipal[s].with(e)
		x.byType[r.Type] = x.byType[r.Type].with(e)
	}
	return x
}

func (x *index) decide(client Client, op Operation, r Resource, allowIfNoACL bool) Decision {
	var deciding *entry
	denied := false
	visit := func(e *entry) bool {
		if e.applies(client.Host, op) {
			denied = e.Permission == kmsg.ACLPermissionTypeDeny
			if denied || deciding == nil {
				deciding = e
			}
		}
		return !denied
	}
	if x.byPrincipal[scope{client.Principal, r.Type}].each(r.Name, visit) {
		x.byPrincipal[scope{anyPrincipal, r.Type}].each(r.Name, visit)
	}
	switch {
	case deciding != nil:
		return Decision{Allowed: !denied, Reason: ByRule, Rule: &deciding.Rule}
	case x.byType[r.Type].each(r.Name, func(*entry) bool { return false }):
		return Decision{Allowed: allowIfNoACL, Reason: NoRules}
	}
	return Decision{Reason: NoMatch}
}

// patterns are rules by the resource names that they match. Nil has none.
type patterns struct {
	all           []*entry
	wildcard      []*entry
	literal       map[string][]*entry
	prefixed      map[string][]*entry
	prefixLengths []int // ascending
}

func (p *patterns) with(e *entry) *patterns {
	if p == nil {
		p = &patterns{literal: map[string][]*entry{}, prefixed: map[string][]*entry{}}
	}
	p.all = append(p.all, e)
	switch {
	case e.Pattern == kmsg.ACLResourcePatternTypePrefixed:
		p.prefixed[e.Name] = append(p.prefixed[e.Name], e)
		if at, found := slices.BinarySearch(p.prefixLengths, len(e.Name)); !found {
			p.prefixLengths = slices.Insert(p.prefixLengths, at, len(e.Name))
		}
	case e.Name == wildcard:
		p.wildcard = append(p.wildcard, e)
	default:
		p.literal[e.Name] = append(p.literal[e.Name], e)
	}
	return p
}

func (p *patterns) entries() []*entry {
	if p == nil {
		return nil
	}
	return p.all
}

// each visits the rules that match name until visit returns false, and reports whether
// it never did.
func (p *patterns) each(name string, visit func(*entry) bool) bool {
	if p == nil {
		return true
	}
	stops := func(e *entry) bool { return !visit(e) }
	if slices.ContainsFunc(p.literal[name], stops) {
		return false
	}
	for _, n := range p.prefixLengths {
		if n > len(name) {
			break
		}
		if slices.ContainsFunc(p.prefixed[name[:n]], stops) {
			return false
		}
	}
	return !slices.ContainsFunc(p.wildcard, stops)
}

// entry is a rule with its host parsed.
type entry struct {
	Rule
	network netip.Prefix // invalid unless the host is an address or a network
}

// parseNetwork reads an address or a CIDR block. Comparing addresses, not text, makes
// Java's 0:0:0:0:0:0:0:1 match ::1.
func parseNetwork(host string) netip.Prefix {
	if ip, err := netip.ParseAddr(host); err == nil {
		ip = ip.Unmap()
		return netip.PrefixFrom(ip, ip.BitLen())
	}
	network, _ := netip.ParsePrefix(host)
	return network
}

// applies reports whether the rule speaks of op by a client at host.
func (e *entry) applies(host string, op Operation) bool {
	if !e.covers(op) {
		return false
	}
	if e.Host == wildcard || e.Host == host {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && e.network.Contains(ip.Unmap().WithZone(""))
}

// covers applies Kafka's implications, which hold for allow rules only.
func (e *entry) covers(op Operation) bool {
	switch has := e.Operation; {
	case has == op || has == kmsg.ACLOperationAll:
		return true
	case e.Permission == kmsg.ACLPermissionTypeDeny:
		return false
	case op == Describe:
		return has == Read || has == Write || has == Delete || has == Alter
	default:
		return op == DescribeConfigs && has == AlterConfigs
	}
}
