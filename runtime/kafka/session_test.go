package kafka

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/sasl"
)

// saidMechanism believes its client, who sends "NAME" or "NAME LIFETIME". It fails for
// "wrong", takes its time over "slow", and asks again after "more".
type saidMechanism struct {
	name string
	id   sasl.Identity
}

func (m saidMechanism) Name() string             { return m.name }
func (m saidMechanism) Start() sasl.Exchange     { return &m }
func (m *saidMechanism) Identity() sasl.Identity { return m.id }

func (m *saidMechanism) Step(_ context.Context, message []byte) ([]byte, bool, error) {
	user, lifetime, _ := strings.Cut(string(message), " ")
	m.id.Principal = security.User(user)
	if d, err := time.ParseDuration(lifetime); err == nil {
		m.id.Expires = time.Now().Add(d)
	}
	switch user {
	case "slow":
		<-time.After(testFailureDelay / 2)
		fallthrough
	case "wrong":
		return nil, false, errors.New("the secret reason")
	}
	return []byte("hello"), user != "more", nil
}

const testFailureDelay = 100 * time.Millisecond

// saslServer is a server in a synctest bubble. Its Heartbeats go to requests.
type saslServer struct {
	*Server
	t        *testing.T
	stats    sasl.Stats
	audited  transcript
	requests chan *request
}

func startSASL(t *testing.T, maxSession time.Duration) *saslServer {
	s := &saslServer{t: t, requests: make(chan *request, 10)}
	l := &sasl.Listener{Name: "OUT", MaxRequest: 1000, FailureDelay: testFailureDelay, Timeout: 30 * time.Second, MaxPending: 4, Stats: &s.stats}
	for _, name := range []string{"A", "GSSAPI"} {
		l.Offers = append(l.Offers, sasl.Offer{Mechanism: saidMechanism{name: name}, MaxSession: maxSession, MaxRequest: 100_000})
	}
	s.Server = New(Options{SASL: l, Audit: audit.New(&s.audited), Inside: true})
	s.apis = newAPIs(append(served(s.handlers), held(s.requests)))
	t.Cleanup(func() {
		_ = s.Close(context.Background())
		synctest.Wait()
		if pending, used := s.stats.Pending.Load(), s.pending.memory.Stats().Used; pending != 0 || used != 0 || s.Figures().Panics != 0 {
			t.Errorf("at the end: %d pending logins with %d bytes, %+v", pending, used, s.Figures())
		}
	})
	return s
}

func (s *saslServer) connect() *asker { return piped(s.t, s.Server) }

func handshakeRequest(mechanism string) *kmsg.SASLHandshakeRequest {
	return &kmsg.SASLHandshakeRequest{Mechanism: mechanism}
}

func tokenRequest(token string) *kmsg.SASLAuthenticateRequest {
	return &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(token)}
}

func (c *asker) choose(version int16, mechanism string) *kmsg.SASLHandshakeResponse {
	c.t.Helper()
	return on[*kmsg.SASLHandshakeResponse](c, version, handshakeRequest(mechanism))
}

func (c *asker) logIn(token string) *kmsg.SASLAuthenticateResponse {
	c.t.Helper()
	if code := c.choose(1, "A").ErrorCode; code != 0 {
		c.t.Fatalf("SaslHandshake: %v", kerr.ErrorForCode(code))
	}
	return on[*kmsg.SASLAuthenticateResponse](c, 2, tokenRequest(token))
}

// principal sends a request and returns whose the server took it for.
func (s *saslServer) principal(c *asker) string {
	s.t.Helper()
	req := kmsg.NewPtrHeartbeatRequest()
	c.write(0, req)
	r := <-s.requests
	r.answer(req.ResponseKind())
	read[*kmsg.HeartbeatResponse](c, 0, req)
	return string(r.client.principal)
}

// wantRefused sends bytes, of which the server may read only some, and expects no answer.
func (s *saslServer) wantRefused(c *asker, frame []byte) {
	s.t.Helper()
	go func() { _, _ = c.Write(frame) }()
	c.wantClosed()
	if len(s.requests) > 0 {
		s.t.Fatal("the request reached its handler")
	}
}

func frameOf(version int16, correlation int32, req kmsg.Request) []byte {
	req.SetVersion(version)
	return kmsg.NewRequestFormatter().AppendRequest(nil, req, correlation)
}

func rawTokenOf(token string) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...)
}

func TestALoginWorksInEveryVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSASL(t, 0)
		for version := range int16(3) {
			c := s.connect()
			wantCode(t, "ApiVersions", on[*kmsg.ApiVersionsResponse](c, 4, versions(4)).ErrorCode, nil)
			if got := c.choose(1, "A").SupportedMechanisms; !slices.Equal(got, []string{"A", "GSSAPI"}) {
				t.Errorf("mechanisms: %v", got)
			}
			on[*kmsg.SASLAuthenticateResponse](c, version, tokenRequest("more"))
			resp := on[*kmsg.SASLAuthenticateResponse](c, version, tokenRequest("alice "+strings.Repeat("ticket", 10_000)))
			if got := s.principal(c); resp.ErrorCode != 0 || string(resp.SASLAuthBytes) != "hello" || resp.SessionLifetimeMillis != 0 || got != "User:alice" {
				t.Errorf("v%d: %+v, then requests are those of %s", version, resp, got)
			}
			wantCode(t, "SaslHandshake in a session without an end", c.choose(1, "A").ErrorCode, kerr.IllegalSaslState)
			wantCode(t, "SaslAuthenticate after the login", on[*kmsg.SASLAuthenticateResponse](c, version, tokenRequest("bob")).ErrorCode, kerr.IllegalSaslState)
			<-time.After(time.Minute) // the deadline of the login no longer applies
			if got := s.principal(c); got != "User:alice" {
				t.Errorf("v%d: later requests are those of %s", version, got)
			}
		}
		s.audited.await(t, `"type":"login","ok":true,"principal":"User:alice","host":"127.0.0.1","listener":"OUT","mechanism":"A"`)
		if ok, failed := s.stats.Succeeded.Load(), s.stats.Failed.Load(); ok != 3 || failed != 0 {
			t.Errorf("%d logins and %d failures, want 3 and 0", ok, failed)
		}
	})
}

func TestTokensComeBareAfterHandshakeV0(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSASL(t, 0)
		for _, mechanism := range []string{"A", "GSSAPI"} {
			c := s.connect()
			c.choose(0, mechanism)
			for _, token := range []string{"more", "bob"} {
				c.send(rawTokenOf(token))
				if mechanism == "GSSAPI" && token == "bob" {
					break // its last token has no reply
				}
				if reply, err := c.frame(); string(reply) != "hello" {
					t.Fatalf("%s: reply %q, %v", mechanism, reply, err)
				}
			}
			if got := s.principal(c); got != "User:bob" {
				t.Errorf("%s: requests are those of %s", mechanism, got)
			}
		}
		for _, frame := range [][]byte{rawTokenOf("wrong"), rawTokenOf(strings.Repeat("x", 100_001)), {0xff, 0xff, 0xff, 0xff}} {
			c := s.connect()
			c.choose(0, "A")
			s.wantRefused(c, append(frame, frameOf(0, 9, kmsg.NewPtrHeartbeatRequest())...))
		}
	})
}

func TestAGSSAPITokenNeedsNoHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const token = "\x60sarama-user"
		s := startSASL(t, 0)
		s.o.SASL.Offers[1].Mechanism = saidMechanism{name: "GSSAPI", id: sasl.Identity{AuditDetail: "an id is not granted"}}
		for _, versionsFirst := range []bool{false, true} {
			c := s.connect()
			if versionsFirst {
				on[*kmsg.ApiVersionsResponse](c, 4, versions(4))
			}
			c.send(rawTokenOf(token))
			if got := s.principal(c); got != "User:"+token {
				t.Errorf("requests are those of %s", got)
			}
			s.wantRefused(c, rawTokenOf(token)) // no second login
		}
		s.audited.await(t, `"mechanism":"GSSAPI","detail":"an id is not granted"`)
		s.wantRefused(s.connect(), rawTokenOf(token+strings.Repeat("x", 100_000)))
		s.wantRefused(s.connect(), rawTokenOf("not a GSS-API token"))

		stalled := s.connect()
		stalled.send(rawTokenOf(token)[:6])
		<-time.After(s.o.SASL.Timeout)
		stalled.wantClosed()

		without := startSASL(t, 0)
		without.o.SASL.Offers = without.o.SASL.Offers[:1]
		without.wantRefused(without.connect(), rawTokenOf(token))
	})
}

func TestOnlyApiVersionsAndSASLAreServedBeforeTheLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSASL(t, 0)
		for _, a := range served(handlers{}) {
			if a.key == apiVersionsKey || a.key == saslHandshakeKey || a.key == saslAuthenticateKey {
				continue
			}
			for _, midway := range []bool{false, true} {
				c, failed := s.connect(), s.stats.Failed.Load()
				if midway {
					c.logIn("more")
				}
				s.wantRefused(c, frameOf(a.max, 1, kmsg.RequestForKey(a.key)))
				if s.stats.Failed.Load() != failed+1 {
					t.Errorf("%s was not counted as a failed login", a.name)
				}
			}
		}
		s.audited.await(t, "Metadata request before the login")

		c := s.connect()
		resp := c.choose(1, "B")
		if wantCode(t, "unknown mechanism", resp.ErrorCode, kerr.UnsupportedSaslMechanism); len(resp.SupportedMechanisms) != 2 {
			t.Errorf("the refusal lists %v", resp.SupportedMechanisms)
		}
		c.wantClosed()
		c = s.connect()
		wantCode(t, "a token first", on[*kmsg.SASLAuthenticateResponse](c, 2, tokenRequest("alice")).ErrorCode, kerr.IllegalSaslState)
		c.wantClosed()
		c = s.connect()
		c.choose(1, "A")
		wantCode(t, "two handshakes", c.choose(1, "A").ErrorCode, kerr.IllegalSaslState)
		c.wantClosed()

		s.wantRefused(s.connect(), frameOf(1, 1, handshakeRequest(strings.Repeat("A", 1000))))
		c = s.connect()
		c.choose(1, "A")
		s.wantRefused(c, frameOf(2, 2, tokenRequest(strings.Repeat("x", 100_000))))
		c = s.connect()
		for range maxLoginRequests {
			on[*kmsg.ApiVersionsResponse](c, 4, versions(4))
		}
		s.wantRefused(c, frameOf(4, 1, versions(4)))
	})
}

func TestAListenerWithoutSASLSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := piped(t, bubbled(t, 1<<20))
		wantCode(t, "SaslHandshake", c.choose(1, "PLAIN").ErrorCode, kerr.IllegalSaslState)
		wantCode(t, "SaslAuthenticate", on[*kmsg.SASLAuthenticateResponse](c, 1, tokenRequest("x")).ErrorCode, kerr.IllegalSaslState)
	})
}

func TestAFailedLoginTakesTheSameTimeAndTextWhateverTheReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSASL(t, 0)
		for _, token := range []string{"wrong", "slow", ""} {
			c, began := s.connect(), time.Now()
			c.choose(1, "A")
			c.n++
			c.send(append(frameOf(2, c.n, tokenRequest(token)), frameOf(0, 9, kmsg.NewPtrHeartbeatRequest())...))
			resp := read[*kmsg.SASLAuthenticateResponse](c, 2, &kmsg.SASLAuthenticateRequest{Version: 2})
			wantCode(t, token, resp.ErrorCode, kerr.SaslAuthenticationFailed)
			const text = "Authentication failed during authentication due to invalid credentials with SASL mechanism A"
			if took := time.Since(began); took != testFailureDelay || *resp.ErrorMessage != text || len(resp.SASLAuthBytes) != 0 {
				t.Errorf("%q: %q after %v", token, *resp.ErrorMessage, took)
			}
			s.wantRefused(c, nil)
		}
		s.audited.await(t, `"ok":false,"principal":"User:wrong","host":"127.0.0.1","listener":"OUT","mechanism":"A","detail":"the secret reason"`)

		c := s.connect()
		c.logIn("more")
		_ = c.Close()
		synctest.Wait()
		if failed := s.stats.Failed.Load(); failed != 3 {
			t.Errorf("%d failures counted, want 3: an abandoned login is none", failed)
		}
	})
}

func TestALoginHasOneDeadlineHoweverTheClientTrickles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSASL(t, 0)
		c, began := s.connect(), time.Now()
		for range 4 {
			<-time.After(7 * time.Second)
			on[*kmsg.ApiVersionsResponse](c, 4, versions(4))
		}
		c.wantClosed()
		if took := time.Since(began); took != s.o.SASL.Timeout || s.stats.Dropped.Load() != 1 {
			t.Errorf("closed after %v, %d counted", took, s.stats.Dropped.Load())
		}
	})
}

func TestIdleConnectionsOfOneHostDoNotLockOthersOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSASL(t, 0)
		from := func(host string) *asker {
			c, _ := connectFrom(t, s.Server, host)
			<-time.After(time.Millisecond)
			return &asker{peer: newPeer(t, c)}
		}
		early, in := from("10.0.0.1"), from("10.0.0.2")
		in.logIn("carol")
		first := from("10.0.0.2")
		for range 20 {
			from("10.0.0.2")
		}
		late := from("10.0.0.3")
		if pending, dropped := s.stats.Pending.Load(), s.stats.Dropped.Load(); pending != 4 || dropped != 19 {
			t.Fatalf("%d connections pending and %d dropped, want 4 and 19", pending, dropped)
		}
		first.wantClosed()
		early.logIn("alice")
		late.logIn("bob")
		if got := []string{s.principal(early), s.principal(late), s.principal(in)}; !slices.Equal(got, []string{"User:alice", "User:bob", "User:carol"}) {
			t.Errorf("logged in: %v", got)
		}
	})
}

func TestASessionEndsWithItsCredentialOrTheListenersLimit(t *testing.T) {
	for _, c := range []struct {
		limit time.Duration
		token string
		want  time.Duration
	}{
		{time.Minute, "alice", time.Minute},
		{time.Minute, "alice 10s", 10 * time.Second},
		{time.Minute, "alice 1h", time.Minute},
		{0, "alice 2m", 2 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := startSASL(t, c.limit)
			client := s.connect()
			for range 2 { // an idle client may re-authenticate late
				if got := client.logIn(c.token).SessionLifetimeMillis; got != c.want.Milliseconds() {
					t.Fatalf("%+v: a lifetime of %d ms", c, got)
				}
				<-time.After(c.want - time.Millisecond)
				s.principal(client)
				<-time.After(time.Millisecond)
			}
			s.wantRefused(client, frameOf(0, 9, kmsg.NewPtrHeartbeatRequest()))
			s.audited.await(t, "the session has expired")
			if again, expired := s.stats.Reauthenticated.Load(), s.stats.Expired.Load(); again != 1 || expired != 1 {
				t.Errorf("%+v: %d re-authentications and %d expired sessions", c, again, expired)
			}
		})
	}
}

func TestReauthenticationKeepsThePrincipalAndTheMechanism(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSASL(t, time.Minute)
		loggedIn := func() *asker {
			c := s.connect()
			c.logIn("alice")
			return c
		}
		for _, token := range []string{"bob", "wrong"} {
			c := loggedIn()
			wantCode(t, token, c.logIn(token).ErrorCode, kerr.SaslAuthenticationFailed)
			c.wantClosed()
		}
		s.audited.await(t, "re-authentication: cannot change the principal from User:alice")
		c := loggedIn()
		wantCode(t, "another mechanism", c.choose(1, "GSSAPI").ErrorCode, kerr.UnsupportedSaslMechanism)
		c.wantClosed()

		c = loggedIn()
		c.logIn("alice")
		wantCode(t, "again at once", c.choose(1, "A").ErrorCode, kerr.IllegalSaslState)
		<-time.After(minReauthInterval)
		wantCode(t, "again later", c.choose(1, "A").ErrorCode, nil)
		s.wantRefused(c, frameOf(0, 9, kmsg.NewPtrHeartbeatRequest()))
	})
}

func TestPipelinedRequestsStayInOrderAroundReauthentication(t *testing.T) {
	for token, want := range map[string][]int32{"alice": {1, 2, 3, 4}, "wrong": {1, 2, 3}} {
		synctest.Test(t, func(t *testing.T) {
			s := startSASL(t, 10*time.Minute)
			c := s.connect()
			c.logIn("alice")
			c.send(slices.Concat(frameOf(0, 1, kmsg.NewPtrHeartbeatRequest()), frameOf(1, 2, handshakeRequest("A")),
				frameOf(2, 3, tokenRequest(token)), frameOf(0, 4, kmsg.NewPtrHeartbeatRequest())))
			first := <-s.requests
			<-time.After(2 * time.Minute) // as a JoinGroup may
			first.answer(kmsg.NewPtrHeartbeatResponse())
			for _, correlation := range want {
				if correlation == 4 {
					(<-s.requests).answer(kmsg.NewPtrHeartbeatResponse())
				}
				if got, _ := c.answer(); got != correlation {
					t.Fatalf("%s: the answer to %d, want that to %d", token, got, correlation)
				}
			}
			if synctest.Wait(); len(s.requests) > 0 {
				t.Fatalf("%s: a request behind a failed login was handled", token)
			}
		})
	}
}

// Whatever a client sends, only a login lets a request through.
func FuzzBeforeLogin(f *testing.F) {
	heartbeat := frameOf(0, 9, kmsg.NewPtrHeartbeatRequest())
	f.Add(slices.Concat(frameOf(4, 1, versions(4)), frameOf(1, 2, handshakeRequest("A")), frameOf(2, 3, tokenRequest("alice")), heartbeat))
	f.Add(slices.Concat(frameOf(0, 2, handshakeRequest("A")), rawTokenOf("more"), rawTokenOf("wrong"), heartbeat))
	f.Fuzz(func(t *testing.T, input []byte) {
		synctest.Test(t, func(t *testing.T) {
			s := startSASL(t, time.Second)
			for key, a := range s.apis { // they would need a broker
				if a != nil && key != apiVersionsKey && key != saslHandshakeKey && key != saslAuthenticateKey {
					a.pooled, a.handle = false, func(r *request) {
						if s.stats.Succeeded.Load() == 0 {
							t.Errorf("%s was served before a login", r.api.name)
						}
						r.silence()
					}
				}
			}
			c := s.connect()
			go func() { _, _ = c.Write(input) }()
			for err := error(nil); err == nil; {
				_, err = c.frame()
			}
		})
	})
}
