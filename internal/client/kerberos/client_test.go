package kerberos

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
)

func newClient(t *testing.T, principal, keytab string, variables ...string) *Client {
	t.Helper()
	c, err := New(Config{Principal: principal, Keytab: keytab, Getenv: env(variables...)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// keytabOf encodes a keytab with one key that no KDC has.
func keytabOf(t *testing.T, name, realm string) string {
	t.Helper()
	kt := keytab.New()
	if err := kt.AddEntry(name, realm, "not the password", time.Now(), 1, etypeID.AES256_CTS_HMAC_SHA1_96); err != nil {
		t.Fatal(err)
	}
	b, err := kt.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func confWithKDCs(t *testing.T, realm string, addresses ...string) string {
	t.Helper()
	return write(t, filepath.Join(t.TempDir(), "krb5.conf"),
		"[libdefaults]\ndefault_realm = "+realm+"\n[realms]\n"+realm+" = {\nkdc = "+strings.Join(addresses, " ")+"\n}\n")
}

// silentKDC accepts connections and never answers.
func silentKDC(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return "tcp/" + l.Addr().String()
}

func TestLoginSaysWhatIsWrongWithItsFiles(t *testing.T) {
	dir, conf, good := t.TempDir(), confWithKDCs(t, "R", silentKDC(t)), keytabOf(t, "flume", "R")
	for _, c := range []struct{ principal, keytab, cache, want string }{
		{"flume", dir + "/absent", "", "cannot read the keytab"},
		{"flume", dir, "", "is not a regular file"},
		{"flume", write(t, dir+"/cut", good[:len(good)-6]), "", "is not a keytab, or is damaged; check it with klist -k"},
		{"other", write(t, dir+"/good", good), "", `has no key for this principal; it has keys for: "flume@R"`},
		{"", "", dir + "/absent", "no ticket cache at " + dir + "/absent; configure a keytab or run kinit"},
		{"", "", write(t, dir+"/empty", ""), "not a ticket cache"},
	} {
		_, err := newClient(t, c.principal, c.keytab, "KRB5_CONFIG", conf, "KRB5CCNAME", c.cache).Login(t.Context())
		wantError(t, err, c.want)
		if err != nil && strings.Contains(err.Error(), good[len(good)-20:len(good)-8]) {
			t.Errorf("the error %q holds the key", err)
		}
	}
}

func TestASilentKDCDoesNotOutlastTheContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeKDC(t)
		f.delay = time.Hour
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		_, err := f.client(t, "kafka/localhost", keytabFile(t, 1)).Login(ctx)
		wantError(t, err, "no KDC of realm R is reachable: no answer so far")
		<-time.After(time.Minute) // the login goes on until its own timeout
	})
}
