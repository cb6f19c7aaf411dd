package adminserver

import (
	"context"
	"errors"
	"fmt"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

// bodyMax bounds a request's body: a definition's files are within the limit of
// topologies/load, which is as large.
const bodyMax = 8 << 20

// local marks requests that came over the Unix socket, whose file mode has
// already said who may.
type local struct{}

func isLocal(r *http.Request) bool { return r.Context().Value(local{}) != nil }

func withLocal(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(httpauth.ConnContext(ctx, c), local{}, true)
}

// mayBePublic reports whether other machines are allowed to reach the API.
func (s *Server) mayBePublic() bool {
	return s.o.Insecure || s.o.Access != nil && s.o.Access.SafeInPublic()
}

// guard stops what a web page in a user's browser could send: requests under a
// foreign name (DNS rebinding), from a foreign page, or with a body that a form
// can make.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer task.Recover(s.abortRequest)
		// A rebound name is not in the node's certificate, so TLS needs no list of names.
		if !isLocal(r) && !httpauth.RemoteTLS(r) && !s.hostAllowed(r.Host) && !s.probeAllowed(r) {
			refuse(w, http.StatusForbidden, fmt.Errorf("host %q is not one this node answers to; add it with --http-hosts", r.Host))
			return
		}
		if origin := r.Header.Get("Origin"); origin != "" && !sameHost(origin, r.Host) {
			refuse(w, http.StatusForbidden, fmt.Errorf("origin %q is not this node", origin))
			return
		}
		switch r.Method {
		case http.MethodGet, http.MethodHead:
		case http.MethodPost, http.MethodDelete:
			if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || kind != "application/json" {
				refuse(w, http.StatusUnsupportedMediaType, fmt.Errorf("Content-Type must be application/json"))
				return
			}
		default:
			refuse(w, http.StatusMethodNotAllowed, fmt.Errorf("method %s is not allowed", r.Method))
			return
		}
		r.Body = http.MaxBytesReader(w, r.Body, bodyMax)
		h := w.Header()
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	})
}

// hostAllowed takes loopback names, and addresses where the node may be public:
// an attack by DNS needs a name.
func (s *Server) hostAllowed(hostport string) bool {
	host := hostport
	if h, _, err := net.SplitHostPort(hostport); err == nil {
		host = h
	}
	host = strings.ToLower(strings.TrimSuffix(strings.Trim(host, "[]"), "."))
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap().IsLoopback() || s.mayBePublic()
	}
	return host == "localhost" || strings.HasSuffix(host, ".localhost") || s.isOwnName(host)
}

func (s *Server) isOwnName(host string) bool {
	return slices.ContainsFunc(s.o.Hosts, func(h string) bool { return strings.EqualFold(h, host) })
}

// probeAllowed lets monitoring read a public node under its fully qualified name,
// whose domain the machine often does not know. Anyone can register such a name,
// so the rest of the API needs an exact match.
func (s *Server) probeAllowed(r *http.Request) bool {
	short, _, _ := strings.Cut(r.Host, ".")
	return s.mayBePublic() && r.Method == http.MethodGet && slices.Contains([]string{"/metrics", "/livez", "/readyz", "/readyz/broker"}, r.URL.Path) &&
		s.isOwnName(short)
}

func sameHost(origin, host string) bool {
	u, err := url.Parse(origin)
	return err == nil && strings.EqualFold(u.Host, host)
}

// abortRequest ends the connection of a handler that panicked. net/http would do that too,
// but its log is shown only at debug level.
func (s *Server) abortRequest(err error) {
	if f, ok := errors.AsType[*task.Failure](err); !ok || f.Reason != http.ErrAbortHandler {
		task.Logged(s.o.Log, "admin API request")(err)
	}
	panic(http.ErrAbortHandler)
}
