package httpauth

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
	"github.com/sluicehq/sluice/runtime/internal/security/peeruid"
)

func localUser(uid int) peer {
	return peer{loopback: true, uid: func() (uint32, error) { return uint32(uid), nil }}
}

var (
	me        = localUser(os.Geteuid())
	root      = localUser(0)
	neighbour = localUser(os.Geteuid() + 1)
	onMacOS   = peer{loopback: true, uid: func() (uint32, error) { return 0, peeruid.ErrUnsupported }}
	// It connects to a loopback listener from another address of the machine.
	disguised = peer{uid: notLocal}
	remote    = peer{public: true, uid: notLocal, host: "192.0.2.1"}
	remoteTLS = peer{public: true, tls: true, uid: notLocal}
)

// secured has users whose password is "right", and tokens that are their user's name.
func secured(roles map[security.Principal]Role) *Guard {
	return &Guard{
		Required: true, Roles: roles,
		Password: func(_ context.Context, _, name, password string) error {
			if name == "nobody" || password != "right" {
				return errors.New("no match for " + name)
			}
			return nil
		},
		Token: func(_ context.Context, token string) (security.Principal, error) { return security.User(token), nil },
	}
}

func request(from peer, credentials string) *http.Request {
	r := httptest.NewRequestWithContext(context.WithValue(context.Background(), peerKey{}, &from), http.MethodGet, "/", nil)
	if name, password, basic := strings.Cut(credentials, ":"); basic {
		r.SetBasicAuth(name, password)
	} else if credentials != "" {
		r.Header.Set("Authorization", credentials)
	}
	return r
}

func TestWhoHasWhichRole(t *testing.T) {
	users := secured(map[security.Principal]Role{"User:alice": Admin, "User:bob": Reader})
	https := secured(map[security.Principal]Role{security.Anonymous: Reader})
	https.TLS = &certs.Server{}
	certified := remoteTLS
	certified.certified = "User:bob"
	for name, c := range map[string]struct {
		guard       *Guard
		from        peer
		credentials string
		want        Role
		refusal     string // of the next role
	}{
		"the node's user":                 {&Guard{}, me, "", Admin, ""},
		"root":                            {&Guard{}, root, "", Admin, ""},
		"a proxy's header without users":  {&Guard{}, me, "x:y", Admin, ""},
		"another local user":              {&Guard{}, neighbour, "", Reader, "only the node's user and root"},
		"one with a foreign address":      {&Guard{}, disguised, "", Reader, "--server DATA_DIRECTORY"},
		"an unknown local user":           {&Guard{}, onMacOS, "", Reader, "does not tell"},
		"behind a local proxy":            {&Guard{TrustOwner: new(false)}, root, "", Reader, "--http-trust-owner"},
		"--insecure-public":               {&Guard{}, remote, "", Admin, ""},
		"ANONYMOUS named as an admin":     {&Guard{Roles: map[security.Principal]Role{security.Anonymous: Admin}}, neighbour, "", Admin, ""},
		"the node's user, with users":     {users, me, "", Open, "--server DATA_DIRECTORY"},
		"root's port forward, with users": {users, root, "", Open, "log in"},
		"root, once a user is stored":     {&Guard{StoresUsers: func() bool { return true }}, root, "", Reader, "a cluster that has users"},
		"root, trusted by the setting":    {&Guard{Required: true, TrustOwner: new(true)}, root, "", Admin, ""},
		"the node's user as a reader":     {users, me, "bob:right", Reader, "--http-admins"},
		"no login":                        {users, neighbour, "", Open, "log in"},
		"no login, --insecure-public":     {users, remote, "", Open, "log in"},
		"an admin":                        {users, remoteTLS, "alice:right", Admin, ""},
		"an admin on loopback":            {users, neighbour, "alice:right", Admin, ""},
		"a wrong password":                {users, me, "alice:wrong", Open, "login failed"},
		"a user without a role":           {users, remoteTLS, "carol:right", Open, "--http-readers"},
		"a token":                         {users, remoteTLS, "bearer alice", Admin, ""},
		"another scheme":                  {users, remoteTLS, "Negotiate alice", Open, "login failed"},
		"a certificate":                   {users, certified, "", Reader, "User:bob does not"},
		"a password in clear text":        {users, remote, "alice:right", Open, "--http-tls"},
		"a token in clear text":           {users, remote, "Bearer alice", Open, "--http-tls"},
		"any user":                        {secured(map[security.Principal]Role{AnyUser: Reader}), remoteTLS, "carol:right", Reader, "admin role"},
		"any user is not anyone":          {secured(map[security.Principal]Role{AnyUser: Reader}), remoteTLS, "", Open, "log in"},
		"anyone over TLS":                 {https, remoteTLS, "", Reader, "log in"},
		"plain HTTP beside TLS":           {https, remote, "", Open, "https://"},
	} {
		if _, refused := c.guard.Admit(request(c.from, c.credentials), "r", c.want); refused != nil {
			t.Errorf("%s: refused as %s: %v", name, c.want, refused)
		}
		if _, refused := c.guard.Admit(request(c.from, c.credentials), "r", c.want+1); refused == nil || !strings.Contains(refused.Error(), c.refusal) {
			t.Errorf("%s: beyond %s got %v, want a refusal with %q", name, c.want, refused, c.refusal)
		}
	}
}

func TestARouteWithoutARoleIsServedToNobody(t *testing.T) {
	if _, refused := new(Guard).Admit(request(root, ""), "r", 0); refused == nil {
		t.Error("it was served")
	}
}

func TestFailedLoginsAreAlikeDelayedCountedAndAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		g := secured(nil)
		g.FailureDelay, g.Audit = time.Second, audit.New(&log)
		start := time.Now()
		_, wrong := g.Admit(request(remoteTLS, "alice:canary"), "r", Reader)
		_, unknown := g.Admit(request(remoteTLS, "nobody:canary"), "r", Reader)
		if *wrong != *unknown || wrong.Status != http.StatusUnauthorized || time.Since(start) != 2*time.Second || g.FailedLogins.Load() != 2 {
			t.Errorf("got %+v and %+v after %s, %d counted; want the same 401 after a second each", wrong, unknown, time.Since(start), g.FailedLogins.Load())
		}
		if text := log.String(); strings.Count(text, `"type":"login","ok":false`) != 2 || !strings.Contains(text, "User:nobody") || strings.Contains(text, "canary") {
			t.Errorf("the audit log has\n%s\nwant two failed logins without their password", text)
		}
	})
}
