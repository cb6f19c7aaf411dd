package sink_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Of each commit, one directory's file is lost and the others are published. The directories
// share their partitions, and the node that finds out is not the one that wrote the file.
func TestTheRecordsOfALostUploadAreWrittenAgainAndNoOthers(t *testing.T) {
	tier.Slow(t)
	for code, status := range map[string]int{"NoSuchUpload": 404, "ConditionalRequestConflict": 409} {
		t.Run(code, func(t *testing.T) {
			server := s3test.Start(t)
			server.Use(t)
			completes := func(r *http.Request) bool { return r.Method == http.MethodPost && r.URL.Query().Has("uploadId") }
			failing := func(lost []string, status int, code string) {
				server.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
					if completes(r) && slices.ContainsFunc(lost, func(key string) bool { return strings.Contains(r.URL.Path, key) }) {
						s3test.Refuse(w, status, code)
						return
					}
					next.ServeHTTP(w, r)
				})
			}
			stored := func() []string { return linesIn(server) }
			l := newSerialLake(t)
			l.produce(6)
			settings := []string{"hdfs.path", "s3a://lake/%{offset}"}
			failing([]string{"/1/"}, 400, "Unavailable")
			n := l.start(settings...)
			l.written(n, 6)
			l.halt(n)
			lost := server.Uploads("")
			if held := n.Unpublished(); len(lost) != 1 || held != 2 {
				t.Fatalf("the uploads %q are left, with %d events held; want one with 2", lost, held)
			}

			failing(lost, status, code)
			l.produce(2)
			n = l.start(append(settings, "hdfs.rollCount", "1")...)
			l.until("all records are in the store", func() bool { return len(slices.Compact(stored())) == len(l.produced) })
			l.halt(n)
			if got := stored(); !slices.Equal(got, l.produced) || len(server.Uploads("")) > 0 {
				t.Errorf("the store has %q and the uploads %q, want %q", got, server.Uploads(""), l.produced)
			}
		})
	}
}

func linesIn(server *s3test.Server) (lines []string) {
	for key, content := range server.Objects("") {
		if !strings.HasPrefix(key, ".") {
			lines = append(lines, strings.Fields(string(content))...)
		}
	}
	return slices.Sorted(slices.Values(lines))
}

func TestALakeIsWrittenWithoutRightsToItsCheckpoint(t *testing.T) {
	tier.Slow(t)
	for _, denied := range []string{"HEAD GET", "PUT", "HEAD GET PUT"} {
		t.Run(denied, func(t *testing.T) {
			server := s3test.Start(t)
			server.Use(t)
			server.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				if strings.Contains(r.URL.Path, "/.sluice/") && strings.Contains(denied, r.Method) {
					s3test.Refuse(w, http.StatusForbidden, "AccessDenied")
					return
				}
				next.ServeHTTP(w, r)
			})
			l := newSerialLake(t)
			for run := range 3 {
				if run == 2 { // an outdated checkpoint may show now
					server.SetFault(nil)
				}
				l.produce(2)
				n := l.start("hdfs.path", "s3a://lake/%Y")
				l.written(n, 2)
				l.halt(n)
			}
			if got := linesIn(server); !slices.Equal(got, l.produced) {
				t.Errorf("the store has %q, want %q", got, l.produced)
			}
		})
	}
}
