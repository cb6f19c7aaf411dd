package catalog

import (
	"log/slog"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/internal/tierstore/stores"
)

func TestTheClaimOfASimultaneousRestoreShowsAtOnce(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, err := stores.Open("file://"+t.TempDir(), kerberos.Config{})
	must(err)
	s := Store{Tier: tierstore.New(tierstore.Options{Store: dir, Log: slog.New(slog.DiscardHandler)})}
	restored := func(in tierstore.IncarnationID, at time.Time) ownership.Claim {
		l := lineage.Founded("east").Begin(in.String(), lineage.Restore, at, at, 0)
		return ownership.Claim{Dir: in, Replaces: []tierstore.IncarnationID{1}, Lineage: l}
	}
	own, later, cache := restored(2, time.Unix(1e9, 0)), restored(3, time.Unix(1e9+1, 0)), ClaimCache{}
	must(s.PutOrigin(t.Context(), later))
	_, err = cache.Read(t.Context(), s, own, Status{}, time.Hour)
	must(err)
	must(s.PutClaim(t.Context(), Status{}, later))
	claims, err := cache.Read(t.Context(), s, own, Status{}, time.Hour)
	must(err)
	if own.Current(claims) {
		t.Errorf("the earlier restore sees %+v, and stays the owner", claims)
	}
}
