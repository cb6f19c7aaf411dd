package kafka

import (
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAnACLThatIsWithdrawnAtTheSourceGoesFromTheMirrors(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	old, here := newSiteWithACLs(t), newSiteWithACLs(t)
	old.create("eu.orders", 1)
	old.create("eu.stock", 1)
	old.tool("acl allow shop read --topic eu. --prefix")
	old.tool("acl allow intern read --topic *")
	old.tool("acl deny audit read --topic eu. --prefix")
	old.tool("acl allow depot read --topic eu.stock")
	for _, s := range []*site{old, here} {
		s.tool("acl allow both read --topic eu.stock")
	}
	here.tool("acl allow audit read --topic *")
	here.sluice(0, "give User:audit access to mirrors", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old --topics eu.orders")
	here.create("eu.new", 1)

	here.node.Kill()
	old.tool("kafka-acls --remove --force --topic eu. --resource-pattern-type prefixed")
	old.tool("kafka-acls --remove --force --topic * --topic eu.stock")
	here.node.Start()
	awaitLinkPass(old, here, "eu.stock")
	for check, allowed := range map[string]bool{
		"shop read --topic eu.stock": false, "shop read --topic eu.orders": true, "shop read --topic eu.new": true,
		"intern read --topic eu.stock": false, "intern read --topic eu.orders": true,
		"audit read --topic eu.stock": true, "audit read --topic eu.orders": false,
		"depot read --topic eu.stock": false, "both read --topic eu.stock": true,
	} {
		if allowed {
			here.sluice(0, "allowed", "acl check "+check)
		} else {
			here.sluice(1, "denied", "acl check "+check)
		}
	}
	here.sluice(0, "stays as a literal ACL on eu.orders, eu.new", "link status old")
}

func TestASourceWithoutAnAuthorizerWithdrawsNoACL(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	old, here := newSiteWithACLs(t), newSiteWithACLs(t)
	old.create("orders", 1)
	old.tool("acl deny shop read --topic orders")
	here.sluice(0, "mirrors 1 topic", "link create old --from "+old.addr)
	old.node.Stop()
	old.node.Args = nil
	old.node.Start()
	here.until("link status old", "the source has no authorizer")
	here.until("acl list", "User:shop")
}
