package sasl

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/security/scram"
)

// The example of RFC 7677, section 3.
const (
	rfcFirst       = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO"
	rfcNonce       = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	rfcSalt        = "W22ZaJ0SNY7soEsUEjb6gQ=="
	rfcFinal       = "c=biws,r=" + rfcNonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
	rfcServerFinal = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
)

func TestSCRAMLogins(t *testing.T) {
	kind, store := scram.Mechanisms[0], startUserStore(t)
	salt, _ := base64.StdEncoding.DecodeString(rfcSalt)
	const unprepared = "I\u00adX" // SASLprep would make it "IX"
	store.setPassword("user", "pencil", string(salt), kind)
	store.setPassword("é,=", unprepared, string(salt), kind)
	m := scramMechanism{Mechanism: kind, users: NewUsers(store.Image)}
	start := func(first string) (*scramExchange, error) {
		e := m.Start().(*scramExchange)
		_, done, err := e.Step(t.Context(), []byte(first))
		if done {
			t.Fatalf("%q logged in at once", first)
		}
		return e, err
	}
	finish := func(e *scramExchange, password, withoutProof string) error {
		salted, _ := pbkdf2.Key(sha256.New, password, salt, scram.MinIterations, kind.Size)
		proof := kind.MAC(salted, "Client Key")
		withoutProof = strings.ReplaceAll(withoutProof, "NONCE", e.nonce)
		subtle.XORBytes(proof, proof, kind.MAC(kind.Sum(proof), e.first.bare+","+e.serverFirst+","+withoutProof))
		_, done, err := e.Step(t.Context(), []byte(withoutProof+",p="+base64.StdEncoding.EncodeToString(proof)))
		if done != (err == nil) {
			t.Errorf("done is %v with %v", done, err)
		}
		return err
	}

	e, _ := start(rfcFirst)
	e.nonce, e.serverFirst = rfcNonce, strings.Replace(e.serverFirst, e.nonce, rfcNonce, 1)
	if reply, done, err := e.Step(t.Context(), []byte(rfcFinal)); string(reply) != rfcServerFinal || !done || e.Identity().Principal != "User:user" {
		t.Errorf("the RFC's example: %q, %v, %v", reply, done, err)
	}
	e, _ = start(rfcFirst)
	if _, _, err := e.Step(t.Context(), []byte(rfcFinal)); !errors.Is(err, errReplayed) {
		t.Errorf("the same messages again: %v", err)
	}

	for _, c := range []struct{ what, first, password, final, want string }{
		{"escapes, and no SASLprep", "n,,n=é=2C=3D,r=abc", unprepared, "c=biws,r=NONCE", ""},
		{"extensions", "n,,n=user,r=abc,trace=1,tokenauth=false", "pencil", "c=biws,r=NONCE,x=y", ""},
		{"older librdkafka", "n,,n=user,r=abc", "pencil", "c=biws,r=abcNONCE", ""},
		{"own authorization id", "n,a=user,n=user,r=abc", "pencil", "c=bixhPXVzZXIs,r=NONCE", ""},
		{"a client that could bind", "y,,n=user,r=abc", "pencil", "c=eSws,r=NONCE", ""},
		{"wrong password", "n,,n=user,r=abc", "pen", "c=biws,r=NONCE", "wrong password"},
		{"unknown user", "n,,n=nobody,r=abc", "pencil", "c=biws,r=NONCE", "unknown user"},
		{"the client's nonce alone", "n,,n=user,r=abc", "pencil", "c=biws,r=abc", "replayed"},
		{"a changed header", "n,,n=user,r=abc", "pencil", "c=eSws,r=NONCE", "channel binding differs"},
		{"no binding", "n,,n=user,r=abc", "pencil", "r=NONCE", "malformed final"},
		{"other authorization id", "n,a=admin,n=user,r=abc", "", "", "authorization id"},
		{"channel binding", "p=tls-unique,,n=user,r=abc", "", "", "not supported"},
		{"delegation token", "n,,n=user,r=abc,tokenauth=true", "", "", "delegation tokens"},
		{"mandatory extension", "n,,m=x,n=user,r=abc", "", "", "malformed first"},
		{"bad escape", "n,,n=us=er,r=abc", "", "", "malformed first"},
		{"no name", "n,,n=,r=abc", "", "", "malformed first"},
		{"no nonce", "n,,n=user,r=", "", "", "malformed first"},
	} {
		e, err := start(c.first)
		if c.final != "" {
			if err != nil {
				t.Fatalf("%s: the first message: %v", c.what, err)
			}
			err = finish(e, c.password, c.final)
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.what, err, c.want)
		}
	}

	e, _ = start(rfcFirst)
	store.alter(controller.UserAlteration{Name: "user", Delete: []string{kind.Name}})
	if err := finish(e, "pencil", "c=biws,r=NONCE"); err == nil {
		t.Error("a user that was deleted between the two messages logged in")
	}
}

func FuzzSCRAM(f *testing.F) {
	f.Add(rfcFirst, rfcFinal)
	f.Add("y,a=a=2Cb,n=a=2Cb,r=x,tokenauth=false", "c=biws,r=NONCE,x=y,p="+strings.Repeat("A", 43)+"=")
	m := scramMechanism{Mechanism: scram.Mechanisms[0], users: NewUsers(func() *controller.Image { return &controller.Image{} })}
	f.Fuzz(func(t *testing.T, first, final string) {
		e := m.Start().(*scramExchange)
		reply, done, err := e.Step(t.Context(), []byte(first))
		if err != nil {
			return
		}
		if done || strings.Count(string(reply), ",") != 2 || e.first.header+e.first.bare != first ||
			!strings.HasPrefix(e.first.bare, "n="+escapeName.Replace(e.first.user)+",r="+e.first.nonce) {
			t.Fatalf("%q was read as %+v and answered by %q", first, e.first, reply)
		}
		if _, done, err := e.Step(t.Context(), []byte(strings.ReplaceAll(final, "NONCE", e.nonce))); done || err == nil {
			t.Fatalf("%q logged in where there is no user", final)
		}
	})
}

func FuzzPlain(f *testing.F) {
	f.Add("\x00alice\x00pw")
	f.Add("alice\x00alice\x00p\x00w")
	l, err := Node{Users: NewUsers(func() *controller.Image { return nil })}.Listener(
		propsOf("IN", "sasl.enabled.mechanisms", "PLAIN", "sasl.jaas.config", `PlainLoginModule required user_alice="pw";`))
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, message string) {
		if _, done, _ := l.Offers[0].Start().Step(t.Context(), []byte(message)); done != (strings.TrimPrefix(message, "alice") == "\x00alice\x00pw") {
			t.Fatalf("%q: done is %v", message, done)
		}
	})
}
