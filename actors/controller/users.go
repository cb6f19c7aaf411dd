package controller

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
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

// Credential is a SCRAM verifier (RFC 5802). The password cannot be read from it.
type Credential struct {
	Salt       []byte `json:"salt"`
	StoredKey  []byte `json:"stored_key"`
	ServerKey  []byte `json:"server_key"`
	Iterations int32  `json:"iterations"`
}

// UserAlteration changes one user's credentials, all of them or none.
type UserAlteration struct {
	Name   string
	Set    map[string]Credential // by mechanism: SCRAM-SHA-256, SCRAM-SHA-512
	Delete []string              // mechanisms; each must exist
}

// Users returns the names of the users that have a credential, sorted.
func (i *Image) Users() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(i.users)), func(name string) bool { return name == "" })
}

// HasUsers reports whether any user has a credential.
func (i *Image) HasUsers() bool {
	for name := range i.users {
		if name != "" {
			return true
		}
	}
	return false
}

// Credential returns a user's verifier for a mechanism.
func (i *Image) Credential(user, mechanism string) (Credential, bool) {
	var c Credential
	text, ok := i.users[user][mechanism]
	return c, ok && user != "" && json.Unmarshal([]byte(text), &c) == nil
}

// StoredCredential returns a user's verifier as it is stored, or "". It does not allocate.
func (i *Image) StoredCredential(user, mechanism string) string { return i.users[user][mechanism] }

// UserSeed returns the Seed of the AlterUsers that seeded the cluster, or "".
func (i *Image) UserSeed() string { return i.users[""][seedEntry] }

// DecoyKey returns the first DecoyKey of an AlterUsers, or "".
func (i *Image) DecoyKey() string { return i.users[""][decoyEntry] }

// SameUsers reports whether two images share their users, so that none has changed.
func (i *Image) SameUsers(other *Image) bool {
	return reflect.ValueOf(i.users).UnsafePointer() == reflect.ValueOf(other.users).UnsafePointer()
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
