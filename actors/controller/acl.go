package controller

import (
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ACLs and SCRAM credentials are logged as the configs of two further kinds of resources.
const (
	aclResource  ResourceKind = "acl" // the name is the ACL as JSON
	userResource ResourceKind = "user"
)

// Limits on ACLs.
const (
	maxACLs       = 100_000
	maxACLTextLen = 1024 // bytes of a name, principal or host
)

// ACL allows or denies a principal an operation on the resources that match a pattern.
type ACL struct {
	Type       kmsg.ACLResourceType        `json:"type"`
	Name       string                      `json:"name"`
	Pattern    kmsg.ACLResourcePatternType `json:"pattern"`
	Principal  string                      `json:"principal"`
	Host       string                      `json:"host"`
	Operation  kmsg.ACLOperation           `json:"operation"`
	Permission kmsg.ACLPermissionType      `json:"permission"`
}

// ACLSet is the ACLs of an image. Images share it until an ACL changes, so comparing
// pointers tells whether one has.
type ACLSet struct{ byKey map[string]ACL }

// ACLs returns the image's ACLs; nil if it never had any.
func (i *Image) ACLs() *ACLSet { return i.acls }

// Len returns the number of ACLs.
func (s *ACLSet) Len() int { return len(s.entries()) }

// All returns the ACLs, sorted by resource.
func (s *ACLSet) All() []ACL {
	if s == nil {
		return nil
	}
	all := make([]ACL, 0, len(s.byKey))
	for _, key := range slices.Sorted(maps.Keys(s.byKey)) {
		all = append(all, s.byKey[key])
	}
	return all
}

func (s *ACLSet) entries() map[string]ACL {
	if s == nil {
		return nil
	}
	return s.byKey
}

// storedACL is an ACL in the log. It has Kafka's numbers, which no library renames.
type storedACL struct {
	Type       int8   `json:"type"`
	Name       string `json:"name"`
	Pattern    int8   `json:"pattern"`
	Principal  string `json:"principal"`
	Host       string `json:"host"`
	Operation  int8   `json:"operation"`
	Permission int8   `json:"permission"`
}

// MarshalJSON writes the stored form.
func (a ACL) MarshalJSON() ([]byte, error) {
	return json.Marshal(storedACL{int8(a.Type), a.Name, int8(a.Pattern), a.Principal, a.Host, int8(a.Operation), int8(a.Permission)})
}

// UnmarshalJSON reads the stored form.
func (a *ACL) UnmarshalJSON(text []byte) error {
	var s storedACL
	err := json.Unmarshal(text, &s)
	*a = ACL{
		kmsg.ACLResourceType(s.Type), s.Name, kmsg.ACLResourcePatternType(s.Pattern), s.Principal, s.Host,
		kmsg.ACLOperation(s.Operation), kmsg.ACLPermissionType(s.Permission),
	}
	return err
}

func (a ACL) key() string {
	text, _ := a.MarshalJSON() // numbers and strings always encode
	return string(text)
}

func aclChange(key string, present bool) change {
	c := &configsSet{Resource: Resource{aclResource, key}}
	if present {
		c.Values = map[string]string{"present": "true"}
	}
	return change{Configs: c}
}

func (e *edit) acl(c *configsSet) {
	var a ACL
	if a.UnmarshalJSON([]byte(c.Name)) != nil {
		return
	}
	if !e.own.acls {
		e.own.acls, e.image.acls = true, &ACLSet{cloned(e.image.acls.entries())}
	}
	if len(c.Values) == 0 {
		delete(e.image.acls.byKey, a.key())
		return
	}
	e.image.acls.byKey[a.key()] = a
}

func (m *machine) alterACLs(q AlterACLs) []Result {
	results := make([]Result, len(q.Create)+len(q.Delete))
	for n, a := range q.Create {
		if results[n].Err = a.Check(); results[n].Err != nil {
			continue
		}
		existing := m.now().acls.entries()
		switch _, exists := existing[a.key()]; {
		case exists:
		case len(existing) >= maxACLs:
			results[n].Err = refuse(kerr.PolicyViolation, "the cluster has %d ACLs, which is the limit; delete some, or use prefixed ones", maxACLs)
		default:
			m.stage(aclChange(a.key(), true))
		}
	}
	for _, a := range q.Delete {
		if _, exists := m.now().acls.entries()[a.key()]; exists {
			m.stage(aclChange(a.key(), false))
		}
	}
	return results
}

// Check returns a *Refusal if the ACL cannot be created.
func (a ACL) Check() error {
	for _, text := range []string{a.Name, a.Principal, a.Host} {
		if len(text) > maxACLTextLen || !utf8.ValidString(text) {
			return refuse(kerr.InvalidRequest, "the resource name, principal and host of an ACL must be UTF-8 of at most %d bytes", maxACLTextLen)
		}
	}
	switch {
	case a.Type < kmsg.ACLResourceTypeTopic || a.Type > kmsg.ACLResourceTypeUser:
		return refuse(kerr.InvalidRequest, "Invalid resourceType %s", a.Type)
	case a.Pattern != kmsg.ACLResourcePatternTypeLiteral && a.Pattern != kmsg.ACLResourcePatternTypePrefixed:
		return refuse(kerr.InvalidRequest, "Invalid patternType %s: use LITERAL or PREFIXED", a.Pattern)
	case a.Operation < kmsg.ACLOperationAll || a.Operation > lastACLOperation:
		return refuse(kerr.InvalidRequest, "Invalid operation %s", a.Operation)
	case a.Permission != kmsg.ACLPermissionTypeAllow && a.Permission != kmsg.ACLPermissionTypeDeny:
		return refuse(kerr.InvalidRequest, "Invalid permissionType %s: use ALLOW or DENY", a.Permission)
	case a.Name == "":
		return refuse(kerr.InvalidRequest, "Invalid empty resource name")
	case a.Type == kmsg.ACLResourceTypeCluster && a.Name != "kafka-cluster":
		return refuse(kerr.InvalidRequest, "The only valid name for the CLUSTER resource is kafka-cluster")
	case !strings.Contains(a.Principal, ":"):
		return refuse(kerr.InvalidRequest, "the principal %q has no type: write it as User:NAME", a.Principal)
	case strings.Contains(a.Host, "/"):
		if _, err := netip.ParsePrefix(a.Host); err != nil {
			return refuse(kerr.InvalidRequest, "the host %q is not a network such as 10.0.0.0/8", a.Host)
		}
	}
	return nil
}

// lastACLOperation is TWO_PHASE_COMMIT.
const lastACLOperation kmsg.ACLOperation = 15
