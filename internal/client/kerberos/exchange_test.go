package kerberos

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/sluicehq/sluice/internal/backoff"
)

// fakeKDC serves the realm R without a network. Its one user is kafkaService, with aesKey(version).
type fakeKDC struct {
	conf               string
	version            byte
	refusal            int32 // of every request, unless zero
	delay              time.Duration
	change             func(messages.KDCReqFields, *messages.KDCRepFields)
	logins, rejections atomic.Int32
}

func newFakeKDC(t *testing.T) *fakeKDC {
	return &fakeKDC{conf: confWithKDCs(t, "R", "127.0.0.1:1", "127.0.0.1:2"), version: 1}
}

func (f *fakeKDC) client(t *testing.T, principal, keytab string, variables ...string) *Client {
	c := newClient(t, principal, keytab, append(variables, "KRB5_CONFIG", f.conf)...)
	c.transport.roundTrip = func(ctx context.Context, _ attempt, r kdcRequest) ([]byte, error) {
		return delayed(ctx, f.delay, f.answer(r.message))
	}
	return c
}

func delayed(ctx context.Context, delay time.Duration, reply []byte) ([]byte, error) {
	if !backoff.Sleep(ctx, delay) {
		return nil, ctx.Err()
	}
	return reply, nil
}

func encodedError(code int32) []byte {
	refusal := messages.NewKRBError(alice.wire(), "R", code, "")
	return must(refusal.Marshal())
}

func (f *fakeKDC) answer(message []byte) []byte {
	if f.refusal != 0 {
		return encodedError(f.refusal)
	}
	var tgs messages.TGSReq
	if tgs.Unmarshal(message) == nil {
		reply := messages.TGSRep{KDCRepFields: f.reply(tgs.KDCReqFields, aesKey(99), keyusage.TGS_REP_ENCPART_SESSION_KEY)}
		return must(reply.Marshal())
	}
	var as messages.ASReq
	var stamp types.EncryptedData
	if as.Unmarshal(message) != nil || len(as.PAData) == 0 || stamp.Unmarshal(as.PAData[0].PADataValue) != nil {
		return encodedError(errorcode.KDC_ERR_PREAUTH_REQUIRED)
	}
	if _, err := decrypt(aesKey(f.version), keyusage.AS_REQ_PA_ENC_TIMESTAMP, stamp.Cipher); err != nil {
		f.rejections.Add(1)
		return encodedError(errorcode.KDC_ERR_PREAUTH_FAILED)
	}
	f.logins.Add(1)
	reply := messages.ASRep{KDCRepFields: f.reply(as.KDCReqFields, aesKey(f.version), keyusage.AS_REP_ENCPART)}
	return must(reply.Marshal())
}

func (f *fakeKDC) reply(request messages.KDCReqFields, key types.EncryptionKey, usage uint32) messages.KDCRepFields {
	now := time.Now().UTC()
	reply := messages.KDCRepFields{PVNO: 5, MsgType: request.MsgType + 1, CRealm: "R", CName: kafkaService.wire(), Ticket: issue(key, nil).wire}
	reply.DecryptedEncPart = messages.EncKDCRepPart{Key: aesKey(99), Nonce: request.ReqBody.Nonce, Flags: types.NewKrbFlags(), AuthTime: now, EndTime: now.Add(time.Hour)}
	nameServer(&reply, principalOf(request.ReqBody.SName.NameString, request.ReqBody.Realm))
	if f.change != nil {
		f.change(request, &reply)
	}
	reply.EncPart = must(crypto.GetEncryptedData(must(reply.DecryptedEncPart.Marshal()), key, usage, 1))
	return reply
}

func nameServer(reply *messages.KDCRepFields, server Principal) {
	reply.Ticket.SName, reply.Ticket.Realm = server.wire(), server.Realm
	reply.DecryptedEncPart.SName, reply.DecryptedEncPart.SRealm = server.wire(), server.Realm
}

func keytabFile(t *testing.T, version byte) string {
	return write(t, t.TempDir()+"/keytab", string(serviceKeytab(version)))
}

func TestAReplyWithOtherNamesIsRefused(t *testing.T) {
	for want, change := range map[string]func(*messages.KDCRepFields){
		`the client "alice@R"`:           func(r *messages.KDCRepFields) { r.CName = alice.wire() },
		`the client "kafka/localhost@X"`: func(r *messages.KDCRepFields) { r.CRealm = "X" },
		`holds a ticket for "alice@R"`:   func(r *messages.KDCRepFields) { r.Ticket.SName = alice.wire() },
		`another service: "alice@R"`:     func(r *messages.KDCRepFields) { nameServer(r, alice) },
		`another service: "krbtgt/Y@X"`:  func(r *messages.KDCRepFields) { nameServer(r, tgsOf("Y", "X")) },
		"another request":                func(r *messages.KDCRepFields) { r.DecryptedEncPart.Nonce ^= 1 },
	} {
		for _, changed := range []int{msgtype.KRB_AS_REQ, msgtype.KRB_TGS_REQ} {
			f := newFakeKDC(t)
			f.change = func(request messages.KDCReqFields, reply *messages.KDCRepFields) {
				if request.MsgType == changed {
					change(reply)
				}
			}
			_, err := f.client(t, "kafka/localhost", keytabFile(t, 1)).serviceTicket(t.Context(), kafkaService)
			wantError(t, err, want)
		}
	}
}

func TestARenamedServiceIsAskedForAgainWithoutCanonicalization(t *testing.T) {
	f := newFakeKDC(t)
	f.change = func(request messages.KDCReqFields, reply *messages.KDCRepFields) {
		if types.IsFlagSet(&request.ReqBody.KDCOptions, flags.Canonicalize) {
			nameServer(reply, Principal{Name: "BROKER$", Realm: "R"})
		}
	}
	if got := must(f.client(t, "kafka/localhost", keytabFile(t, 1)).serviceTicket(t.Context(), kafkaService)); got.server != kafkaService {
		t.Errorf("got a ticket for %s", got.server)
	}
}

func TestOneLoginServesAllWhoHaveTheKey(t *testing.T) {
	f := newFakeKDC(t)
	var users sync.WaitGroup
	for _, principal := range []string{"kafka/localhost", "kafka/localhost", "kafka/localhost@R"} {
		c := f.client(t, principal, keytabFile(t, 1))
		users.Go(func() { must(c.Login(t.Context())) })
	}
	users.Wait()
	if n := f.logins.Load(); n != 1 {
		t.Errorf("%d logins, want 1", n)
	}
	_, err := f.client(t, "kafka/localhost", keytabFile(t, 2)).Login(t.Context())
	wantError(t, err, "key is wrong")
}

func TestAStaleKeyIsPresentedFourTimesInDaysOfRestarts(t *testing.T) {
	for _, delay := range []time.Duration{0, 4500 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			f, keytab := newFakeKDC(t), keytabFile(t, 1)
			f.version, f.delay = 2, delay
			var err error
			for pause := time.Second; pause < 100*time.Hour; pause *= 2 {
				impatient, cancel := context.WithTimeout(t.Context(), time.Second)
				_, err = f.client(t, "kafka/localhost", keytab).Login(impatient)
				cancel()
				if n := f.rejections.Load(); pause < time.Hour && n > 2 {
					t.Errorf("%d failures in the first hour, want at most 2", n)
				}
				<-time.After(pause)
			}
			wantError(t, err, "key is wrong", "until it restarts")
			if n := f.rejections.Load(); n != 4 {
				t.Errorf("a KDC that takes %v has counted %d failures, want 4", delay, n)
			}
			write(t, keytab, string(serviceKeytab(1))+string(serviceKeytab(2)[2:]))
			must(f.client(t, "kafka/localhost", keytab).Login(t.Context()))
		})
	}
}

func TestTheRejectionByThePrimaryCountsToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeKDC{conf: confWithKDCs(t, "R", "127.0.0.1:1\nprimary_kdc = 127.0.0.1:2"), version: 2}
		for range 3 {
			_, err := f.client(t, "kafka/localhost", keytabFile(t, 1)).Login(t.Context())
			wantError(t, err, "key is wrong", "primary KDC")
			<-time.After(24 * time.Hour)
		}
		if n := f.rejections.Load(); n != 4 {
			t.Errorf("%d failures, want 4", n)
		}
	})
}

// failFor tries to log in each minute, as a sink does.
func failFor(t *testing.T, c *Client, outage time.Duration, want string) {
	t.Helper()
	for range outage / time.Minute {
		_, err := c.Login(t.Context())
		wantError(t, err, want)
		<-time.After(time.Minute)
	}
}

func TestAKeyThatReachesTheKDCLateIsTriedAgain(t *testing.T) {
	for lag, wait := range map[time.Duration]time.Duration{time.Minute: 4 * time.Minute, 15 * time.Minute: 50 * time.Minute, 3 * time.Hour: 11 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeKDC(t)
			c := f.client(t, "kafka/localhost", keytabFile(t, 2))
			failFor(t, c, lag, "key is wrong")
			f.version = 2
			<-time.After(wait)
			must(c.Login(t.Context()))
		})
	}
}

func TestARejectedKeyIsTriedAtOnceUnderANewVersion(t *testing.T) {
	f, keytab := newFakeKDC(t), keytabFile(t, 2)
	c := f.client(t, "kafka/localhost", keytab)
	_, err := c.Login(t.Context())
	wantError(t, err, "key is wrong")
	f.version = 2
	write(t, keytab, strings.Replace(string(serviceKeytab(4)), string(aesKey(4).KeyValue), string(aesKey(2).KeyValue), 1))
	must(c.Login(t.Context()))
}

func TestOtherRefusalsEndWithTheirCause(t *testing.T) {
	for code, want := range map[int32]string{errorcode.KDC_ERR_CLIENT_REVOKED: "locked out", errorcode.KRB_AP_ERR_SKEW: "clock skew"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeKDC(t)
			c := f.client(t, "kafka/localhost", keytabFile(t, 1))
			f.refusal = code
			failFor(t, c, 10*time.Minute, want)
			f.refusal = 0
			must(c.Login(t.Context()))
		})
	}
}

func TestAnIdleClientRenewsTheTicketOfEachKinit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, cache := newFakeKDC(t), t.TempDir()+"/cache"
		c := f.client(t, "", "", "KRB5CCNAME", cache)
		f.change = func(_ messages.KDCReqFields, reply *messages.KDCRepFields) {
			reply.CName = alice.wire()
			reply.DecryptedEncPart.AuthTime = must(readCache(cache)).authTime.UTC()
		}
		for range 2 { // the renewed ticket cannot be renewed, and expires before the next kinit
			now, tgt := time.Now(), issue(aesKey(1), nil)
			tgt.authTime, tgt.end, tgt.renewUntil = now, now.Add(time.Minute), now.Add(2*time.Hour)
			write(t, cache, cacheWith(4, tgt))
			until(tgt.end)
			if !must(readCache(cache)).valid(time.Now()) {
				t.Error("the ticket has expired")
			}
			<-time.After(time.Hour)
		}
		c.Close()
	})
}

func TestASilentKDCHoldsUpNobodyWithAValidTicket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeKDC(t)
		c := f.client(t, "kafka/localhost", keytabFile(t, 1))
		first := must(c.serviceTicket(t.Context(), kafkaService))
		f.delay = time.Hour
		until(first.refreshAt())
		must(c.serviceTicket(t.Context(), kafkaService))
		if waited := time.Since(first.refreshAt()); waited > 2*refreshWait {
			t.Errorf("waited %v", waited)
		}
		until(first.end)
		_, err := c.Login(t.Context())
		wantError(t, err, "no KDC of realm R is reachable", "127.0.0.1:2")
		<-time.After(defaultRequestTimeout)
	})
}

// FuzzKDCReplies also tries the input as the decrypted part of a reply, which the KDC of any trusted realm can write.
func FuzzKDCReplies(f *testing.F) {
	k := kdc{now: time.Now}
	request := k.request(msgtype.KRB_AS_REQ, tgsOf("R", "R"), nil)
	request.ReqBody.CName, request.ReqBody.Nonce = kafkaService.wire(), 1
	reply := messages.ASRep{KDCRepFields: new(fakeKDC).reply(request, aesKey(1), keyusage.AS_REP_ENCPART)}
	hint := messages.NewKRBError(alice.wire(), "R", errorcode.KDC_ERR_PREAUTH_REQUIRED, "")
	hint.EData = must(asn1.Marshal(types.PADataSequence{{PADataType: patype.PA_ETYPE_INFO2, PADataValue: must(asn1.Marshal(types.ETypeInfo2{{EType: 17}}))}}))
	f.Add(must(reply.Marshal()))
	f.Add(must(reply.DecryptedEncPart.Marshal()))
	f.Add(must(hint.Marshal()))
	f.Add(must(asn1.Marshal(proxyMessage{Frame: framed([]byte("reply"))})))
	f.Fuzz(func(t *testing.T, input []byte) {
		_, _ = endpoint{}.parseProxyReply(input)
		_, _ = ticketOf(reply.KDCRepFields, input, request.ReqBody)
		if refusal, ok := errors.AsType[*kdcError](errorIn(input, endpoint{})); ok {
			if text := refusal.Error(); strings.Contains(text, "\n") || preauthType(refusal, []int32{17}) != 17 {
				t.Errorf("the refusal %q breaks a line, or chooses a key that we lack", text)
			}
		}
		if got, err := k.openLoginReply(input, request.ReqBody, []longTermKey{{aesKey(1), 1}}); err == nil && got.client != kafkaService {
			t.Errorf("logged in as %s", got.client)
		}
	})
}
