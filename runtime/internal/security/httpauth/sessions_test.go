package httpauth

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// sessionWorld is a node where all users are readers, with the same password.
type sessionWorld struct {
	*Guard
	password string
}

func newSessionWorld() *sessionWorld {
	w := &sessionWorld{password: "secret"}
	w.Guard = &Guard{Required: true, Roles: map[security.Principal]Role{AnyUser: Reader}, Password: func(ctx context.Context, _, _, password string) error {
		if password != w.password {
			return errors.New("wrong password")
		}
		return ctx.Err()
	}}
	return w
}

func sessionRequest(ctx context.Context, token string, loopback bool) *http.Request {
	r := httptest.NewRequestWithContext(context.WithValue(ctx, peerKey{}, &peer{loopback: loopback, uid: notLocal}), http.MethodGet, "/", nil)
	r.Header.Set("Authorization", sessionScheme+token)
	return r
}

func (w *sessionWorld) logIn(user, password string, loopback bool) (string, *Refusal) {
	return w.OpenSession(sessionRequest(context.Background(), "", loopback), "login", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
}

func (w *sessionWorld) open(t *testing.T, user string) string {
	t.Helper()
	token, refused := w.logIn(user, w.password, true)
	if refused != nil || !w.admits(token) {
		t.Fatalf("log in as %s: the session does not work (%v)", user, refused)
	}
	return token
}

func (w *sessionWorld) admits(token string) bool {
	_, refused := w.Admit(sessionRequest(context.Background(), token, true), "route", Reader)
	return refused == nil
}

func TestSessionHasItsUsersRoleOnly(t *testing.T) {
	w := newSessionWorld()
	caller, refused := w.Admit(sessionRequest(t.Context(), w.open(t, "bob"), true), "route", Admin)
	if caller.Principal != "User:bob" || refused == nil || refused.Status != http.StatusForbidden {
		t.Errorf("a reader's session on an admin's route: got %+v, %v; want bob and 403", caller, refused)
	}
	if _, refused := w.logIn("bob", "wrong", true); refused == nil || w.FailedLogins.Load() != 1 {
		t.Errorf("a wrong password: got %v and %d failed logins", refused, w.FailedLogins.Load())
	}
	if _, refused := w.logIn("bob", w.password, false); refused == nil {
		t.Error("a password in clear text from another machine opened a session")
	}
	w.Roles = nil
	if _, refused := w.logIn("bob", w.password, true); refused == nil {
		t.Error("a user without a role opened a session")
	}
}

func TestSessionEnds(t *testing.T) {
	for name, end := range map[string]func(w *sessionWorld, token string){
		"by logout": func(w *sessionWorld, token string) { w.EndSession(sessionRequest(context.Background(), token, true)) },
		"with time": func(*sessionWorld, string) { time.Sleep(period.ConsoleSessions.Default + time.Second) },
		"for good with a new password": func(w *sessionWorld, token string) {
			w.password = "new"
			w.admits(token)
			w.password = "secret"
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newSessionWorld()
			token := w.open(t, "bob")
			if end(w, token); w.admits(token) {
				t.Errorf("the session does not end %s", name)
			}
		})
	}
}

func TestSessionSurvivesAnAbandonedRequest(t *testing.T) {
	w := newSessionWorld()
	token := w.open(t, "bob")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, refused := w.Admit(sessionRequest(ctx, token, true), "route", Reader); refused == nil || !w.admits(token) {
		t.Errorf("the abandoned request got %v, and the session works: %t", refused, w.admits(token))
	}
}

func TestSessionsAreBoundedByUserAndInAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSessionWorld()
		alice, bob := w.open(t, "alice"), w.open(t, "bob")
		for range sessionsPerUser {
			time.Sleep(time.Second)
			w.open(t, "bob")
		}
		if !w.admits(alice) || w.admits(bob) {
			t.Errorf("after bob's logins alice's session works: %t, and bob's first: %t", w.admits(alice), w.admits(bob))
		}
		for i := range sessionsMax {
			w.open(t, fmt.Sprint("user", i))
		}
		if n := len(w.sessions.byID); n != sessionsMax {
			t.Errorf("%d sessions, want %d", n, sessionsMax)
		}
	})
}
