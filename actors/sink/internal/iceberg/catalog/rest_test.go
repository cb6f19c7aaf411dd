package catalog_test

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/topologies"
)

const (
	getConfig    = "GET /v1/config"
	getNamespace = "GET /v1/namespaces/default"
	getTable     = "GET /v1/namespaces/default/tables/t"
	postTable    = "POST /v1/namespaces/default/tables/t"
	postTables   = "POST /v1/namespaces/default/tables"
	postTokens   = "POST /v1/oauth/tokens"
)

// fake is a REST catalog with fixed answers.
type fake struct {
	*httptest.Server
	metadata string

	mu       sync.Mutex
	handlers map[string]http.HandlerFunc // by method and escaped path
	requests []string                    // each with its headers and body
}

func newFake(t *testing.T, start func(http.Handler) *httptest.Server) *fake {
	f := &fake{metadata: strings.ReplaceAll(read(t, "testdata/foreign.json"), "WAREHOUSE", t.TempDir()), handlers: map[string]http.HandlerFunc{}}
	f.answer(getConfig, 200, `{"defaults":{},"overrides":{}}`)
	f.answer(getTable, 200, `{"metadata":`+f.metadata+`}`)
	f.Server = start(f)
	t.Cleanup(f.Close)
	return f
}

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	f.mu.Lock()
	f.requests = append(f.requests, fmt.Sprintf("%s %s %v %s", r.Method, r.RequestURI, r.Header, body))
	handle := f.handlers[r.Method+" "+r.URL.EscapedPath()]
	f.mu.Unlock()
	w.Header().Set("Connection", "close")
	if handle == nil {
		http.Error(w, `{"error":{"type":"NoSuchNamespaceException","message":"none"}}`, http.StatusNotFound)
		return
	}
	handle(w, r)
}

func (f *fake) handle(route string, handler http.HandlerFunc) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.handlers[route] = handler
}

func (f *fake) answer(route string, status int, body string) {
	f.handle(route, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", f.URL+"/moved")
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	})
}

// wantRequests fails unless count requests have all of the texts.
func (f *fake) wantRequests(t *testing.T, count int, texts ...string) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	found := 0
	for _, request := range f.requests {
		matches := true
		for _, text := range texts {
			matches = matches && strings.Contains(request, text)
		}
		if matches {
			found++
		}
	}
	if found != count {
		t.Errorf("%d requests have %q, want %d:\n%s", found, texts, count, strings.Join(f.requests, "\n"))
	}
}

func TestATableIsFoundByItsUUIDOnAnyPageAndPastForbiddenOnes(t *testing.T) {
	f := newFake(t, httptest.NewServer)
	f.handle(getNamespace+"/tables", func(w http.ResponseWriter, r *http.Request) {
		page := `{"identifiers":[{"name":"dropped"},{"name":"secret"}],"next-page-token":"a b"}`
		if r.URL.Query().Get("pageToken") == "a b" {
			page = `{"identifiers":[{"name":"t"}],"next-page-token":null}`
		}
		_, _ = io.WriteString(w, page)
	})
	c := open(t, catalog.Config{URL: f.URL})
	_, err := c.Find(t.Context(), "another")
	if !errors.Is(err, catalog.ErrNoTable) {
		t.Errorf("the search for another UUID returned %v, want %v", err, catalog.ErrNoTable)
	}
	f.answer(getNamespace+"/tables/secret", 403, `{"error":{"message":"no"}}`)
	found, err := c.Find(t.Context(), load(t, c).UUID)
	if err != nil || found.Name != "t" {
		t.Errorf("the search returned %v and %v, want the table t", found, err)
	}
}

func TestNoTableIsFoundInANamespaceThatIsGone(t *testing.T) {
	_, err := open(t, catalog.Config{URL: newFake(t, httptest.NewServer).URL}).Find(t.Context(), "any")
	if !errors.Is(err, catalog.ErrNoTable) {
		t.Errorf("the search returned %v, want %v", err, catalog.ErrNoTable)
	}
}

func TestOnlyA409IsAConflictAndNoCommitIsSentTwice(t *testing.T) {
	f := newFake(t, httptest.NewServer)
	c := open(t, catalog.Config{URL: f.URL, Headers: http.Header{"Idempotency-Key": {"1"}}})
	table := load(t, c)
	statuses := []int{409, 200, 307, 400, 401, 429, 500, 502, 503, 504, 0}
	for _, status := range statuses {
		f.answer(postTable, status, `{"error":{"message":"no"}}`)
		if status == 0 {
			f.handle(getTable, func(w http.ResponseWriter, _ *http.Request) { w.Header().Del("Connection") })
			_, _ = c.Load(t.Context(), "t") // net/http repeats a request only on a connection that it has used before
			f.handle(postTable, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
		}
		if _, err := c.Commit(t.Context(), table, appendTo(table)); err == nil || errors.Is(err, catalog.ErrConflict) != (status == 409) {
			t.Errorf("status %d: got %v", status, err)
		}
	}
	f.wantRequests(t, len(statuses), "POST ", `"min-snapshots-to-keep":2`)
	f.wantRequests(t, 0, "/moved")
	f.wantRequests(t, 0, `"ref":"audit"`)
	_, _ = c.Commit(t.Context(), table, catalog.Change{Expire: []int64{9007199254740995}})
	f.wantRequests(t, 1, `{"ref":"audit","snapshot-id":9007199254740993,`, `"snapshot-ids":[9007199254740995]`)
}

func TestTheCatalogsConfigurationGivesThePaths(t *testing.T) {
	f := newFake(t, httptest.NewServer)
	f.answer(getConfig, 200, `{"defaults":{"prefix":"no"},"overrides":{"prefix":"arn%3Ax%2Fy","uri":"`+f.URL+`/moved/"}}`)
	const namespaces = "/moved/v1/arn%3Ax%2Fy/namespaces"
	f.answer("POST "+namespaces, 409, "")
	f.answer("POST "+namespaces+"/a%1Fb%2Bc/tables", 200, `{"config":{"a":"b"},"metadata":`+f.metadata+`}`)
	create(t, open(t, catalog.Config{URL: f.URL + "/", Warehouse: "my lake", Namespace: "a.b+c", Location: "s3://lake/w/", Token: "T"}), nil)
	f.wantRequests(t, 1, "/v1/config?warehouse=my%20lake ")
	f.wantRequests(t, 1, `"namespace":["a","b+c"]`)
	f.wantRequests(t, 1, `"location":"s3://lake/w/a/b+c/t"`, `"format-version":"2"`, "Bearer T", "vended-credentials")
}

func TestGlueGetsSignaturesAndALocation(t *testing.T) {
	s3test.Start(t).Use(t)
	f := newFake(t, httptest.NewServer)
	f.answer(getNamespace, 200, "{}")
	f.answer(postTables, 200, `{"metadata":`+f.metadata+`}`)
	create(t, open(t, catalog.Config{URL: f.URL, Warehouse: "s3://lake/w", SigningName: "glue", SigningRegion: "eu-west-1"}), nil)
	f.wantRequests(t, 0, "warehouse=")
	f.wantRequests(t, 1, `"location":"s3://lake/w/default/t"`, "/eu-west-1/glue/aws4_request")
}

func TestTokensAreRenewedInTimeAndAfterARefusal(t *testing.T) {
	f, provider := newFake(t, httptest.NewServer), newFake(t, httptest.NewServer)
	grant := func(token string) { provider.answer(postTokens, 200, `{"expires_in":600,"access_token":"`+token+`"}`) }
	synctest.Test(t, func(t *testing.T) {
		c := open(t, catalog.Config{
			URL: f.URL, Credential: "id:a:b", Scope: "all", TokenEndpoint: provider.URL + "/v1/oauth/tokens", Headers: http.Header{"Realm": {"r"}},
		})
		loadAfter := func(d time.Duration) {
			<-time.After(d)
			load(t, c)
		}
		grant("first")
		loadAfter(0)
		provider.answer(postTokens, 503, "")
		loadAfter(6 * time.Minute)
		f.wantRequests(t, 2, getTable, "Bearer first", "Realm:[r]")
		grant("second")
		loadAfter(3 * time.Minute)
		grant("third")
		f.answer(getTable, 401, `{"error":{"message":"no"}}`)
		_, err := c.Load(t.Context(), "t")
		wantError(t, err, "401", "catalog.credential")
	})
	f.wantRequests(t, 2, "Bearer second")
	f.wantRequests(t, 1, "Bearer third")
	provider.wantRequests(t, 4, "client_id=id&client_secret=a%3Ab&grant_type=client_credentials&scope=all")
	provider.wantRequests(t, 0, "Realm")
}

func TestAnOldTableUsesTheNewestVendedKeys(t *testing.T) {
	store, f := s3test.Start(t), newFake(t, httptest.NewServer)
	s3test.Isolate(t, store.URL)
	store.SetFault(func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		w.Header().Set("Connection", "close") // an idle connection would stop the bubble's clock
		store.ServeHTTP(w, r)
	})
	vend := func(token string) {
		f.answer(getTable, 200, fmt.Sprintf(`{"metadata":%s,"config":{"s3.session-token":"general"},"storage-credentials":[
			{"prefix":"s3://lake/t","config":{"s3.access-key-id":%q,"s3.secret-access-key":"s","s3.session-token":%q,"s3.session-token-expires-at-ms":"%d"}},
			{"prefix":"s3","config":{"s3.session-token":"shorter"}}]}`, f.metadata, s3test.AccessKey, token, time.Now().Add(time.Hour).UnixMilli()))
	}
	synctest.Test(t, func(t *testing.T) {
		c := open(t, catalog.Config{URL: f.URL})
		vend("first")
		old := load(t, c)
		wantToken := func(want string) {
			t.Helper()
			must(t, old.Files.Replace(t.Context(), "s3a://lake/t/f", []byte("x")))
			if got := store.Header("t/f").Get("X-Amz-Security-Token"); got != want {
				t.Errorf("wrote with the token %q, want %q", got, want)
			}
		}
		vend("second")
		wantToken("first")
		load(t, c)
		wantToken("second")
		f.answer(getTable, 503, "")
		<-time.After(31 * time.Minute)
		wantToken("second")
		vend("third")
		<-time.After(2 * time.Minute)
		wantToken("third")
	})
}

func TestCheckSaysWhatToCorrect(t *testing.T) {
	s3test.Start(t).Use(t)
	const secret = "a-secret-token"
	inMissingBucket := strings.ReplaceAll(read(t, "testdata/foreign.json"), "file:WAREHOUSE", "s3://other")
	for _, c := range []struct {
		route      string
		status     int
		body, want string
	}{
		{getConfig, 404, "<html>", "ends before /v1"},
		{getConfig, 200, "<html>", "ends before /v1"},
		{getConfig, 301, "", "final URL"},
		{getConfig, 404, `{"error":{"message":"no such\nwarehouse"}}`, "(no such warehouse); check catalog, and that warehouse"},
		{getConfig, 403, `{"message":"bad: ` + secret + `"}`, "(bad: ***); check the sink's credentials"},
		{getNamespace, 401, "", "catalog.token"},
		{getNamespace, 404, "<html>", "ends before /v1"},
		{postTables, 200, `{"metadata":` + inMissingBucket + `}`, "create the bucket"},
		{getNamespace, 403, "", ""},
		{postTables, 400, `{"message":"no staging"}`, ""},
	} {
		f := newFake(t, httptest.NewServer)
		f.answer(c.route, c.status, c.body)
		err := open(t, catalog.Config{URL: f.URL, Token: secret}).Check(t.Context())
		if c.want == "" {
			must(t, err)
		} else {
			wantError(t, err, c.want)
		}
	}
}

func TestACatalogIsTrustedThroughItsCAFile(t *testing.T) {
	f := newFake(t, httptest.NewTLSServer)
	wantError(t, open(t, catalog.Config{URL: f.URL}).Check(t.Context()), "catalog.caFile")
	file := t.TempDir() + "/ca.pem"
	must(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: f.Certificate().Raw}), 0o600))
	load(t, open(t, catalog.Config{URL: f.URL, CAFile: file}))
}

func TestMistakesInTheSettingsNameTheirPlace(t *testing.T) {
	for settings, want := range map[string]string{
		"":                                     "warehouse: name the directory",
		"warehouse=lake":                       "warehouse: want an absolute path",
		"warehouse=gs://lake":                  "warehouse: want file:",
		"warehouse=s3://id:SECRET@lake":        "warehouse: a location must not hold credentials",
		"warehouse=/lake namespace=a..b":       "namespace: want names",
		"warehouse=/lake catalog.token=SECRET": "catalog.token: needs catalog",
		"catalog=https://id:SECRET@localhost":  "catalog: want http",
		"catalog=http://localhost catalog.token=SECRET catalog.credential=SECRET": "set only one",
		"catalog=http://localhost catalog.header.a:b=SECRET":                      "catalog.header.a:b: want a name",
	} {
		values := map[string]topologies.Value{}
		for setting := range strings.FieldsSeq(settings) {
			name, text, _ := strings.Cut(setting, "=")
			values[name] = topologies.Value{Text: text}
		}
		s := topologies.NewSettings(nil, "sink", values)
		catalog.ReadConfig(s)
		if err := s.Err(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: got %v, want %q", settings, err, want)
		}
	}
}
