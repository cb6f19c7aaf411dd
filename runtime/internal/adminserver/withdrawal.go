package adminserver

import (
	"net/http"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// recheckEvery is how long a download goes on without another look at its credentials.
const recheckEvery = time.Second

// rechecking is a ResponseWriter that sends nothing to a caller whose credentials were withdrawn
// while its request waited for records or events, and that breaks off its download.
type rechecking struct {
	http.ResponseWriter
	server  *Server
	request *http.Request

	checked time.Time // zero until the answer begins
	refused bool      // the refusal has taken the place of the handler's answer
}

// whileLoggedIn returns w for a change, whose caller must learn the outcome even if that is a new password.
func (s *Server) whileLoggedIn(w http.ResponseWriter, r *http.Request, to route) http.ResponseWriter {
	if r.Method != http.MethodGet || to.role == httpauth.Open {
		return w
	}
	return &rechecking{ResponseWriter: w, server: s, request: r}
}

// allowed reports whether more of the handler's answer may be sent.
func (w *rechecking) allowed() bool {
	begun := !w.checked.IsZero()
	if w.refused || begun && time.Since(w.checked) < recheckEvery {
		return !w.refused
	}
	w.checked = time.Now()
	refusal := w.server.o.Access.Recheck(w.request)
	if refusal == nil {
		return true
	}
	if begun {
		panic(http.ErrAbortHandler) // the client must not take a part for the whole
	}
	w.refused = true
	clear(w.Header())
	w.server.deny(w.ResponseWriter, w.request, refusal)
	return false
}

func (w *rechecking) WriteHeader(status int) {
	if w.allowed() {
		w.ResponseWriter.WriteHeader(status)
	}
}

func (w *rechecking) Write(b []byte) (int, error) {
	if !w.allowed() {
		return len(b), nil // an error would have a relay abort the refusal
	}
	return w.ResponseWriter.Write(b)
}

// Unwrap is for http.ResponseController.
func (w *rechecking) Unwrap() http.ResponseWriter { return w.ResponseWriter }
