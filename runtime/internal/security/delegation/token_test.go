package delegation

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/runtime/internal/security"
)

const (
	owner     security.Principal = "User:alice"
	requester security.Principal = "User:oozie"
	renewer   security.Principal = "User:yarn"
)

var (
	shortLived = Config{key: []byte("key"), renewPeriod: 100 * time.Millisecond, maxLifetime: 150 * time.Millisecond}
	request    = Request{Owner: owner, Requester: requester, Renewers: []security.Principal{renewer}}
)

func TestANewTokenLastsNoLongerThanConfigured(t *testing.T) {
	for asked, want := range map[int64][2]int64{-1: {1100, 1150}, 0: {1100, 1150}, 50: {1050, 1050}, 120: {1100, 1120}, math.MaxInt64: {1100, 1150}} {
		token := shortLived.issue(Request{MaxLifetimeMs: asked}, time.UnixMilli(1000))
		if got := [2]int64{token.ExpiryMs, token.MaxMs}; got != want {
			t.Errorf("a lifetime of %d: expiry and maximum %v, want %v", asked, got, want)
		}
	}
}

func TestRenewalAndExpiry(t *testing.T) {
	token := shortLived.issue(request, time.UnixMilli(0))
	for _, c := range []struct {
		what             string
		step             func(Token, security.Principal, int64, time.Time) (Token, error)
		by               security.Principal
		at, period, want int64
		err              error
	}{
		{"renew by default", shortLived.renew, owner, 10, -1, 110, nil},
		{"renew for less", shortLived.renew, renewer, 10, 5, 15, nil},
		{"renew for more", shortLived.renew, renewer, 10, math.MaxInt64, 110, nil},
		{"renew beyond the lifetime", shortLived.renew, owner, 99, -1, 150, nil},
		{"renew too late", shortLived.renew, owner, 100, -1, 100, errExpired},
		{"renew as the requester", shortLived.renew, requester, 10, -1, 100, errOwnerMismatch},
		{"renew with another key", Config{key: []byte("other")}.renew, owner, 10, -1, 100, errOtherKey},
		{"expire now", expire, renewer, 10, -1, 10, nil},
		{"expire beyond the lifetime", expire, owner, 10, math.MaxInt64, 150, nil},
		{"extend an expired one", expire, owner, 100, 5, 100, errExpired},
		{"remove an expired one", expire, owner, 120, -1, 120, nil},
		{"expire as the requester", expire, requester, 10, -1, 100, errOwnerMismatch},
	} {
		if got, err := c.step(token, c.by, c.period, time.UnixMilli(c.at)); got.ExpiryMs != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: expiry %d, %v; want %d, %v", c.what, got.ExpiryMs, err, c.want, c.err)
		}
	}
}

func TestOwnersAreUsersOfBoundedSize(t *testing.T) {
	for name, want := range map[security.Principal]error{
		"User:CN=a:b": nil, "Group:admin": kerr.InvalidPrincipalType, "User:\xff": kerr.InvalidPrincipalType,
		security.User(strings.Repeat("a", maxPrincipalBytes)): kerr.InvalidRequest,
	} {
		if err := (Request{Owner: name, Requester: requester}).check(); !errors.Is(err, want) {
			t.Errorf("%.20q: %v, want %v", name, err, want)
		}
	}
}

func TestOneRequesterCannotTakeAllTokens(t *testing.T) {
	for _, c := range []struct {
		stored  int
		by      security.Principal
		refused bool
	}{{maxPerRequester - 1, requester, false}, {maxPerRequester, requester, true}, {maxTokens - 1, owner, false}, {maxTokens, owner, true}} {
		x := &index{entries: slices.Repeat([]*entry{{Token: Token{Requester: requester}}}, c.stored)}
		if err := checkLimits(x, c.by); errors.Is(err, kerr.PolicyViolation) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestWhereTheKeyComesFrom(t *testing.T) {
	configs := map[string]string{"delegation.token.master.key": "old", "delegation.token.max.lifetime.ms": "9223372036854775807"}
	wantKey := func(file, want, wantErr string) {
		t.Helper()
		c, err := ReadConfig(configs, file)
		if string(c.key) != want || err == nil && c.maxLifetime.Milliseconds() != maxPeriodMs || err != nil && !strings.Contains(err.Error(), wantErr) {
			t.Errorf("got %+v, %v; want the key %q or %q", c, err, want, wantErr)
		}
	}
	file := func(text string, mode os.FileMode) string {
		path := filepath.Join(t.TempDir(), "key")
		must(t, errors.Join(os.WriteFile(path, []byte(text), mode), os.Chmod(path, mode)))
		return path
	}
	wantKey("", "old", "")
	configs["delegation.token.secret.key"] = "new"
	wantKey("", "new", "")
	wantKey(file("sixteen bytes ..\n", 0o600), "sixteen bytes ..", "")
	wantKey(file("sixteen bytes ..\n", 0o644), "", "chmod 600")
	wantKey(file("short", 0o600), "", "16 to 4096 bytes")
	wantKey(t.TempDir(), "", "must be a file")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestANodeNeedsTheKeyOfTheNewestUnexpiredToken(t *testing.T) {
	x := &index{entries: []*entry{
		{Token: Token{IssuedMs: 2, ExpiryMs: 20}, ownKey: true},
		{Token: Token{IssuedMs: 3, ExpiryMs: 10}},
		{Token: Token{IssuedMs: 1, ExpiryMs: 20}},
	}}
	for at, fails := range map[int64]bool{9: true, 10: false, 20: false} {
		if err := x.checkKey(time.UnixMilli(at)); (err != nil) != fails {
			t.Errorf("at %d: %v, want a failure: %t", at, err, fails)
		}
	}
}
