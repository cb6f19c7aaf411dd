package remoteconf

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/deploy"
)

func serve(t *testing.T, handler http.HandlerFunc) *httptest.Server {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server
}

func read(t *testing.T, l Location, properties map[string]string) (deploy.Definition, error) {
	l.Log = slog.New(slog.NewTextHandler(t.Output(), nil))
	return l.Read(t.Context(), deploy.Definition{Agent: "a1", Properties: properties})
}

func TestPollsAreConditional(t *testing.T) {
	asked := make(chan string, 3)
	versions := make(chan string, 3)
	modified := map[string]time.Time{"one": time.Unix(1000, 0), "two": time.Unix(2000, 0)}
	server := serve(t, func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		asked <- user + ":" + password + " " + r.Header.Get("If-Modified-Since")
		text := <-versions
		http.ServeContent(w, r, "f.conf", modified[text], strings.NewReader(text))
	})
	versions <- "one"
	def, err := read(t, Location{URIs: []string{server.URL + "/f.conf?token=secret"}, User: "me", Password: "pw"}, nil)
	if got := <-asked; err != nil || got != "me:pw " || def.Files[0] != (deploy.File{Name: server.URL + "/f.conf", Text: "one"}) {
		t.Fatalf("asked with %q, got %v, %v", got, def.Files, err)
	}
	for _, want := range []string{"one", "two"} {
		versions <- want
		files, err := def.Remote.Read(t.Context())
		if got := <-asked; err != nil || files[0].Text != want || got != "me:pw Thu, 01 Jan 1970 00:16:40 GMT" {
			t.Errorf("asked with %q, got %v, %v; want %s", got, files, err, want)
		}
	}
}

func TestURIInThePlaceOfAFile(t *testing.T) {
	_, err := read(t, Location{Files: []string{"https://config.invalid/f.conf?key=secret"}}, nil)
	if err == nil || !strings.Contains(err.Error(), "with -u") || strings.Contains(err.Error(), "secret") {
		t.Errorf("got %v", err)
	}
}

func TestBadAnswers(t *testing.T) {
	server := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/401":
			w.WriteHeader(http.StatusUnauthorized)
		case "/304":
			w.WriteHeader(http.StatusNotModified)
		case "/loop":
			http.Redirect(w, r, "/loop", http.StatusFound)
		case "/huge":
			_, _ = w.Write(make([]byte, maxBytes+1))
		case "/cut":
			w.Header().Set("Content-Length", "100")
			_, _ = io.WriteString(w, "a1.sources = r1")
		}
	})
	for path, want := range map[string]string{"/401": "--conf-user", "/304": "status 304", "/loop": "redirects", "/huge": "8 MiB", "/cut": "EOF"} {
		_, err := read(t, Location{URIs: []string{strings.Replace(server.URL, "//", "//me:secret@", 1) + path + "?secret"}}, nil)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %q and no secret", path, err, want)
		}
	}
}

func TestHTTPSIsVerified(t *testing.T) {
	t.Setenv("FLUME_SSL_TRUSTSTORE_PATH", "")
	plain := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("followed a redirect to http") })
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/down" {
			http.Redirect(w, r, plain.URL, http.StatusFound)
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ path, trust, want string }{{"/f", "", "javax.net.ssl.trustStore"}, {"/f", ca, ""}, {"/down", ca, "from https to http"}} {
		_, err := read(t, Location{URIs: []string{server.URL + c.path}}, map[string]string{"javax.net.ssl.trustStore": c.trust})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestABackupStandsInForTheServer(t *testing.T) {
	const text = "a1.x = caf\xe9 hunter2"
	keyFile := filepath.Join(t.TempDir(), "keys")
	keys := encryption.NewKeyring(keyFile)
	if err := errors.Join(keys.Generate(), encryption.CreateKeyFile(keyFile, keys)); err != nil {
		t.Fatal(err)
	}
	for _, keyFile := range []string{"", keyFile} {
		server := serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) })
		l := Location{URIs: []string{server.URL + "/f"}, Backup: &Backup{Dir: filepath.Join(t.TempDir(), "new"), Agent: "a1", KeyFile: keyFile}}
		def, err := read(t, l, nil)
		if err != nil {
			t.Fatal(err)
		}
		server.Close()
		if _, err := read(t, l, nil); err == nil || !strings.Contains(err.Error(), "no backup") {
			t.Errorf("got %v, want no backup of what has not run", err)
		}
		def.Remote.Deployed(def.Files)
		if def, err = read(t, l, nil); err != nil || def.Files[0].Text != text {
			t.Errorf("got %q, %v; want the backup", def.Files, err)
		}
		if stored, _ := os.ReadFile(l.Backup.path()); bytes.Contains(stored, []byte(server.URL)) != (keyFile == "") {
			t.Errorf("with key file %q, the backup is %s", keyFile, stored)
		}
		l.URIs[0] += "2"
		if _, err := read(t, l, nil); err == nil || !strings.Contains(err.Error(), "another location") {
			t.Errorf("got %v, want the backup refused", err)
		}
	}
}

func TestAgentsWithOneNameKeepTheirBackupsInOneDirectory(t *testing.T) {
	b := &Backup{Dir: t.TempDir(), Agent: "a1"}
	for _, name := range []string{"web", "audit"} {
		if err := b.write([]deploy.File{{Name: name, Text: name}}); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"web", "audit"} {
		if files, _, err := b.read([]string{name}); err != nil || files[0].Text != name {
			t.Errorf("%s: got %v, %v; want its own backup", name, files, err)
		}
	}
}

func TestBackupFormat(t *testing.T) {
	b := &Backup{Dir: t.TempDir(), Agent: "a1"}
	for stored, want := range map[string]string{
		`{"version":1,"saved":"2026-01-02T03:04:05Z","files":[{"name":"f","data":"YSA9IGI="}]}`: "a = b",
		`{"version":2}`: "format 2", `{"vers`: "unexpected end", "": "damaged",
	} {
		if err := os.WriteFile(filepath.Join(b.Dir, ".a1.sluice-backup"), []byte(stored), 0o600); err != nil {
			t.Fatal(err)
		}
		if files, _, err := b.read([]string{"f"}); !strings.Contains(fmt.Sprint(files, err), want) {
			t.Errorf("%s: got %v, %v; want %q", stored, files, err, want)
		}
	}
	err := b.write([]deploy.File{{Text: "a1.channels.c1.encryption.activeKey = k"}})
	if left, _ := os.ReadDir(b.Dir); err == nil || len(left) > 0 {
		t.Errorf("got %v and %v, want no plain copy beside an encrypted store", err, left)
	}
}
