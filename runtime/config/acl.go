package config

import (
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// enableACLs sets authorizer.class.name. It never turns off what that config turns on.
func enableACLs(n *Node, v string) error {
	var on bool
	if err := truth(func(*Node) *bool { return &on })(n, v); err != nil || !on {
		return err
	}
	if n.Kafka.Configs["authorizer.class.name"] == "" {
		n.Kafka.set("authorizer.class.name", acl.StandardAuthorizer)
	}
	return nil
}

func superUsers(n *Node, v string) error {
	var list []string
	if err := principals(func(*Node) *[]string { return &list })(n, v); err != nil || len(list) == 0 {
		return err
	}
	n.Kafka.set("super.users", strings.Join(list, ";"))
	return nil
}

// set gives a broker config a value.
func (k *Kafka) set(name, value string) {
	if k.Configs == nil {
		k.Configs = map[string]string{}
	}
	k.Configs[name] = value
}
