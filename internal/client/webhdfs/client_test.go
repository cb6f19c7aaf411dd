package webhdfs

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func serve(t *testing.T, handler http.HandlerFunc) (address string) {
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// deadAddress is that of a server that has ended.
func deadAddress() string {
	s := httptest.NewServer(nil)
	s.Close()
	return s.Listener.Addr().String()
}

func reply(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func exception(name, message string) http.HandlerFunc {
	return reply(http.StatusForbidden, fmt.Sprintf(`{"RemoteException":{"exception":%q,"message":%q}}`, name, message))
}

func redirect(w http.ResponseWriter, r *http.Request, dataNode string) {
	http.Redirect(w, r, "http://"+dataNode+"/webhdfs/v1/f?delegation=SECRET", http.StatusTemporaryRedirect)
}

const aFile = `{"FileStatus":{"type":"FILE","length":7}}`

func clientOf(t *testing.T, scheme string, timeout time.Duration, nameNodes ...string) *Client {
	values := map[string]string{}
	for i, address := range nameNodes {
		values["dfs.ha.namenodes.ha"] += fmt.Sprint(",nn", i)
		values[fmt.Sprint("dfs.namenode.http-address.ha.nn", i)] = address
		values[fmt.Sprint("dfs.namenode.https-address.ha.nn", i)] = address
	}
	c, err := New(Config{URL: &url.URL{Scheme: scheme, Host: "ha"}, Hadoop: hadoopconf.Of(values), Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestCallsWaitForAStandbyToBecomeActive(t *testing.T) {
	tier.Medium(t)
	var calls atomic.Int64
	c := clientOf(t, "webhdfs", 0, deadAddress(), serve(t, func(w http.ResponseWriter, r *http.Request) {
		if calls.Add(1) == 1 {
			exception("StandbyException", "not in state standby")(w, r)
			return
		}
		reply(http.StatusOK, aFile)(w, r)
	}))
	if status, err := c.Stat(t.Context(), "/f"); err != nil || status.Size != 7 {
		t.Errorf("Stat = %+v, %v; want the file", status, err)
	}
}

func TestUploadsAvoidDeadDataNodesAndAreSentOnce(t *testing.T) {
	var uploads, redirects atomic.Int64
	dead := deadAddress()
	live := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		if uploads.Add(1) == 3 {
			panic(http.ErrAbortHandler) // the data may be in the file
		}
	})
	c := clientOf(t, "webhdfs", 0, serve(t, func(w http.ResponseWriter, r *http.Request) {
		if redirects.Add(1); r.URL.Query().Get("excludedatanodes") != "" {
			redirect(w, r, live)
			return
		}
		redirect(w, r, dead)
	}))
	if err := errors.Join(c.Append(t.Context(), "/f", []byte("a")), c.Append(t.Context(), "/f", []byte("b"))); err != nil || redirects.Load() != 3 {
		t.Errorf("two appends: %v after %d redirects, want success after 3", err, redirects.Load())
	}
	if err := c.Append(t.Context(), "/f", []byte("c")); err == nil || strings.Contains(err.Error(), "SECRET") || uploads.Load() != 3 {
		t.Errorf("an append without a reply: %v after %d uploads, want an error without the token after 3", err, uploads.Load())
	}
}

func TestOnlyHadoopCanSayThatAFileIsMissing(t *testing.T) {
	for _, c := range []struct {
		handler http.HandlerFunc
		want    string
		missing bool
	}{
		{exception("FileNotFoundException", "no\u009b0m file\n\tat Stack.trace"), ": no 0m file (FileNotFoundException)", true},
		{reply(http.StatusNotFound, "<html>"), "use the NameNode's HTTP port", false},
		{reply(http.StatusOK, "<html>"), "without a WebHDFS reply", false},
		{reply(http.StatusOK, "{}"), "without a WebHDFS reply", false},
		{reply(http.StatusUnauthorized, ""), "hdfs.kerberosPrincipal", false},
		{reply(http.StatusInternalServerError, ""), "HTTP 500", false},
	} {
		_, err := clientOf(t, "webhdfs", 0, serve(t, c.handler)).Stat(t.Context(), "/f")
		if !strings.Contains(fmt.Sprint(err), c.want) || errors.Is(err, fs.ErrNotExist) != c.missing {
			t.Errorf("error %q, want one with %q for which ErrNotExist is %t", err, c.want, c.missing)
		}
	}
}

func TestASilentServerCostsOneTimeout(t *testing.T) {
	var calls atomic.Int64
	c := clientOf(t, "webhdfs", 100*time.Millisecond, serve(t, func(_ http.ResponseWriter, r *http.Request) {
		calls.Add(1)
		<-r.Context().Done()
	}))
	for range 5 {
		if _, err := c.Stat(t.Context(), "/f"); !timedOut(err) {
			t.Fatalf("Stat: %v, want a timeout", err)
		}
	}
	if calls.Load() > 2 {
		t.Errorf("%d of 5 calls waited for the server", calls.Load())
	}
}

func TestListingsFollowTheirPages(t *testing.T) {
	c := clientOf(t, "webhdfs", 0, serve(t, func(w http.ResponseWriter, r *http.Request) {
		name := r.URL.Query().Get("startafter") + "+"
		reply(http.StatusOK, fmt.Sprintf(`{"DirectoryListing":{"remainingEntries":%d,"partialListing":{"FileStatuses":{"FileStatus":[{"pathSuffix":%q}]}}}}`, 3-len(name), name))(w, r)
	}))
	var names []string
	err := c.List(t.Context(), "/d", func(s FileStatus) error {
		names = append(names, s.Name)
		return nil
	})
	if got := strings.Join(names, " "); err != nil || got != "+ ++ +++" {
		t.Errorf("List = %q, %v; want three pages", got, err)
	}
}

func TestSWebHDFSTrustsHadoopsTruststoreAndNeverLeavesTLS(t *testing.T) {
	plain := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("data was sent without TLS") })
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { redirect(w, r, plain) }))
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	defer s.Close()
	dir := t.TempDir()
	t.Setenv("FLUME_CONF_DIR", dir)
	upload := func() string {
		return fmt.Sprint(clientOf(t, "swebhdfs", 0, s.Listener.Addr().String()).Append(t.Context(), "/f", []byte("a")))
	}
	if got := upload(); !strings.Contains(got, "certificate") {
		t.Errorf("without a truststore: %s, want the certificate refused", got)
	}
	store := filepath.Join(dir, "trust.pem")
	xml := `<configuration><property name="ssl.client.truststore.location" value="` + store + `"/></configuration>`
	if err := errors.Join(
		os.WriteFile(store, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}), 0o600),
		os.WriteFile(filepath.Join(dir, "ssl-client.xml"), []byte(xml), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	if got := upload(); !strings.Contains(got, "redirects from https to http") {
		t.Errorf("with a truststore: %s, want the redirect refused", got)
	}
}

func TestUmasks(t *testing.T) {
	for text, want := range map[string]string{"022": "22 true", "0077": "77 true", "u=rwx,g=rx,o=": "27 true", "a=rx": "222 true", "=rx": "222 true", "999": "0 false"} {
		if umask, ok := parseUmask(text); fmt.Sprintf("%o %t", umask, ok) != want {
			t.Errorf("parseUmask(%q) = %o %t, want %s", text, umask, ok, want)
		}
	}
}
