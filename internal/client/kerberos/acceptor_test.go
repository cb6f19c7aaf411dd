package kerberos

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

var (
	kafkaService = Principal{Name: "kafka", Instance: "localhost", Realm: "R"}
	alice        = Principal{Name: "alice", Realm: "R"}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func aesKey(fill byte) types.EncryptionKey {
	return types.EncryptionKey{KeyType: etypeID.AES128_CTS_HMAC_SHA1_96, KeyValue: bytes.Repeat([]byte{fill}, 16)}
}

// serviceKeytab is a keytab with aesKey(version) for kafkaService.
func serviceKeytab(version byte) []byte {
	entry := slices.Concat([]byte("\x00\x02\x00\x01R\x00\x05kafka\x00\x09localhost\x00\x00\x00\x01\x00\x00\x00\x00"), []byte{version, 0, 17, 0, 16}, aesKey(version).KeyValue)
	return append(binary.BigEndian.AppendUint32([]byte{5, 2}, uint32(len(entry))), entry...)
}

func testAcceptor(t testing.TB) *Acceptor {
	t.Helper()
	path := filepath.Join(t.TempDir(), "keytab")
	if err := os.WriteFile(path, serviceKeytab(1), 0o600); err != nil {
		t.Fatal(err)
	}
	a, err := NewAcceptor(t.Context(), Config{Principal: "kafka/localhost", Keytab: path, Getenv: env("JAVA_OPTS", "-Djava.security.krb5.realm=R -Djava.security.krb5.kdc=127.0.0.1")})
	if err != nil {
		t.Fatal(err)
	}
	a.replays = new(replayCache)
	return a
}

// issue makes alice's ticket as a KDC would, after change has had its say.
func issue(key types.EncryptionKey, change func(*messages.EncTicketPart)) *ticket {
	now := time.Now().UTC()
	part := messages.EncTicketPart{Flags: types.NewKrbFlags(), Key: aesKey(99), CRealm: "R", CName: alice.wire(), AuthTime: now, EndTime: now.Add(time.Hour)}
	if change != nil {
		change(&part)
	}
	plain := asn1tools.AddASNAppTag(must(asn1.Marshal(part)), asnAppTag.EncTicketPart)
	return &ticket{client: alice, key: part.Key, wire: messages.Ticket{
		TktVNO: 5, Realm: "R", SName: kafkaService.wire(), EncPart: must(crypto.GetEncryptedData(plain, key, keyusage.KDC_REP_TICKET, int(key.KeyValue[0]))),
	}}
}

func firstToken(t *ticket, now time.Time) (*SASL, []byte) {
	i, token, err := initiate(t, now)
	return &SASL{wanted: []QOP{Authentication}, initiator: i}, must(token, err)
}

// login runs both sides, and returns the first error of either.
func login(a *Acceptor, t *ticket, now time.Time) (*ServerSASL, error) {
	server := a.SASL()
	client, token := firstToken(t, now)
	for {
		challenge, err := server.Step(token)
		if err != nil || server.Done() {
			return server, err
		}
		if token, err = client.Step(challenge); err != nil {
			return server, err
		}
	}
}

func TestClientAndServiceAuthenticateEachOther(t *testing.T) {
	for _, skew := range []time.Duration{0, 4 * time.Minute, -4 * time.Minute} {
		if s, err := login(testAcceptor(t), issue(aesKey(1), nil), time.Now().Add(skew)); err != nil || s.Client() != alice {
			t.Errorf("with a skew of %v: logged in as %v, %v; want alice", skew, s.Client(), err)
		}
	}
}

// sarama and franz-go ask for no mutual authentication, send no subkey and number their token zero.
func TestAClientBuiltOnGokrb5IsAccepted(t *testing.T) {
	for qop, accepted := range map[QOP]bool{Authentication: true, Privacy: false} {
		tk, server := issue(aesKey(1), nil), testAcceptor(t).SASL()
		auth := must(tk.authenticator(time.Now()))
		auth.Cksum = types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: make([]byte, 24)}
		request := must(messages.NewAPReq(tk.wire, tk.key, auth))
		var offer gssapi.WrapToken
		if err := offer.Unmarshal(must(server.Step(der(gssTokenTag, []byte(krb5OID+tokenAPReq), must(request.Marshal())))), true); err != nil {
			t.Fatal(err)
		}
		if ok, err := offer.Verify(tk.key, keyusage.GSSAPI_ACCEPTOR_SEAL); !ok || server.Done() {
			t.Fatalf("the offer: %v; done: %v", err, server.Done())
		}
		_, err := server.Step(must(must(gssapi.NewInitiatorWrapToken([]byte{byte(qop), 0, 0, 0}, tk.key)).Marshal()))
		if server.Done() != accepted || (err == nil) != accepted {
			t.Errorf("choosing %v: done %v, %v", qop, server.Done(), err)
		}
	}
}

func TestBadTicketsAreRefusedWithTheirCause(t *testing.T) {
	a, now := testAcceptor(t), time.Now().UTC()
	for want, change := range map[string]func(*messages.EncTicketPart){
		"expired at":        func(p *messages.EncTicketPart) { p.EndTime = now.Add(-6 * time.Minute) },
		"not valid yet":     func(p *messages.EncTicketPart) { p.StartTime = now.Add(6 * time.Minute) },
		"is not valid":      func(p *messages.EncTicketPart) { types.SetFlag(&p.Flags, flags.Invalid) },
		"different clients": func(p *messages.EncTicketPart) { p.CName.NameString = []string{"bob"} },
		"a part with /":     func(p *messages.EncTicketPart) { p.CName.NameString = []string{"kafka/localhost"} },
		"anonymous":         func(p *messages.EncTicketPart) { p.CName.NameString = []string{"WELLKNOWN", "ANONYMOUS"} },
		"other realms":      func(p *messages.EncTicketPart) { p.Transited.Contents = []byte("THIRD") },
	} {
		_, err := login(a, issue(aesKey(1), change), now)
		wantError(t, err, want)
	}
	for _, skew := range []time.Duration{6 * time.Minute, -6 * time.Minute} {
		_, err := login(a, issue(aesKey(1), nil), now.Add(skew))
		wantError(t, err, "clock skew")
	}
	stolen := issue(aesKey(1), nil)
	stolen.key = aesKey(7)
	_, err := login(a, stolen, now)
	wantError(t, err, "does not match the ticket")

	other := issue(aesKey(2), nil)
	other.wire.SName.NameString = []string{"kafka", "elsewhere"}
	_, err = login(a, other, now)
	wantError(t, err, `"kafka/elsewhere@R"`, "this service is kafka/localhost@R")
}

func TestAReplayedTokenIsRefused(t *testing.T) {
	a := testAcceptor(t)
	_, token := firstToken(issue(aesKey(1), nil), time.Now().Add(4*time.Minute))
	must(a.SASL().Step(token))
	for later, want := range map[time.Duration]string{0: "replay", 8 * time.Minute: "replay", 9*time.Minute + time.Second: "clock skew"} {
		a.now = func() time.Time { return time.Now().Add(later) }
		_, err := a.SASL().Step(token)
		wantError(t, err, want)
	}
}

func TestTheServicesOwnTokenDoesNotCompleteTheExchange(t *testing.T) {
	server := testAcceptor(t).SASL()
	_, token := firstToken(issue(aesKey(1), nil), time.Now())
	must(server.Step(token))
	offer := must(server.Step(nil))
	for range 2 {
		if _, err := server.Step(offer); err == nil || server.Done() {
			t.Fatal("the reflected offer was accepted")
		}
	}
}

func TestOneClientCannotFillTheReplayCache(t *testing.T) {
	var c replayCache
	now := time.Now()
	add := func(client Principal, n int) error {
		return c.add(client, binary.AppendUvarint(nil, uint64(n)), now.Add(5*time.Minute), now)
	}
	for n := range maxReplayEntriesPerClient {
		must(n, add(alice, n))
	}
	if err := add(alice, -1); !errors.Is(err, errReplayCacheFull) {
		t.Errorf("past the limit: %v", err)
	}
	if err := add(kafkaService, -1); err != nil {
		t.Errorf("another client: %v", err)
	}
	now = now.Add(6 * time.Minute)
	if err := add(alice, -1); err != nil || c.entries != 1 {
		t.Errorf("after the entries expired: %v, with %d entries", err, c.entries)
	}
}

func TestAReplacedKeytabIsUsedAndADamagedOneIsNot(t *testing.T) {
	a := testAcceptor(t)
	try := func(version byte) error { _, err := login(a, issue(aesKey(version), nil), time.Now()); return err }
	wantError(t, try(2), "key version 2")
	for _, keytab := range [][]byte{serviceKeytab(2), serviceKeytab(3)[:20], nil} {
		write(t, a.keytab, string(keytab))
		if err := try(2); err != nil {
			t.Errorf("with a keytab of %d bytes: %v", len(keytab), err)
		}
		wantError(t, try(1), "key version 1")
	}
}

// FuzzAccept calls accept itself, so that it sees the panics which Step would hide. The
// input is also tried as an authenticator, which any user of the realm can encrypt.
func FuzzAccept(f *testing.F) {
	a, tk := testAcceptor(f), issue(aesKey(1), nil)
	client, token := firstToken(tk, time.Now())
	f.Add(token)
	f.Add(must(client.initiator.sent.Marshal()))
	f.Add(must(testWrapper(nil).wrap([]byte{1, 0, 0, 0}, false)))
	f.Add(must(testWrapper(nil).wrap([]byte{1, 0, 0, 0}, true)))
	f.Fuzz(func(t *testing.T, input []byte) {
		a.replays = new(replayCache)
		request := messages.APReq{PVNO: 5, MsgType: 14, APOptions: types.NewKrbFlags(), Ticket: tk.wire,
			EncryptedAuthenticator: must(crypto.GetEncryptedData(input, tk.key, keyusage.AP_REQ_AUTHENTICATOR, 0))}
		for _, token := range [][]byte{input, der(gssTokenTag, []byte(krb5OID+tokenAPReq), must(request.Marshal()))} {
			s := a.SASL()
			if _, err := s.accept(token); s.Done() || err == nil && s.Client() != alice {
				t.Fatalf("accepted as %v", s.Client())
			}
		}
		s := &ServerSASL{wrapper: &wrapper{key: aesKey(5), etype: crypto.Aes128CtsHmacSha96{}, flags: flagFromAcceptor}}
		if _, err := s.choice(input); err == nil {
			t.Fatal("a token without the key was accepted")
		}
	})
}

func TestAnAuthorizationIDGrantsNoOtherIdentity(t *testing.T) {
	for id, want := range map[string]string{
		"": "", "alice@R": "", "alice": "", "alice@R\x00": "",
		"admin@R": "not granted", "alice@OTHER": "not granted", "kafka@localhost": "not granted",
		"\xff": "not granted", "alice\x00admin": "not granted",
	} {
		server := testAcceptor(t).SASL()
		client, token := firstToken(issue(aesKey(1), nil), time.Now())
		must(server.Step(must(client.Step(must(server.Step(token))))))
		must(server.Step(must(client.wrapper.wrap([]byte("\x01\x00\x00\x00"+id), false))))
		err := server.CheckAuthorizationID()
		if server.Client() != alice || want == "" && err != nil {
			t.Errorf("%q: logged in as %v, %v", id, server.Client(), err)
		}
		if want != "" {
			wantError(t, err, want)
		}
	}
}

func TestALoginExpiresWhenItsTicketWouldBeRefused(t *testing.T) {
	a, end := testAcceptor(t), time.Now().UTC().Add(time.Minute).Truncate(time.Second)
	s, err := login(a, issue(aesKey(1), func(p *messages.EncTicketPart) { p.EndTime = end }), time.Now())
	if want := end.Add(a.skew); err != nil || !s.Expires().Equal(want) {
		t.Errorf("it expires at %v, %v; want %v", s.Expires(), err, want)
	}
}
