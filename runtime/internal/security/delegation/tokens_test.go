package delegation

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
)

// lagging is the metadata of a node that sees changes only when it catches up.
type lagging struct {
	controller.Ref
	image *controller.Image
	// meanwhile runs once, before the next change reaches the controller.
	meanwhile func()
}

func (l *lagging) Image() *controller.Image { return l.image }

func (l *lagging) CatchUp(context.Context) error {
	l.image = l.Ref.Image()
	return nil
}

func (l *lagging) AlterObjects(ctx context.Context, changes ...controller.ObjectChange) error {
	if run := l.meanwhile; run != nil {
		l.meanwhile = nil
		run()
	}
	return l.Ref.AlterObjects(ctx, changes...)
}

func TestNodesShareTheirTokens(t *testing.T) {
	ctx, ref := t.Context(), brokertest.Start(t).Catalog.Controller()
	config := Config{key: []byte("key"), renewPeriod: time.Hour, maxLifetime: time.Hour}
	behind := &lagging{Ref: ref, image: ref.Image()}
	first, second := New(config, ref), New(config, behind)
	token, err := first.Create(ctx, request)
	must(t, err)

	t.Run("a node that lags accepts a new token", func(t *testing.T) {
		_, err := second.CheckLatest(ctx, token.ID)
		must(t, err)
	})
	t.Run("a node with another key or none says so", func(t *testing.T) {
		for key, want := range map[string]string{"other": "another secret key", "": "no secret key"} {
			other := New(Config{key: []byte(key)}, ref)
			if _, err := other.Check(token.ID); !errors.Is(err, errOtherKey) || !strings.Contains(other.Warning(), want) || first.Warning() != "" {
				t.Errorf("with the key %q: %v and %q, want %q; with the right one: %q", key, err, other.Warning(), want, first.Warning())
			}
		}
	})
	t.Run("a sweep leaves only what has not expired", func(t *testing.T) {
		var expired []controller.ObjectChange
		for range 2*sweepBatch + 1 {
			expired = append(expired, put(config.issue(request, time.Now().Add(-time.Hour)), 0))
		}
		must(t, ref.AlterObjects(ctx, expired...))
		if _, err := first.Check(expired[0].Name); !errors.Is(err, errExpired) {
			t.Errorf("before the sweep: %v, want %v", err, errExpired)
		}
		must(t, first.sweep(ctx))
		if _, err := first.Check(token.ID); err != nil || Stored(ref.Image()) != 1 {
			t.Errorf("%d tokens are left, want the valid one: %v", Stored(ref.Image()), err)
		}
	})
	t.Run("a sweep spares a token whose renewal it has not seen", func(t *testing.T) {
		must(t, ref.AlterObjects(ctx, put(token.expiringIn(0, time.Now()), 0)))
		must(t, behind.CatchUp(ctx))
		must(t, ref.AlterObjects(ctx, put(token, 0)))
		must(t, second.sweep(ctx))
		_, err := first.Check(token.ID)
		must(t, err)
	})
	t.Run("a renewal does not bring back a removed token", func(t *testing.T) {
		behind.meanwhile = func() {
			_, err := first.Expire(ctx, first.HMAC(token.ID), owner, -1)
			must(t, err)
		}
		if _, err := second.Renew(ctx, first.HMAC(token.ID), renewer, -1); !errors.Is(err, errNotFound) || Stored(ref.Image()) != 0 {
			t.Errorf("got %v and %d tokens, want %v and none", err, Stored(ref.Image()), errNotFound)
		}
	})
}

func TestAGenerationThatMayLackARevocationEndsAllTokens(t *testing.T) {
	ctx, ref := t.Context(), brokertest.Start(t).Catalog.Controller()
	tokens := New(Config{key: []byte("key"), renewPeriod: time.Hour, maxLifetime: time.Hour}, ref)
	for cause, want := range map[lineage.Cause]error{
		lineage.Restore: errRewound, lineage.Failover: errRewound, lineage.Recovery: errRewound, lineage.Promotion: nil,
	} {
		old, err := tokens.Create(ctx, request)
		must(t, err)
		begin := controller.NewGeneration{ID: string(cause), Cause: cause, Branch: time.UnixMilli(old.IssuedMs)}
		must(t, ref.BeginGeneration(ctx, begin, nil))

		_, login := tokens.Check(old.ID)
		_, renewal := tokens.Renew(ctx, tokens.HMAC(old.ID), renewer, -1)
		listed := len(tokens.List(ctx, func(listed Token) bool { return listed.ID == old.ID })) == 1
		if !errors.Is(login, want) || !errors.Is(renewal, want) || listed != (want == nil) {
			t.Errorf("after a %s: a login gives %v, a renewal %v, and listed is %t; want %v", cause, login, renewal, listed, want)
		}
		fresh, err := tokens.Create(ctx, request)
		must(t, err)
		if _, err := tokens.Check(fresh.ID); err != nil {
			t.Errorf("a new token after a %s: %v", cause, err)
		}
	}
}
