package node

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

func TestWhoMayAlterWhoseCredentials(t *testing.T) {
	for _, c := range []struct {
		admins, readers, super string
		allowed, refused       string // BY>USER
	}{
		{"", "", "", "ANONYMOUS>alice alice>bob", ""},
		{
			"User:ops", "User:watch", "User:root;User:ANONYMOUS",
			"ANONYMOUS>alice watch>alice watch>watch ops>watch ops>root root>ops",
			"ANONYMOUS>ops ANONYMOUS>watch ANONYMOUS>root ANONYMOUS>ANONYMOUS alice>ANONYMOUS alice>ops alice>watch watch>ops watch>root",
		},
		{"User:ops", "User:*", "", "alice>bob", "ANONYMOUS>alice alice>ops"},
		{"User:*", "", "User:root", "alice>bob alice>root", "ANONYMOUS>alice"},
		{"User:ops", "User:*;User:ANONYMOUS", "", "ANONYMOUS>alice", "ANONYMOUS>ops"},
	} {
		p, err := newPrivileged(config.Node{
			HTTPAccess: config.HTTPAccess{Admins: strings.Split(c.admins, ";"), Readers: strings.Split(c.readers, ";")},
			Kafka:      config.Kafka{Configs: map[string]string{"super.users": c.super}},
		})
		if err != nil {
			t.Fatal(err)
		}
		for want, pairs := range map[bool]string{true: c.allowed, false: c.refused} {
			for pair := range strings.FieldsSeq(pairs) {
				if by, user, _ := strings.Cut(pair, ">"); p.MayAlter(security.User(by), security.User(user)) != want {
					t.Errorf("admins %q, readers %q, super users %q: %s is allowed: want %t", c.admins, c.readers, c.super, pair, want)
				}
			}
		}
	}
}
