package config

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies/configs"
)

// HTTPAccess says who may use the admin API over TCP. See docs/secure/admin-access.md.
type HTTPAccess struct {
	// TLS serves HTTPS with the node's certificate.
	TLS bool
	// Admins and Readers are principals, such as "User:alice".
	Admins, Readers []string
	// TrustOwner says whether local programs of the node's user and of root are admins over
	// loopback. With nil they are, unless the node has users.
	TrustOwner *bool
}

func trustOwner(n *Node, v string) error {
	n.HTTPAccess.TrustOwner = nil
	if v == "auto" {
		return nil
	}
	trust, err := strconv.ParseBool(v)
	if err != nil {
		return fmt.Errorf("%q is not auto, true or false", v)
	}
	n.HTTPAccess.TrustOwner = &trust
	return nil
}

// Audit says where the audit log goes. See docs/secure/audit.md.
type Audit struct {
	// Log is a path, "stderr" or "off". Empty means a file in the data directory if the
	// node has authentication or an authorizer.
	Log string
	// MaxBytes bounds all its files together. Zero means 256 MiB.
	MaxBytes int64
}

// principals reads a list in the form of Kafka's super.users. A bare name is a user's.
func principals(field func(*Node) *[]string) func(*Node, string) error {
	return func(n *Node, v string) error {
		*field(n) = nil
		for entry := range strings.SplitSeq(v, ";") {
			if entry = strings.TrimSpace(entry); entry == "" {
				continue
			}
			name, typed := strings.CutPrefix(entry, "User:")
			switch distinguished := strings.Contains(name, "="); {
			case name == "" || !typed && !distinguished && strings.Contains(name, ":"):
				return fmt.Errorf("%q is not a principal: write User:NAME", entry)
			case strings.Contains(name, ",User:") || !distinguished && strings.Contains(name, ","):
				return fmt.Errorf("%q: separate principals with semicolons, as in User:alice;User:bob", entry)
			}
			*field(n) = append(*field(n), "User:"+name)
		}
		return nil
	}
}

// auditBytesMin leaves each file of the audit log room for a few hundred lines.
const auditBytesMin = 1 << 20

func auditLogSize(n *Node, v string) error {
	if err := number(func(n *Node) *int64 { return &n.Audit.MaxBytes })(n, v); err != nil {
		return err
	}
	if n.Audit.MaxBytes < auditBytesMin {
		return fmt.Errorf("%q is less than 1MiB; --audit-log=off turns the log off", v)
	}
	return nil
}

// AuditPath is where a node with the data directory dir keeps its audit log by default.
func AuditPath(dir string) string { return filepath.Join(dir, "audit", "audit.log") }

// enableACLs sets authorizer.class.name. It never turns off what that config turns on.
func enableACLs(n *Node, v string) error {
	var on bool
	if err := truth(func(*Node) *bool { return &on })(n, v); err != nil || !on {
		return err
	}
	if n.Kafka.Configs["authorizer.class.name"] == "" {
		n.Kafka.set("authorizer.class.name", configs.StandardAuthorizer)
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

const mechanismsKey = "sasl.enabled.mechanisms"

// saslMechanisms fills in sasl.enabled.mechanisms. It runs after kafka and broker-configs.
func saslMechanisms(n *Node, v string) error {
	if v == "" {
		return nil
	}
	names, err := security.ParseMechanisms(v)
	if err != nil {
		return err
	}
	if listeners, err := n.Kafka.Listeners(); err == nil && !slices.ContainsFunc(listeners, func(l Listener) bool { return l.Protocol.SASL() }) {
		return errors.New("no listener uses SASL; add one, as in --kafka SASL_SSL://HOST:PORT or SASL_PLAINTEXT://HOST:PORT")
	}
	n.Kafka.set(mechanismsKey, strings.Join(names, ","))
	return nil
}

func httpHosts(n *Node, v string) error {
	n.HTTPHosts = nil
	for _, name := range strings.FieldsFunc(v, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		if strings.ContainsAny(name, ":/*") {
			return fmt.Errorf("%q is not a host name: give names without scheme, port or wildcard, such as sluice.example.com", name)
		}
		n.HTTPHosts = append(n.HTTPHosts, strings.TrimSuffix(name, "."))
	}
	return nil
}
