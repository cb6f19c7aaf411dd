package admin

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestCommasSeparateServersButNotThePartsOfOne(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"d1", "d2", "old,new", "x,h:1"} {
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, one := range []string{"h:1", "old,new", "unix:old,new", "old,new/admin.sock", "x,h:1", "/not/yet,made", "https://u:p,w@h:1"} {
		if got := splitServers(one); !slices.Equal(got, []string{one}) {
			t.Errorf("%s: got %q", one, got)
		}
	}
	for _, list := range [][]string{{"a:1", "[::1]:2", ":3"}, {"d1", "d2"}, {"/a", "/b"}, {"/a", "h:1"}, {"http://a:1", "https://u:p,w@h:1", "unix:d"}} {
		for _, comma := range []string{",", ", "} {
			if got := splitServers(strings.Join(list, comma)); !slices.Equal(got, list) {
				t.Errorf("got %q, want %q", got, list)
			}
		}
	}
}

func TestABadListIsRefused(t *testing.T) {
	for list, want := range map[string]string{
		"a:1,":                            "entry 2 of 2 in the list of servers: it is empty",
		"a:1,,b:1":                        "entry 2 of 3",
		"n1,n2":                           "n1: want HOST:PORT",
		"a:1,b:99999":                     "b:99999: want HOST:PORT",
		"a:1,ftp://u:hunter2@b":           "entry 2 of 2",
		strings.Repeat("a:1,", 64) + ":1": "at most 64",
	} {
		if _, err := NewListClient(list, nil); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %s", list, err, want)
		}
	}
}

func TestCredentialsForOneEntryDoNotGoToAnotherInClearText(t *testing.T) {
	gone := httptest.NewServer(nil)
	gone.Close()
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if header := r.Header.Get("Authorization"); header != "" {
			t.Errorf("%s got %s", r.URL, header)
		}
		conclude(w, nil, ErrUnauthenticated)
	}))
	defer plain.Close()
	c, err := NewListClient("https://u:p@"+gone.Listener.Addr().String()+","+plain.Listener.Addr().String(), func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	c.LogIn(Credentials{Authorization: func(context.Context) (string, error) { return "Bearer secret", nil }})
	if _, err := c.Status(t.Context()); !errors.Is(err, ErrUnauthenticated) || !strings.Contains(err.Error(), "no TLS") {
		t.Errorf("got %v", err)
	}
}
