//go:build long

package fleet

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestATokenFromBeforeARestoreAdmitsNoNewHost(t *testing.T) {
	s, b := newService(t)
	join := func(name string, token admin.JoinToken, hello Hello) error {
		_, _, err := s.enroll(t.Context(), login{name: name, secret: name, token: token.Token}, hello, admin.FleetHost{})
		return err
	}
	old, err := s.CreateToken(t.Context(), admin.JoinTokenRequest{Ephemeral: true}, "")
	must(t, err)
	must(t, join("member", old, Hello{}))
	restore := controller.NewGeneration{ID: "g", Cause: lineage.Restore, Branch: old.Created.Add(1)}
	must(t, b.Catalog.Controller().BeginGeneration(t.Context(), restore, nil))

	if err := join("new", old, Hello{}); !IsRefusal(err) || !strings.Contains(err.Error(), "sluice fleet token create") {
		t.Errorf("a new host with the old token: got %v, want a refusal with the remedy", err)
	}
	if state := s.Tokens()[0].State; state != tokenExpired {
		t.Errorf("the old token is listed as %s, want %s", state, tokenExpired)
	}
	must(t, join("member", old, Hello{JoinedWith: old.ID}))
	must(t, join("forgotten", old, Hello{JoinedWith: old.ID}))
	fresh, err := s.CreateToken(t.Context(), admin.JoinTokenRequest{}, "")
	must(t, err)
	must(t, join("new", fresh, Hello{}))
}
