package webhdfs

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/kerberos"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// The KDC is real and the NameNodes are fakes; TestSecureHDFS in e2e has a real one.
func TestKerberos(t *testing.T) {
	tier.Full(t)
	kdc := peers.Start(t, "kdc")
	login := kerberos.Config{Principal: "flume", Keytab: kdc.Keytab("flume"),
		Getenv: func(name string) string { return map[string]string{"KRB5_CONFIG": kdc.Values["krb5conf"]}[name] }}
	caller := func(t *testing.T, settings map[string]string, nameNode http.HandlerFunc) func() error {
		c, err := New(Config{URL: &url.URL{Scheme: "webhdfs", Host: serve(t, nameNode)}, Hadoop: hadoopconf.Of(settings), User: "simple", Kerberos: login})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return func() error {
			return c.call(t.Context(), request{method: http.MethodGet, op: "GETFILESTATUS", path: "/"}, new(any))
		}
	}

	t.Run("a token is reused until it is refused", func(t *testing.T) {
		var issued, cancelled atomic.Int32
		call := caller(t, nil, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.FormValue("op") == "GETDELEGATIONTOKEN" && strings.HasPrefix(r.Header.Get("Authorization"), "Negotiate "):
				reply(http.StatusOK, fmt.Sprintf(`{"Token":{"urlString":"%d"}}`, issued.Add(1)))(w, r)
			case r.FormValue("delegation") == fmt.Sprint(cancelled.Load()+1) && r.FormValue("user.name") == "":
				reply(http.StatusOK, "{}")(w, r)
			default:
				exception("InvalidToken", "token is expired")(w, r)
			}
		})
		for want := int32(1); want <= 2; want++ {
			for range 3 {
				if err := call(); err != nil || issued.Load() != want {
					t.Fatalf("got %v with %d tokens issued, want %d", err, issued.Load(), want)
				}
			}
			cancelled.Add(1)
		}
	})
	t.Run("a cluster without Kerberos", func(t *testing.T) {
		const key = "ipc.client.fallback-to-simple-auth-allowed"
		simple := reply(http.StatusOK, `{"Token":null}`)
		if err := caller(t, nil, simple)(); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("got %v, want a refusal that names %s", err, key)
		}
		if err := caller(t, map[string]string{key: "true"}, simple)(); err != nil {
			t.Errorf("with fallback allowed: %v", err)
		}
	})
	t.Run("a refused ticket", func(t *testing.T) {
		if err := caller(t, nil, reply(http.StatusForbidden, "<html>"))(); err == nil || !strings.Contains(err.Error(), "refused the Kerberos ticket for HTTP/localhost") {
			t.Errorf("got %v", err)
		}
	})
}
