package controller

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/security/scram"
)

// Limits on users.
const (
	maxUsers       = 100_000
	maxUserNameLen = 255 // bytes
)

// These entries, under the empty name that no user has, hold AlterUsers.Seed and DecoyKey.
const (
	seedEntry  = "seed"
	decoyEntry = "decoy"
)

// UserAlteration changes one user's credentials, all of them or none.
type UserAlteration struct {
	Name   string
	Set    map[string]scram.Credential // by mechanism: SCRAM-SHA-256, SCRAM-SHA-512
	Delete []string                    // mechanisms; each must exist
}

// UserSet has the users' credentials by name, then by mechanism, each as JSON. Images share it until a user changes.
type UserSet map[string]map[string]string

// Users returns the image's own set.
func (i *Image) Users() UserSet { return i.users }

// Names returns the names of the users that have a credential, sorted.
func (u UserSet) Names() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(u)), func(name string) bool { return name == "" })
}

// Any reports whether any user has a credential.
func (u UserSet) Any() bool {
	for name := range u {
		if name != "" {
			return true
		}
	}
	return false
}

// Credential returns a user's verifier for a mechanism.
func (u UserSet) Credential(user, mechanism string) (scram.Credential, bool) {
	var c scram.Credential
	text, ok := u[user][mechanism]
	return c, ok && user != "" && json.Unmarshal([]byte(text), &c) == nil
}

// StoredCredential returns a user's verifier as it is stored, or "". It does not allocate.
func (u UserSet) StoredCredential(user, mechanism string) string { return u[user][mechanism] }

// Seed returns the Seed of the AlterUsers that seeded the cluster, or "".
func (u UserSet) Seed() string { return u[""][seedEntry] }

// DecoyKey returns the first DecoyKey of an AlterUsers, or "".
func (u UserSet) DecoyKey() string { return u[""][decoyEntry] }

// Same reports whether two sets are the same map, so that none has changed.
func (u UserSet) Same(other UserSet) bool {
	return reflect.ValueOf(u).UnsafePointer() == reflect.ValueOf(other).UnsafePointer()
}

func userChange(name string, values map[string]string) change {
	return change{Configs: &configsSet{Resource{userResource, name}, values}}
}

func (e *edit) user(c *configsSet) {
	if !e.own.users {
		e.own.users, e.image.users = true, cloned(e.image.users)
	}
	if len(c.Values) == 0 {
		delete(e.image.users, c.Name)
		return
	}
	e.image.users[c.Name] = c.Values
}

func (m *machine) alterUsers(q AlterUsers) []Result {
	results := make([]Result, len(q.Users))
	m.setUserEntry(decoyEntry, q.DecoyKey)
	if q.Seed != "" && !m.setUserEntry(seedEntry, q.Seed) {
		return results
	}
	for n, a := range q.Users {
		if _, exists := m.now().users[a.Name]; q.Seed == "" || !exists {
			results[n].Err = m.alterUser(a, q.Again.Again)
		}
	}
	return results
}

// setUserEntry sets an entry under the empty name unless it is set, and reports whether it did.
func (m *machine) setUserEntry(entry, value string) bool {
	entries := cloned(m.now().users[""])
	if value == "" || entries[entry] != "" {
		return false
	}
	entries[entry] = value
	m.stage(userChange("", entries))
	return true
}

func (m *machine) alterUser(a UserAlteration, retried bool) error {
	old := m.now().users[a.Name]
	switch {
	case a.Name == "":
		return refuse(kerr.UnacceptableCredential, "Username must not be empty")
	case len(a.Name) > maxUserNameLen || !utf8.ValidString(a.Name):
		return refuse(kerr.UnacceptableCredential, "a user name must be UTF-8 of at most %d bytes", maxUserNameLen)
	case old == nil && len(a.Set) > 0 && len(m.now().users) > maxUsers:
		return refuse(kerr.PolicyViolation, "the cluster has %d users, which is the limit", maxUsers)
	}
	next := cloned(old)
	for _, mechanism := range a.Delete {
		if _, exists := next[mechanism]; !exists && !retried {
			return refuse(kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist")
		}
		delete(next, mechanism)
	}
	for mechanism, c := range a.Set {
		text, _ := json.Marshal(c) // bytes and a number always encode
		next[mechanism] = string(text)
	}
	if !maps.Equal(old, next) {
		m.stage(userChange(a.Name, next))
	}
	return nil
}
