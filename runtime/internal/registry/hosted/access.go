package hosted

import (
	"strings"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/runtime/internal/registry"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// listener is the registry's name in the audit log.
const listener = "registry"

var operations = map[registry.Access]acl.Operation{
	registry.List: acl.Describe, registry.Read: acl.Describe, registry.Write: acl.Write, registry.Delete: acl.Delete, registry.Configure: acl.AlterConfigs,
}

// ResourceOf maps a subject to its topic, so that a client's ACLs cover its schemas.
func ResourceOf(subject string) acl.Resource {
	if _, name := schema.SplitSubject(subject); name == "" {
		return acl.Resource{Type: acl.Cluster, Name: acl.ClusterName}
	}
	name, ok := strings.CutSuffix(subject, "-value")
	if !ok {
		name = strings.TrimSuffix(subject, "-key")
	}
	return acl.Resource{Type: acl.Topic, Name: name}
}

// authorize applies the ACLs to a caller, unless it can read the data directory anyway.
func (r *Registry) authorize(c httpauth.Caller) func(registry.Access, string) error {
	owner := c.Role == httpauth.Admin && (c.Principal == Node.Principal || strings.HasPrefix(string(c.Principal), "Unix:"))
	return func(access registry.Access, subject string) error {
		op, resource := operations[access], ResourceOf(subject)
		if owner || r.o.Authorizer.Allowed(acl.Client{Principal: c.Principal, Host: c.Host}, op, resource) {
			return nil
		}
		if access != registry.List {
			r.o.Access.Denials.Add(1)
			r.o.Access.Audit.Record(audit.Event{
				Type: audit.Denial, Principal: c.Principal, Host: c.Host, Listener: listener,
				Operation: acl.Title(op), Resource: resource.String(), Detail: "subject " + subject,
			})
		}
		return registry.Refuse(registry.Forbidden, "%s needs an ACL for %s on %s", c.Principal, acl.Title(op), resource)
	}
}
