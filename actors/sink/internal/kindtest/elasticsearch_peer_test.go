package kindtest_test

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/security/keystores"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// server is a real peer, with what an administrator does to it.
type server struct {
	t            *testing.T
	url          string
	trust, admin props
	client       *http.Client
}

func startServer(t *testing.T, name string) *server {
	tier.Full(t)
	p := peers.Start(t, name)
	s := &server{t: t, url: p.Values["url"], client: &http.Client{}}
	if path := p.Values["truststore"]; path != "" {
		roots, err := keystores.LoadTruststore(path, "")
		if err != nil {
			t.Fatal(err)
		}
		s.client.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
		s.trust, s.admin = props{"truststore": path}, props{"username": p.Values["user"], "password": p.Values["password"]}
	}
	t.Cleanup(s.client.CloseIdleConnections)
	return s
}

func (s *server) do(method, path, body string) string {
	s.t.Helper()
	req, err := http.NewRequest(method, s.url+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.SetBasicAuth(s.admin["username"], s.admin["password"])
	resp, err := s.client.Do(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode/100 != 2 {
		s.t.Fatalf("%s %s: %s %s %v", method, path, resp.Status, text, err)
	}
	return string(text)
}

// sink writes as the administrator to a new index.
func (s *server) sink() (*subject, string) {
	index := "t-" + strings.ToLower(rand.Text())
	return s.sinkAs(s.admin, index), index
}

func (s *server) sinkAs(user props, index string) *subject {
	return newSink(s.t, s.url, s.trust, user, props{"indexName": index, "indexNameBuilder": "simple"})
}

func (s *server) mustCount(index string, want int) {
	s.t.Helper()
	s.do("POST", "/"+index+"/_refresh", "")
	mustContain(s.t, s.do("GET", "/"+index+"/_count", ""), fmt.Sprintf(`"count":%d,`, want))
}

func (s *subject) mustNotVerify(words ...string) {
	s.t.Helper()
	_, _, err := s.verify()
	mustContain(s.t, err, words...)
}

func TestAgainstOpenSearch(t *testing.T) {
	s := startServer(t, "opensearch")
	s.tryFaults()

	k, index := s.sink() // the peer takes 1 MB at most
	bodies := strings.Fields(strings.Repeat(strings.Repeat("x", 100_000)+" ", 25) + strings.Repeat("y", 2<<20))
	k.mustDeliver(batchOf(t, bodies...))
	s.mustCount(index, 25)
	mustContain(t, k.dead, "yyy: too_large")

	k, index = s.sink()
	s.do("PUT", "/_index_template/"+index, `{"index_patterns":["`+index+`"],"data_stream":{}}`)
	k.mustDeliver(batchOf(t, "one"))
	k.mustDeliver(batchOf(t, "one", "two"))
	s.mustCount(index, 2)
}

func TestAgainstElasticsearch(t *testing.T) {
	s := startServer(t, "elasticsearch")
	s.tryFaults()

	k, index := s.sink()
	checked, unchecked, err := k.verify()
	if mustContain(t, checked, "the user may write"); unchecked != "the server's product and version" || err != nil { // the peer has no GET /
		t.Errorf("Verify left %q unchecked, error %v", unchecked, err)
	}
	wrong := s.sinkAs(props{"username": "admin", "password": "wrong"}, index)
	wrong.mustFail(batchOf(t, "one"), "HTTP 401", "check username and password")
	wrong.mustNotVerify("HTTP 401")
	newSink(t, s.url, s.admin).mustNotVerify("set truststore")
	newSink(t, strings.Replace(s.url, "https", "http", 1)).mustNotVerify("write https://")

	key := func(privileges string) props {
		var answer struct{ Encoded string }
		text := s.do("POST", "/_security/api_key", `{"name":"k","role_descriptors":{"r":{"indices":[{"names":["`+index+`"],"privileges":[`+privileges+`]}]}}}`)
		if err := json.Unmarshal([]byte(text), &answer); err != nil {
			t.Fatal(err)
		}
		return props{"apiKey": answer.Encoded}
	}
	reader := s.sinkAs(key(`"read"`), index)
	reader.mustNotVerify("may not write to index " + index)
	reader.mustFail(batchOf(t, "one"), "security_exception", "grant the privileges")

	writer := s.sinkAs(key(`"index","create_index"`), index)
	if _, _, err := writer.verify(); err != nil {
		t.Errorf("Verify with the documented privileges: %v", err)
	}
	writer.mustDeliver(batchOf(t, "one"))

	appendOnly := key(`"create_doc","auto_configure"`)
	s.sinkAs(appendOnly, index).mustNotVerify("set opType = create")
	appendOnly["opType"] = "create"
	s.sinkAs(appendOnly, index).mustDeliver(batchOf(t, "one", "two"))
	s.mustCount(index, 2)
}

// tryFaults checks that the sink reads this server's errors as the fast tests assume.
func (s *server) tryFaults() {
	t := s.t
	setting := func(name, value string) { s.do("PUT", "/_cluster/settings", `{"persistent":{"`+name+`":`+value+`}}`) }
	k, index := s.sink()
	if _, _, err := k.verify(); err != nil || strings.Contains(s.do("GET", "/_cat/indices", ""), index) {
		t.Errorf("Verify failed (%v) or created the index", err)
	}
	batch := batchOf(t, "text", `{"an":"object"}`, "\xff\n\"") // the first maps @message as text

	setting("action.auto_create_index", "false")
	k.mustFail(batch, "index_not_found_exception", "create the index")
	k.mustNotVerify("action.auto_create_index is false")
	setting("action.auto_create_index", "null")

	k.mustDeliver(batch)
	k.mustDeliver(batch)
	s.mustCount(index, 2)
	mustContain(t, k.dead, `{"an":"object"}`, "parsing_exception", "@message")
	mustContain(t, s.do("GET", "/"+index+"/_mapping", ""), `"@timestamp":{"type":"date"}`)

	s.do("PUT", "/"+index+"/_settings", `{"index.blocks.write":true}`)
	k.mustFail(batch, "cluster_block_exception", "remove the block")
	k.mustNotVerify("index.blocks.write")
	s.do("PUT", "/"+index+"/_settings", `{"index.blocks.write":null}`)

	s.do("PUT", "/"+index+"/_settings", `{"index.default_pipeline":"absent"}`)
	k.mustFail(batch, "pipeline with id")
	s.do("PUT", "/"+index+"/_settings", `{"index.default_pipeline":null}`)

	s.do("POST", "/"+index+"/_close", "")
	k.mustFail(batch, "open the index")
	k.mustNotVerify("is closed")
	s.do("POST", "/"+index+"/_open", "")

	daily := newSink(t, s.url, s.trust, s.admin, props{"indexName": index})
	late := eventOf(t, "late", "timestamp", "1577934245000")
	daily.mustDeliver(late)
	s.do("PUT", "/"+index+"-2020-01-02/_settings", `{"index.blocks.write":true}`)
	daily.mustDeliver(late)
	mustContain(t, daily.dead, "late: cluster_block_exception")
	s.mustCount(index+"-*", 1) // the probe is no document
	s.do("PUT", "/"+index+"-*/_settings", `{"index.blocks.write":true}`)
	daily.mustFail(late, "remove the block")

	other, _ := s.sink()
	setting("cluster.max_shards_per_node", "1")
	other.mustFail(batch, "shards open")
	setting("cluster.max_shards_per_node", "null")

	s.do("PUT", "/"+index+"/_alias/"+index+"-alias", `{"is_write_index":false}`)
	s.sinkAs(s.admin, index+"-alias").mustFail(batch, "no write index")
}
