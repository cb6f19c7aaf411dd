package kerberos

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// realKDC is MIT's KDC. The tests of secure HDFS in e2e use the tickets with real services.
type realKDC struct{ *peers.Peer }

func startKDC(t *testing.T) realKDC {
	t.Helper()
	tier.Full(t)
	return realKDC{peers.Start(t, "kdc")}
}

func (k realKDC) client(t *testing.T, principal, keytab string, variables ...string) *Client {
	t.Helper()
	return newClient(t, principal, keytab, append(variables, "KRB5_CONFIG", k.Values["krb5conf"])...)
}

func (k realKDC) logged(t *testing.T, text string) int {
	t.Helper()
	log, err := os.ReadFile(filepath.Join(k.Dir, "kdc.log"))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Count(string(log), text)
}

var hdfsService = Principal{Name: "hdfs", Instance: "localhost", Realm: "SLUICE.TEST"}

func mustGetTicket(t *testing.T, c *Client) *ticket {
	t.Helper()
	got, err := c.serviceTicket(t.Context(), hdfsService)
	if err != nil || got.server != hdfsService || !got.valid(time.Now()) {
		t.Fatalf("no valid ticket for %s: %v", hdfsService, err)
	}
	return got
}

func until(moment time.Time) { <-time.After(time.Until(moment)) }

func TestLoginWithEachKindOfKeyAndPrincipal(t *testing.T) {
	k := startKDC(t)
	for _, enctype := range []string{"aes128-cts", "aes256-cts", "aes128-sha2", "aes256-sha2", "rc4-hmac", "des3-cbc-sha1"} {
		k.KAdmin(t, "addprinc", "-randkey", "+requires_preauth", "-e", enctype+":normal", enctype)
		k.KAdmin(t, "ktadd", "-norandkey", "-k", k.Keytab(enctype), enctype)
		t.Run(enctype, func(t *testing.T) { mustGetTicket(t, k.client(t, enctype, k.Keytab(enctype))) })
	}
	host, _ := os.Hostname()
	for principal, c := range map[string]*Client{
		"flume/" + strings.ToLower(host) + "@SLUICE.TEST": k.client(t, "flume/_HOST@SLUICE.TEST", k.Keytab("flume-host")),
		"hdfs/localhost@SLUICE.TEST":                      k.client(t, "hdfs/localhost", k.Keytab("hdfs")), // no preauthentication
		"visitor@OTHER.TEST":                              k.client(t, "visitor@OTHER.TEST", k.Keytab("visitor")),
	} {
		if got := mustGetTicket(t, c).client.String(); got != principal {
			t.Errorf("logged in as %s, want %s", got, principal)
		}
	}
	for _, kdcs := range [][]string{{"udp/" + k.Values["address"]}, {silentKDC(t), k.Values["address"]}} {
		c := newClient(t, "flume", k.Keytab("flume"), "KRB5_CONFIG", confWithKDCs(t, "SLUICE.TEST", kdcs...))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		_, _ = c.Login(ctx) // a silent KDC uses up this deadline, and the login goes on
		cancel()
		mustGetTicket(t, c)
	}
}

func TestTheKDCsRefusalsNameTheirCause(t *testing.T) {
	k := startKDC(t)
	dir := t.TempDir()
	login := func(c *Client) error { _, err := c.Login(t.Context()); return err }
	wantError(t, login(k.client(t, "nobody", write(t, dir+"/nobody", keytabOf(t, "nobody", "SLUICE.TEST")))), "nobody@SLUICE.TEST", "does not know this principal")
	wantError(t, login(k.client(t, "hdfs/localhost", write(t, dir+"/hdfs", keytabOf(t, "hdfs/localhost", "SLUICE.TEST")))), "key is wrong or out of date")

	for principal, keytab := range map[string]string{"flume": "flume", "hdfs/localhost": "hdfs"} {
		for _, skew := range []time.Duration{time.Hour, -time.Hour} {
			c := k.client(t, principal, k.Keytab(keytab))
			c.now = func() time.Time { return time.Now().Add(skew) }
			wantError(t, login(c), "clock skew")
		}
	}
	_, _, err := k.client(t, "flume", k.Keytab("flume")).SASL(t.Context(), Principal{Name: "absent", Instance: "localhost"}, nil)
	if wantError(t, err, "absent/localhost"); !errors.Is(err, ErrUnknownService) {
		t.Errorf("got %v, want ErrUnknownService", err)
	}
	k.KAdmin(t, "modprinc", "-allow_tix", "short")
	wantError(t, login(k.client(t, "short", k.Keytab("short"))), "disabled or locked out")
}

func TestAWrongKeyIsTriedOnceAndACorrectedKeytabAtOnce(t *testing.T) {
	k := startKDC(t)
	path := write(t, t.TempDir()+"/keytab", keytabOf(t, "flume", "SLUICE.TEST"))
	c := k.client(t, "flume", path)
	for range 5 {
		_, err := c.Login(t.Context())
		wantError(t, err, "flume@SLUICE.TEST", path, "key is wrong or out of date")
	}
	if n := k.logged(t, "PREAUTH_FAILED"); n != 1 {
		t.Errorf("the KDC saw %d failed logins, want 1", n)
	}
	k.KAdmin(t, "ktadd", "-k", path, "flume") // adds the next version of the key
	mustGetTicket(t, c)
}

func TestTicketsAreReplacedAndOutliveAShortOutageOfTheKDC(t *testing.T) {
	k := startKDC(t)
	c := k.client(t, "short", k.Keytab("short"))
	first := mustGetTicket(t, c)
	if mustGetTicket(t, c) != first {
		t.Error("a fresh ticket was not reused")
	}
	until(first.refreshAt())
	second := mustGetTicket(t, c)
	if !second.end.After(first.end) {
		t.Error("a ticket near its end was not replaced")
	}
	k.Kill(t, "kdc")
	until(second.refreshAt())
	mustGetTicket(t, c)
	until(second.end)
	_, err := c.Login(t.Context())
	wantError(t, err, "no KDC of realm SLUICE.TEST is reachable", "connection refused")
}

func TestTheTicketOfKinitIsRenewedUntilItCannotBe(t *testing.T) {
	k := startKDC(t)
	cache := filepath.Join(t.TempDir(), "cache")
	k.KInit(t, "-c", cache, "-l", "5s", "-r", "12s", "-kt", k.Keytab("flume"), "flume")
	_, err := k.client(t, "short", "", "KRB5CCNAME", cache).Login(t.Context())
	wantError(t, err, `belongs to "flume@SLUICE.TEST", not to short`)

	c := k.client(t, "", "", "KRB5CCNAME", "FILE:"+cache)
	mustGetTicket(t, c)
	original, err := readCache(cache)
	if err != nil {
		t.Fatal(err)
	}
	until(original.end.Add(time.Second)) // nobody asks for a ticket meanwhile
	mustGetTicket(t, c)
	until(original.renewUntil.Add(time.Second))
	_, err = c.Login(t.Context())
	wantError(t, err, "flume@SLUICE.TEST", "expired at", "run kinit")
	k.KInit(t, "-c", cache, "-kt", k.Keytab("flume"), "flume")
	mustGetTicket(t, c)
}
