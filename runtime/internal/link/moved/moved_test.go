package moved

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// acl returns the key of "allow|deny USER TYPE NAME". A name that ends in a dot is a prefix.
func acl(text string) string {
	words := strings.Fields(text)
	a := controller.ACL{Principal: "User:" + words[1], Name: words[3], Host: "*", Operation: kmsg.ACLOperationAll, Pattern: kmsg.ACLResourcePatternTypeLiteral}
	a.Permission, _ = kmsg.ParseACLPermissionType(words[0])
	a.Type, _ = kmsg.ParseACLResourceType(words[2])
	if strings.HasSuffix(a.Name, ".") {
		a.Pattern = kmsg.ACLResourcePatternTypePrefixed
	}
	return linkmeta.Key(linkapi.ACL, string(linkmeta.JSON(a)))
}

func quota(entity, name string) string {
	return linkmeta.Key(linkapi.Quota, string(linkmeta.JSON([]controller.QuotaEntity{{Type: entity, Name: name, Default: name == ""}})))
}

func shopHasMoved() State {
	return State{
		Promoted: []string{"eu.orders"}, Kept: []string{"saved"}, Mirrored: []string{"eu.stock", "us.stock"},
		Groups: map[string]bool{"billing": true, "audit": false},
		Local:  linkmeta.Items{acl("allow shop topic eu.orders"): linkmeta.Present},
		Copied: map[string]linkmeta.Item{},
	}
}

func outcome(s State, key, event string) string {
	source := linkmeta.Items{key: linkmeta.Present}
	if event != "added" {
		s.Copied[key] = linkmeta.Item{Key: key, Sum: linkmeta.Sum(linkmeta.Present)}
	}
	if event == "withdrawn" {
		s.Local[key] = linkmeta.Present
		source = nil
	}
	kind, _ := linkmeta.SplitKey(key)
	switch d := s.Decide(source, []string{kind}); {
	case d.Split[key].Note != "" && !d.Held[key]:
		return "split"
	case !d.Held[key]:
		return "follows"
	case len(d.Notes) > 0:
		return "named"
	}
	return "held"
}

func TestOnlyWhatMovedClientsMayRelyOnIsHeld(t *testing.T) {
	for key, want := range map[string]string{ // when it is added, withdrawn, and removed here
		acl("deny shop topic eu.orders"):       "held held held",
		acl("allow depot topic eu."):           "named split held",
		acl("deny * topic *"):                  "named split held",
		acl("allow shop topic eu.stock"):       "follows follows follows",
		acl("allow shop topic us."):            "follows follows follows",
		acl("allow shop topic future."):        "follows named held",
		acl("allow depot topic saved"):         "held held held",
		acl("allow depot group billing"):       "held held held",
		acl("allow shop group audit"):          "follows follows follows",
		acl("allow shop group *"):              "follows named held",
		acl("allow shop transactionalid t"):    "follows named held",
		acl("deny * transactionalid t"):        "named follows held",
		acl("allow depot transactionalid t"):   "follows follows follows",
		quota("user", "shop"):                  "named named held",
		quota("user", ""):                      "named named held",
		quota("client-id", "c"):                "named named held",
		quota("user", "depot"):                 "follows follows follows",
		inventory.GroupConfig + " billing":     "held held held",
		inventory.GroupConfig + " audit":       "follows follows follows",
		inventory.GroupConfig + " uncommitted": "follows named held",
		"broker log.retention.ms":              "named named held",
		"user shop":                            "follows named held",
		"user depot":                           "follows follows follows",
	} {
		var got []string
		for _, event := range []string{"added", "withdrawn", "removed here"} {
			got = append(got, outcome(shopHasMoved(), key, event))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", key, got, want)
		}
	}
}

func TestWithoutACLsAnyUserMayHaveMoved(t *testing.T) {
	s := shopHasMoved()
	clear(s.Local)
	if got := outcome(s, quota("user", "depot"), "withdrawn"); got != "named" {
		t.Errorf("a withdrawn quota: got %s, want named", got)
	}
}

func TestAKeptTopicHoldsOnlyItsOwnACLs(t *testing.T) {
	s := shopHasMoved()
	s.Promoted = nil
	for _, key := range []string{acl("allow shop topic *"), acl("allow shop group *"), quota("user", ""), "user shop"} {
		if got := outcome(s, key, "withdrawn"); got != "follows" {
			t.Errorf("%s: got %s, want follows", key, got)
		}
	}
}

func TestANewWideACLCountsForTheMirrorsUpToALimit(t *testing.T) {
	s, source := shopHasMoved(), linkmeta.Items{acl("deny shop topic eu."): linkmeta.Present}
	got := slices.Collect(maps.Keys(s.Decide(source, nil).Literal))
	if want := []string{acl("deny shop topic eu.stock")}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for n := range literalMax {
		s.Mirrored = append(s.Mirrored, fmt.Sprint("eu.", n))
	}
	slices.Sort(s.Mirrored)
	if d := s.Decide(source, nil); len(d.Literal) > 0 || len(d.Notes) != 1 {
		t.Errorf("beyond the limit: got %d ACLs and notes %q, want only a note", len(d.Literal), d.Notes)
	}
}

func TestAWithdrawnWideACLStaysOnlyForWritableTopics(t *testing.T) {
	s, key := shopHasMoved(), acl("allow shop topic eu.")
	s.Own = []string{"eu.new", "other"}
	s.Local[key], s.Copied[key] = linkmeta.Present, linkmeta.Item{Key: key, Sum: linkmeta.Sum(linkmeta.Present)}
	got := slices.Sorted(maps.Keys(linkmeta.AccessItems(s.Decide(nil, []string{linkapi.ACL}).Split[key].Keep, nil)))
	if want := []string{acl("allow shop topic eu.new"), acl("allow shop topic eu.orders")}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if d := s.Decide(nil, nil); !d.Held[key] || len(d.Split) > 0 {
		t.Errorf("while the source's ACLs cannot be read: got %+v, want it held", d)
	}
	s.Own = slices.Repeat([]string{"eu.new"}, literalMax)
	if d := s.Decide(nil, []string{linkapi.ACL}); !d.Held[key] || len(d.Notes) != 1 {
		t.Errorf("beyond the limit: got notes %q, want it held and named", d.Notes)
	}
}

func TestAFailedFirstCopyIsNotTakenForARemovalHere(t *testing.T) {
	s, key := shopHasMoved(), acl("allow shop transactionalid t")
	s.Copied[key] = linkmeta.Item{Key: key, Sum: linkmeta.Sum(linkmeta.Present), Pending: true}
	if s.Decide(linkmeta.Items{key: linkmeta.Present}, nil).Held[key] {
		t.Error("it is held, and so never copied")
	}
}
