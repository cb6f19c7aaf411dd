package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestCredentialsGoOverPlainHTTPOnlyToAnExplicitURL(t *testing.T) {
	headers := make(chan string, 1)
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		headers <- r.Header.Get("Authorization")
		conclude(w, nil, NewError("log in", ErrUnauthenticated))
	}))
	defer plain.Close()
	for server, want := range map[string]string{plain.URL: "secret", plain.Listener.Addr().String(): ""} {
		for _, config := range []*tls.Config{nil, {}} {
			c, err := NewClient(server)
			if err != nil {
				t.Fatal(err)
			}
			c.LogIn(Credentials{TLS: config, Authorization: func(context.Context) (string, error) { return "secret", nil }})
			if _, err = c.Status(t.Context()); !errors.Is(err, ErrUnauthenticated) {
				t.Fatalf("%s: got %v, want %v", server, err, ErrUnauthenticated)
			}
			if got := <-headers; got != want || strings.Contains(err.Error(), "--server http://") != (want == "") {
				t.Errorf("%s, TLS %t: sent %q and got %q; want %q, and advice if that is nothing", server, config != nil, got, err, want)
			}
		}
	}
}
