// Package s3test is an in-process S3 server with one bucket, for fast tests and for
// faults. It checks the access key and Content-MD5, but not the signature.
package s3test

import (
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// What the server knows.
const (
	Bucket    = "lake"
	AccessKey = "test-key"
	SecretKey = "test-secret"
)

// Fault handles a request in the place of the server, to which it may pass it on.
type Fault func(w http.ResponseWriter, r *http.Request, server http.Handler)

// Server is a running store.
type Server struct {
	URL   string
	fault atomic.Pointer[Fault]

	mu      sync.Mutex
	objects map[string]object
	uploads map[string]*upload // by ID
}

type object struct {
	data     []byte
	header   http.Header // of the request that created it
	modified time.Time
}

type upload struct {
	key    string
	header http.Header
	parts  map[int][]byte
}

// Start runs a server until the test ends.
func Start(t testing.TB) *Server {
	s := &Server{objects: map[string]object{}, uploads: map[string]*upload{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fault := s.fault.Load(); fault != nil && *fault != nil {
			(*fault)(w, r, s)
			return
		}
		s.ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	s.URL = server.URL
	return s
}

// Isolate hides the machine's AWS and Hadoop settings from the test, and sends whatever
// is not configured otherwise, STS included, to endpoint.
func Isolate(t testing.TB, endpoint string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "HADOOP_") || name == "FLUME_CONF_DIR" {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("AWS_ENDPOINT_URL", endpoint)
}

// Use points the AWS variables at the server.
func (s *Server) Use(t testing.TB) {
	Isolate(t, s.URL)
	t.Setenv("AWS_ACCESS_KEY_ID", AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", SecretKey)
}

// SetFault makes fault handle all requests; nil ends that.
func (s *Server) SetFault(fault Fault) { s.fault.Store(&fault) }

// Refuse writes an S3 error.
func Refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused by the test server</Message></Error>", code)
}

// Put stores an object, as another client would.
func (s *Server) Put(key string, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[key] = object{data: data, modified: time.Now()}
}

// Objects returns the contents of the objects below prefix, by key.
func (s *Server) Objects(prefix string) map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	contents := map[string][]byte{}
	for key, o := range s.objects {
		if strings.HasPrefix(key, prefix) {
			contents[key] = o.data
		}
	}
	return contents
}

// Header returns the header of the request that created an object.
func (s *Server) Header(key string) http.Header {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.objects[key].header
}

// Uploads returns the keys of the unfinished uploads below prefix, without a sink's empty probes.
func (s *Server) Uploads(prefix string) (keys []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.uploads {
		if strings.HasPrefix(u.key, prefix) && !strings.Contains(u.key, ".sluice-probe") {
			keys = append(keys, u.key)
		}
	}
	return keys
}

// ServeHTTP answers a request without a fault.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	query := r.URL.Query()
	s.mu.Lock()
	defer s.mu.Unlock()
	switch sum := r.Header.Get("Content-MD5"); {
	case err != nil || sum != "" && sum != base64.StdEncoding.EncodeToString(digest(body)):
		Refuse(w, http.StatusBadRequest, "BadDigest")
	case !strings.Contains(r.Header.Get("Authorization"), "Credential="+AccessKey+"/"):
		Refuse(w, http.StatusForbidden, "InvalidAccessKeyId")
	case bucket != Bucket:
		Refuse(w, http.StatusNotFound, "NoSuchBucket")
	case key == "" && query.Has("uploads"):
		s.listUploads(w, query.Get("prefix"))
	case key == "" && query.Has("delete"):
		s.deleteObjects(w, body)
	case key == "":
		s.listObjects(w, query.Get("prefix"), query.Get("delimiter"))
	case query.Has("uploads"):
		id := rand.Text()
		s.uploads[id] = &upload{key, r.Header, map[int][]byte{}}
		reply(w, "<UploadId>"+id+"</UploadId>")
	case query.Has("uploadId"):
		s.serveUpload(w, r, body)
	default:
		s.serveObject(w, r, key, body)
	}
}

func digest(data []byte) []byte {
	sum := md5.Sum(data)
	return sum[:]
}

func etag(data []byte) string { return fmt.Sprintf(`"%x"`, digest(data)) }

func reply(w http.ResponseWriter, elements string) {
	_, _ = io.WriteString(w, "<Result>"+elements+"</Result>")
}

func escaped(text string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(text))
	return b.String()
}

func (s *Server) listObjects(w http.ResponseWriter, prefix, delimiter string) {
	var entries []string
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		rest, below := strings.CutPrefix(key, prefix)
		if dir, _, nested := strings.Cut(rest, "/"); below && nested && delimiter != "" {
			entries = append(entries, "<CommonPrefixes><Prefix>"+escaped(prefix+dir)+"/</Prefix></CommonPrefixes>")
		} else if o := s.objects[key]; below {
			entries = append(entries, fmt.Sprintf("<Contents><Key>%s</Key><Size>%d</Size><ETag>%s</ETag><LastModified>%s</LastModified></Contents>",
				escaped(key), len(o.data), etag(o.data), o.modified.UTC().Format(time.RFC3339)))
		}
	}
	reply(w, strings.Join(slices.Compact(entries), ""))
}

func (s *Server) listUploads(w http.ResponseWriter, prefix string) {
	var entries string
	for id, u := range s.uploads {
		if strings.HasPrefix(u.key, prefix) {
			entries += "<Upload><Key>" + escaped(u.key) + "</Key><UploadId>" + id + "</UploadId></Upload>"
		}
	}
	reply(w, entries)
}
