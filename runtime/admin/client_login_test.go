package admin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
)

type recordingTransport struct{ last *http.Request }

func (t *recordingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	t.last = r
	return httptest.NewRecorder().Result(), nil
}

func TestCredentialsLeaveTheMachineOnlyOverTLS(t *testing.T) {
	for url, want := range map[string]string{"http://127.0.0.1:1": "secret", "http://[::1]:1": "secret", "https://192.0.2.1": "secret", "http://192.0.2.1": ""} {
		var sent recordingTransport
		login := loginTransport{base: &sent, authorization: func(context.Context) (string, error) { return "secret", nil }}
		if _, err := login.RoundTrip(httptest.NewRequest(http.MethodGet, url, nil)); err != nil || sent.last.Header.Get("Authorization") != want {
			t.Errorf("%s: got %q, %v; want %q", url, sent.last.Header.Get("Authorization"), err, want)
		}
	}
}
