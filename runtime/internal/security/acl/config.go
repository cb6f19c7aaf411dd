package acl

import (
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/security"
)

// Config is an authorizer's settings.
type Config struct {
	Enabled      bool
	SuperUsers   map[security.Principal]bool
	AllowIfNoACL bool // allow.everyone.if.no.acl.found
}

// StandardAuthorizer is the value of authorizer.class.name that turns ACLs on.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// ParseConfig reads authorizer.class.name, super.users and allow.everyone.if.no.acl.found.
func ParseConfig(configs map[string]string) (Config, error) {
	c := Config{SuperUsers: map[security.Principal]bool{}}
	switch class := strings.TrimSpace(configs["authorizer.class.name"]); class {
	case "":
	case StandardAuthorizer, "kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer":
		c.Enabled = true
	default:
		return c, fmt.Errorf("authorizer.class.name: sluice cannot run the Java class %q; use %s and import its rules as ACLs", class, StandardAuthorizer)
	}
	for name := range strings.SplitSeq(configs["super.users"], ";") {
		switch name = strings.TrimSpace(name); {
		case name == "":
		case !strings.Contains(name, ":"):
			return c, fmt.Errorf("super.users: %q has no type; write User:NAME, with ; between principals", name)
		default:
			c.SuperUsers[security.Principal(name)] = true
		}
	}
	switch text := strings.TrimSpace(configs["allow.everyone.if.no.acl.found"]); strings.ToLower(text) {
	case "", "false":
	case "true":
		c.AllowIfNoACL = true
	default:
		return c, fmt.Errorf("allow.everyone.if.no.acl.found: %q is neither true nor false", text)
	}
	return c, nil
}
