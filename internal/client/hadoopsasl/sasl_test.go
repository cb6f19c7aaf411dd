package hadoopsasl

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// scripted is a server whose replies are fixed.
type scripted struct {
	net.Conn
	replies  io.Reader
	received bytes.Buffer
}

func replying(replies ...[]byte) *scripted {
	return &scripted{replies: bytes.NewReader(bytes.Join(replies, nil))}
}
func (s *scripted) Read(p []byte) (int, error)  { return s.replies.Read(p) }
func (s *scripted) Write(p []byte) (int, error) { return s.received.Write(p) }

func rpcReply(message pb.Builder) []byte {
	var frame bytes.Buffer
	_ = writeFrame(&frame, message.Delimited(pb.Builder{}.Uint(1, saslCallID&0xffffffff).Uint(2, 0).Delimited(nil)))
	return frame.Bytes()
}

func rpcOffer(method, name, host string) []byte {
	return rpcReply(pb.Builder{}.Uint(2, stateNegotiate).Message(4, pb.Builder{}.String(1, method).String(2, "GSSAPI").String(3, name).String(4, host)))
}

// secureClient has no krb5.conf, so it cannot reach a KDC.
func secureClient(t *testing.T, settings map[string]string) *Client {
	t.Helper()
	absent := filepath.Join(t.TempDir(), "absent")
	return clientOf(t, settings, absent, absent)
}

func clientOf(t *testing.T, settings map[string]string, krb5conf, keytab string) *Client {
	t.Helper()
	getenv := func(name string) string { return map[string]string{"KRB5_CONFIG": krb5conf}[name] }
	c, err := New(hadoopconf.Of(settings), kerberos.Config{Principal: "flume", Keytab: keytab, Getenv: getenv})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func wantError(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("got the error %v, want one with %q", err, part)
	}
}

func TestBadSettingsAreRefused(t *testing.T) {
	for _, key := range []string{keyAuthentication, keyRPCProtection, keyDataProtection} {
		_, err := New(hadoopconf.Of(map[string]string{key: "strong"}), kerberos.Config{Principal: "flume"})
		wantError(t, err, key+`: "strong" is not`)
	}
}

func TestSimpleAuthenticationIsUsedOnlyIfAllowed(t *testing.T) {
	for _, reply := range [][]byte{rpcReply(pb.Builder{}.Uint(2, stateSuccess)), rpcOffer("SIMPLE", "", "")} {
		_, err := secureClient(t, nil).RPC(t.Context(), replying(reply), "nn")
		wantError(t, err, "set "+keyFallback+" to true")

		c, server := secureClient(t, map[string]string{keyFallback: "true", keyDataProtection: "privacy"}), replying(reply)
		if s, err := c.RPC(t.Context(), server, "nn"); err != nil || s.Conn != net.Conn(server) || s.Principal.Name != "" {
			t.Errorf("with fallback allowed: %v, %v", s.Principal, err)
		}
		if conn, err := c.DataNode(server, Transfer{Port: 9866}); err != nil || conn != net.Conn(server) {
			t.Errorf("a DataNode of a cluster without Kerberos was sent SASL: %v", err)
		}
	}
}

func TestTheServersPrincipalMustMatchTheConfiguration(t *testing.T) {
	const accepted = "no krb5.conf" // the next step after the check
	for _, c := range []struct{ principal, pattern, name, host, want string }{
		{"nn/_HOST@R", "", "nn", "nn1.example", accepted},
		{"nn/nn1.example@R", "", "web", "nn1.example", `claims the Kerberos principal "web/nn1.example@R", but dfs.namenode.kerberos.principal expects "nn/nn1.example@R"`},
		{"nn/nn1.example@R", "", "nn", "other.example", "expects"},
		{"", "", "nn", "nn1.example", "dfs.namenode.kerberos.principal is not set"},
		{"nn/_HOST@R", "{nn,hdfs}/nn[!3].*@R", "hdfs", "nn2.example", accepted},
		{"nn/_HOST@R", "{nn,hdfs}/nn[!3].*@R", "hdfs", "nn3.example", "does not match"},
		{"nn/_HOST@R", "{nn", "nn", "nn1.example", "is not a glob pattern"},
	} {
		client := secureClient(t, map[string]string{keyNameNodePrincipal: c.principal, keyNameNodePrincipal + ".pattern": c.pattern})
		_, err := client.RPC(t.Context(), replying(rpcOffer("KERBEROS", c.name, c.host)), "NN1.example")
		wantError(t, err, c.want)
	}
}

func TestAServerWithoutTheKeyIsNotTrusted(t *testing.T) {
	tier.Full(t)
	kdc := peers.Start(t, "kdc")
	c := clientOf(t, map[string]string{keyNameNodePrincipal: "hdfs/_HOST@SLUICE.TEST", keyFallback: "true"},
		kdc.Values["krb5conf"], filepath.Join(kdc.Values["keytabs"], "flume.keytab"))
	for state, want := range map[uint64]string{stateSuccess: "without proving its identity", stateChallenge: "not a GSS-API token"} {
		_, err := c.RPC(t.Context(), replying(rpcOffer("KERBEROS", "hdfs", "localhost"), rpcReply(pb.Builder{}.Uint(2, state))), "127.0.0.1")
		wantError(t, err, want)
	}
}

// The exchange is the example in section 4 of RFC 2831.
func TestDigestMatchesTheRFC(t *testing.T) {
	d := &digest{user: "chris", password: "secret", uri: "imap/elwood.innosoft.com", cnonce: "OA6MHXh6VqTrRk", wanted: []kerberos.QOP{kerberos.Authentication}}
	response, err := d.respond([]byte(`realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",qop="auth",algorithm=md5-sess,charset=utf-8`))
	if got := directives(response)["response"]; err != nil || got != "d388dad90d4bbd760a152321f2143af7" {
		t.Errorf("got %s, %v", response, err)
	}
	if err := d.verify([]byte("rspauth=ea40f60335c427b5527b84dbabcdfffd")); err != nil {
		t.Error(err)
	}
	wantError(t, d.verify(nil), "did not prove its identity")
}

// digestEnds returns the layers of a client and of its server.
func digestEnds(t *testing.T, cipherName string) (client, server *digestLayer) {
	t.Helper()
	d := &digest{secret: []byte("0123456789abcdef"), cipher: cipherName, maxBuffer: 100}
	client, err := d.layer()
	send, sendErr := newDirection(d.secret, "server-to-client", cipherName, cipher.NewCBCEncrypter)
	receive, receiveErr := newDirection(d.secret, "client-to-server", cipherName, cipher.NewCBCDecrypter)
	if err := errors.Join(err, sendErr, receiveErr); err != nil {
		t.Fatal(err)
	}
	return client, &digestLayer{send: send, receive: receive, maxSend: client.maxSend}
}

func TestAWrappedStreamArrivesWholeOrFails(t *testing.T) {
	text := bytes.Repeat([]byte("an event "), 30)
	for _, cipherName := range []string{"", "rc4", "3des"} {
		sender, _ := digestEnds(t, cipherName)
		wire := replying()
		if _, err := (&wrappedConn{Conn: wire, layer: sender, framing: lengthPrefixed()}).Write(text); err != nil {
			t.Fatal(err)
		}
		if readable := bytes.Contains(wire.received.Bytes(), []byte("an event")); readable != (cipherName == "") {
			t.Errorf("cipher %q: readable on the wire: %v", cipherName, readable)
		}
		receive := func(b []byte) ([]byte, error) {
			_, receiver := digestEnds(t, cipherName)
			return io.ReadAll(&wrappedConn{Conn: replying(b), layer: receiver, framing: lengthPrefixed()})
		}
		if got, err := receive(wire.received.Bytes()); err != nil || !bytes.Equal(got, text) {
			t.Errorf("cipher %q: got %q, %v", cipherName, got, err)
		}
		for i := 4; i < 90; i++ {
			changed := bytes.Clone(wire.received.Bytes())
			changed[i] ^= 1
			if got, err := receive(changed); err == nil || len(got) > 0 {
				t.Errorf("cipher %q: a change of byte %d gave %q, %v", cipherName, i, got, err)
			}
		}
	}
}

func TestADataNodeThatCannotProtectTheTransferIsRefused(t *testing.T) {
	c := secureClient(t, map[string]string{keyDataProtection: "privacy"})
	challenge := func(s string) []byte { return transferMessage([]byte(s)).Delimited(nil) }
	for want, server := range map[string]*scripted{
		"set dfs.data.transfer.protection as on the server": replying(challenge(`nonce="n",qop="auth,auth-int"`)),
		`offers the ciphers "des,rc4-40"`:                   replying(challenge(`nonce="n",qop="auth-conf",cipher="des,rc4-40"`)),
		"did not prove its identity":                        replying(challenge(`nonce="n",qop="auth-conf",cipher="3des"`), challenge("rspauth=0")),
		ErrStaleKey.Error():                                 replying(pb.Builder{}.Uint(1, statusUnknownKey).Delimited(nil)),
		"is set as on the DataNode":                         replying(),
		"the limit is":                                      replying([]byte{0xff, 0xff, 0xff, 0x7f}),
	} {
		_, err := c.DataNode(server, Transfer{Port: 9866})
		wantError(t, err, want)
	}
}

func TestHBasesChallengesAndRefusalsAreToldApart(t *testing.T) {
	read := func(reply string) ([]byte, error) { return readHBaseChallenge(strings.NewReader(reply)) }
	if token, err := read("\x00\x00\x00\x00\x00\x00\x00\x02hi"); err != nil || string(token) != "hi" {
		t.Errorf("got the challenge %q, %v", token, err)
	}
	if _, err := read("\x00\x00\x00\x00\xff\xff\xff\xa8"); !errors.Is(err, errSwitchToSimple) {
		t.Errorf("got %v, want the switch to simple authentication", err)
	}
	_, err := read("\x00\x00\x00\x01\x00\x00\x00\x01E\x00\x00\x00\x02no")
	wantError(t, err, `refused the connection: "no" ("E")`)
}

type discardConn struct{ net.Conn }

func (discardConn) Write(p []byte) (int, error) { return len(p), nil }

// BenchmarkDataTransfer is the client's cost of each protection, without a network.
func BenchmarkDataTransfer(b *testing.B) {
	block, _ := aes.NewCipher(make([]byte, 16))
	conns := map[string]net.Conn{"aes": &ctrConn{Conn: discardConn{}, send: cipher.NewCTR(block, make([]byte, 16))}}
	for name, cipherName := range map[string]string{"integrity": "", "rc4": "rc4", "3des": "3des"} {
		layer, _ := (&digest{secret: make([]byte, 16), cipher: cipherName, maxBuffer: 64 << 10}).layer()
		conns[name] = &wrappedConn{Conn: discardConn{}, layer: layer, framing: lengthPrefixed()}
	}
	packet := make([]byte, 64<<10)
	for name, conn := range conns {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(packet)))
			for b.Loop() {
				if _, err := conn.Write(packet); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func FuzzServerReplies(f *testing.F) {
	f.Add(transferMessage([]byte(`nonce="n",qop="auth-conf",cipher="3des",maxbuf=30`)).Delimited(nil))
	f.Add(rpcOffer("KERBEROS", "nn", "host"))
	f.Fuzz(func(t *testing.T, b []byte) {
		c := secureClient(t, map[string]string{keyDataProtection: "privacy"})
		_, rpcErr := c.RPC(t.Context(), replying(b), "nn")
		_, dataErr := c.DataNode(replying(b), Transfer{Port: 9866})
		layer, _ := digestEnds(t, "3des")
		if _, err := layer.Unwrap(bytes.Clone(b)); err == nil || rpcErr == nil || dataErr == nil {
			t.Error("a server without a key was accepted")
		}
	})
}
