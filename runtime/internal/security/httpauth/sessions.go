package httpauth

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// Limits of sessions. At a limit on their number, the least recently used one ends.
const (
	sessionsPerUser = 32
	sessionsMax     = 1024
)

// sessionScheme is the Authorization scheme of a session's token.
const sessionScheme = "Session "

// A session stands for the Authorization header that opened it, which is checked again at
// every request: a changed password, a deleted user or an expired token ends it at once.
type session struct {
	principal     security.Principal
	sealed        []byte // the header, under a key that only the client has
	expires, used time.Time
}

// sessions are kept in memory by the hash of their token. The zero value is ready.
type sessions struct {
	mu   sync.Mutex
	byID map[[sha256.Size]byte]*session
}

func sessionID(token string) [sha256.Size]byte { return sha256.Sum256([]byte("id " + token)) }

func sessionCipher(token string) (cipher.AEAD, error) {
	key := sha256.Sum256([]byte("key " + token))
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (s *sessions) open(principal security.Principal, header string) (token string, err error) {
	token = rand.Text()
	aead, err := sessionCipher(token)
	if err != nil {
		return "", err
	}
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID == nil {
		s.byID = map[[sha256.Size]byte]*session{}
	}
	maps.DeleteFunc(s.byID, func(_ [sha256.Size]byte, old *session) bool {
		return period.ConsoleSessions.FiredOnceIf(now.After(old.expires), old.expires)
	})
	s.makeRoom(sessionsPerUser, func(old *session) bool { return old.principal == principal })
	s.makeRoom(sessionsMax, func(*session) bool { return true })
	s.byID[sessionID(token)] = &session{principal, aead.Seal(nil, nil, []byte(header), nil), now.Add(period.ConsoleSessions.Duration()), now}
	return token, nil
}

// makeRoom ends the least recently used of the sessions that match, if there are limit of them.
func (s *sessions) makeRoom(limit int, match func(*session) bool) {
	var oldest [sha256.Size]byte
	n := 0
	for id, candidate := range s.byID {
		if !match(candidate) {
			continue
		}
		if n++; n == 1 || candidate.used.Before(s.byID[oldest].used) {
			oldest = id
		}
	}
	if n >= limit {
		delete(s.byID, oldest)
	}
}

// header returns what a token stands for.
func (s *sessions) header(token string) (string, bool) {
	now := time.Now()
	s.mu.Lock()
	found := s.byID[sessionID(token)]
	if found != nil {
		found.used = now
	}
	s.mu.Unlock()
	aead, err := sessionCipher(token)
	if found == nil || err != nil || period.ConsoleSessions.FiredOnceIf(now.After(found.expires), found.expires) {
		return "", false
	}
	header, err := aead.Open(nil, nil, found.sealed, nil)
	return string(header), err == nil
}

func (s *sessions) end(token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byID, sessionID(token))
}

// authenticate checks an Authorization header, or the one that its session stands for.
func (g *Guard) authenticate(r *http.Request, p *peer, header string) (security.Principal, *Refusal) {
	token, isSession := strings.CutPrefix(header, sessionScheme)
	if !isSession {
		return g.login(r, p, header)
	}
	if header, ok := g.sessions.header(token); ok {
		principal, refused := g.login(withAuthorization(r, header), p, header)
		if refused == nil || r.Context().Err() != nil { // a check that was abandoned proves nothing
			return principal, refused
		}
		g.sessions.end(token)
	}
	return security.Anonymous, refusal(http.StatusUnauthorized, "the session has ended: log in again")
}

func withAuthorization(r *http.Request, header string) *http.Request {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", header)
	return r
}

// OpenSession checks credentials, given as the value of an Authorization header, as Admit
// would for a reader's route. It returns a token for "Authorization: Session TOKEN".
func (g *Guard) OpenSession(r *http.Request, route, header string) (token string, refused *Refusal) {
	if _, forwarded := ForwardedCaller(r); !g.Required || forwarded || peerOf(r).trusted {
		return "", refusal(http.StatusForbidden, "no login is needed or possible here: the node has no users, or does not check this connection")
	}
	caller, refused := g.Admit(withAuthorization(r, header), route, Reader)
	if refused != nil {
		return "", refused
	}
	token, err := g.sessions.open(caller.Principal, header)
	if err != nil {
		return "", refusal(http.StatusForbidden, "cannot open a session: %v", err)
	}
	return token, nil
}

// EndSession ends the session that r was sent with, if any.
func (g *Guard) EndSession(r *http.Request) {
	if token, ok := strings.CutPrefix(r.Header.Get("Authorization"), sessionScheme); ok {
		g.sessions.end(token)
	}
}
