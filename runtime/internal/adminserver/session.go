package adminserver

import (
	"encoding/base64"
	"errors"
	"net/http"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// loginMax bounds the body of a login, which anyone may send. It fits a large token.
const loginMax = 32 << 10

// session tells the console who its user is. The node is described to readers only.
type session struct {
	Principal     string `json:"principal"`
	Role          string `json:"role"`
	PasswordLogin bool   `json:"passwordLogin"`
	TokenLogin    bool   `json:"tokenLogin"`
	Node          string `json:"node"`
	Version       string `json:"version"`
	AllowChaos    bool   `json:"allowChaos"`
}

func (s *Server) session(w http.ResponseWriter, _ *http.Request) {
	caller, guard := callerOf(w), s.o.Access
	out := session{Principal: string(caller.Principal), Role: caller.Role.String(), PasswordLogin: guard.Password != nil, TokenLogin: guard.Token != nil}
	if caller.Role >= httpauth.Reader {
		status := s.o.Reporter.Status()
		out.Node, out.Version, out.AllowChaos = status.Node, status.Version, s.o.AllowChaos
	}
	answer(w, http.StatusOK, out)
}

type credentials struct {
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	Token    string `json:"token,omitempty"`
}

type sessionToken struct {
	Session string `json:"session"`
}

func (s *Server) login(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, loginMax)
	var c credentials
	if !read(w, r, &c) {
		return
	}
	if (c.User == "") == (c.Token == "") {
		refuse(w, http.StatusBadRequest, errors.New("give either user and password, or token"))
		return
	}
	header := "Bearer " + c.Token
	if c.User != "" {
		header = "Basic " + base64.StdEncoding.EncodeToString([]byte(c.User+":"+c.Password))
	}
	token, refused := s.o.Access.OpenSession(r, r.Pattern, header)
	if refused != nil {
		s.deny(w, r, refused)
		return
	}
	answer(w, http.StatusOK, sessionToken{token})
}

func (s *Server) logout(w http.ResponseWriter, r *http.Request) {
	if read(w, r, &struct{}{}) {
		s.o.Access.EndSession(r)
		answer(w, http.StatusOK, struct{}{})
	}
}

// deny answers a refusal. A script in a browser is offered its session scheme alone:
// Basic would open the browser's own password dialog.
func (s *Server) deny(w http.ResponseWriter, r *http.Request, refused *httpauth.Refusal) {
	kind := admin.ErrForbidden
	if refused.Status == http.StatusUnauthorized {
		kind, w.Header()["Www-Authenticate"] = admin.ErrUnauthenticated, s.o.Access.Challenges()
		if r.Header.Get("X-Requested-With") != "" {
			w.Header().Set("Www-Authenticate", `Session realm="sluice"`)
		}
	}
	if refused.Status == http.StatusServiceUnavailable {
		kind = admin.ErrStarting
	}
	refuse(w, refused.Status, admin.NewError(refused.Error(), kind))
}
