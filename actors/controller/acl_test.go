package controller

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/security/scram"
)

func readACL(topic string) ACL {
	return ACL{kmsg.ACLResourceTypeTopic, topic, kmsg.ACLResourcePatternTypeLiteral, "User:alice", "*", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow}
}

func credential(salt string) map[string]scram.Credential {
	return map[string]scram.Credential{"SCRAM-SHA-256": {Salt: []byte(salt), StoredKey: []byte{1}, ServerKey: []byte{2}, Iterations: 4096}}
}

func TestACLsAndUsersSurviveTheLogAndASnapshot(t *testing.T) {
	m := newMachine(Settings{}, emptyImage())
	m.decide(AlterACLs{Create: []ACL{readACL("b"), readACL(`a"<é`), readACL("b"), readACL("c")}, Delete: []ACL{readACL("c"), readACL("never")}}, Input{})
	m.decide(AlterUsers{Seed: "s", Users: []UserAlteration{{Name: "alice", Set: credential("x")}}}, Input{})
	staged, head := m.take()
	for name, changes := range map[string][]change{"log": staged, "snapshot": head.changes()[1:]} {
		batch, err := encode(changes, 0)
		if err != nil {
			t.Fatal(err)
		}
		r := newReplay()
		if err := r.add(batch); err != nil {
			t.Fatal(err)
		}
		image := r.now.image
		if got := image.ACLs().All(); !slices.Equal(got, []ACL{readACL(`a"<é`), readACL("b")}) {
			t.Errorf("%s: ACLs %v", name, got)
		}
		c, ok := image.Users().Credential("alice", "SCRAM-SHA-256")
		if !ok || !reflect.DeepEqual(c, credential("x")["SCRAM-SHA-256"]) || image.Users().Seed() != "s" || !slices.Equal(image.Users().Names(), []string{"alice"}) {
			t.Errorf("%s: credential %v, seed %q, users %q", name, c, image.Users().Seed(), image.Users().Names())
		}
		for _, c := range changes {
			if c.Configs == nil {
				t.Errorf("%s: a node of the previous release cannot read %+v", name, c)
			}
		}
	}
}

func TestChangingACLsLeavesEarlierImagesAlone(t *testing.T) {
	m := newMachine(Settings{}, emptyImage())
	m.decide(AlterACLs{Create: []ACL{readACL("a")}}, Input{})
	_, first := m.take()
	m.decide(AllocateProducers{}, Input{})
	_, second := m.take()
	m.decide(AlterACLs{Delete: []ACL{readACL("a")}}, Input{})
	_, third := m.take()
	if first.ACLs() != second.ACLs() || second.ACLs() == third.ACLs() || len(second.ACLs().All()) != 1 || len(third.ACLs().All()) != 0 {
		t.Errorf("ACLs: %v, %v, %v", first.ACLs(), second.ACLs(), third.ACLs())
	}
}

func TestInvalidACLsAreRefusedOneByOne(t *testing.T) {
	for why, spoil := range map[string]func(*ACL){
		"resourceType":   func(a *ACL) { a.Type = kmsg.ACLResourceTypeAny },
		"patternType":    func(a *ACL) { a.Pattern = kmsg.ACLResourcePatternTypeMatch },
		"operation":      func(a *ACL) { a.Operation = 99 },
		"permissionType": func(a *ACL) { a.Permission = kmsg.ACLPermissionTypeAny },
		"empty":          func(a *ACL) { a.Name = "" },
		"kafka-cluster":  func(a *ACL) { a.Type = kmsg.ACLResourceTypeCluster },
		"User:NAME":      func(a *ACL) { a.Principal = "alice" },
		"10.0.0.0/8":     func(a *ACL) { a.Host = "10.0.0.0/33" },
		"1024 bytes":     func(a *ACL) { a.Name = strings.Repeat("x", 1025) },
		"UTF-8":          func(a *ACL) { a.Name = "\xff" },
	} {
		bad := readACL("t")
		spoil(&bad)
		m := newMachine(Settings{}, emptyImage())
		results := m.decide(AlterACLs{Create: []ACL{bad, readACL("good")}}, Input{})
		if err := results[0].Err; !errors.Is(err, kerr.InvalidRequest) || !strings.Contains(err.Error(), why) || len(m.now().ACLs().All()) != 1 {
			t.Errorf("%s: %v, leaving %v", why, results, m.now().ACLs().All())
		}
	}
}

func TestInitialUsersAreTakenOnce(t *testing.T) {
	m := newMachine(Settings{}, emptyImage())
	m.decide(AlterUsers{Users: []UserAlteration{{Name: "bob", Set: credential("own")}}}, Input{})
	initial := AlterUsers{Seed: "s", Users: []UserAlteration{{Name: "admin", Set: credential("x")}, {Name: "bob", Set: credential("x")}}}
	m.decide(initial, Input{})
	remove := AlterUsers{Users: []UserAlteration{{Name: "admin", Delete: []string{"SCRAM-SHA-256"}}}}
	if err := m.decide(remove, Input{})[0].Err; err != nil {
		t.Fatal(err)
	}
	m.decide(initial, Input{})
	if c, _ := m.now().Users().Credential("bob", "SCRAM-SHA-256"); string(c.Salt) != "own" || !slices.Equal(m.now().Users().Names(), []string{"bob"}) {
		t.Errorf("users %q, bob's salt %q", m.now().Users().Names(), c.Salt)
	}
	if err := m.decide(remove, Input{})[0].Err; !errors.Is(err, kerr.ResourceNotFound) {
		t.Errorf("deleting twice: %v", err)
	}
	if err := m.decide(again(remove), Input{})[0].Err; err != nil {
		t.Errorf("a retry after a lost answer: %v", err)
	}
}
