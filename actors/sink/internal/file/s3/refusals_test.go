package s3_test

import (
	"context"
	"crypto/rand"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func inDir(dir string) func(*http.Request) bool {
	return func(r *http.Request) bool { return strings.Contains(r.URL.Path, "/"+dir+"/") }
}

// expectRefused sends an event to a directory that works, then to dir, and to the first again.
func (r *rig) expectRefused(dir string) {
	r.t.Helper()
	r.start().write("one")
	if err := r.try(dir, "odd", "odder"); err != nil {
		r.t.Fatal(err)
	}
	r.write("two")
	r.close()
	if r.expect("one", "two"); !slices.Equal(r.dead, []string{"odd", "odder"}) {
		r.t.Errorf("the dead letters are %q, want the events for %q", r.dead, dir)
	}
}

func TestEventsForARefusedKeyAreDeadLettersAndTheOthersFlow(t *testing.T) {
	b := fakeBucket(t)
	for name, fault := range map[string]s3test.Fault{
		"a bad name":      when(inDir("bad"), refusing(400, "XMinioInvalidResourceName")),
		"a denied prefix": when(inDir("bad"), refusing(403, "AccessDenied")),
		"one granted":     when(func(r *http.Request) bool { return !inDir("d")(r) }, refusing(403, "AccessDenied")),
	} {
		t.Run(name, func(t *testing.T) {
			b.setFault(fault)
			newRig(t, b).expectRefused("bad")
		})
	}
}

func TestMinIORefusesANameAndGrantsOnlyPutObject(t *testing.T) {
	tier.Full(t)
	peer := use(t, peers.StartMinIO(t))
	b := bucket{objects: peer.Files, uploads: peer.Uploads}
	newRig(t, b).expectRefused(". ")

	conf := t.TempDir()
	site := "<configuration><property><name>fs.s3a.aws.credentials.provider</name><value>AnonymousAWSCredentialsProvider</value></property></configuration>"
	if err := os.WriteFile(filepath.Join(conf, "core-site.xml"), []byte(site), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HADOOP_CONF_DIR", conf)
	r, event := newRig(t, b), large()
	r.prefix, r.properties["hdfs.path"] = "open/", "s3a://lake/%{dir}"
	r.start()
	for _, to := range [][2]string{{"open", "small"}, {"closed", "denied"}, {"open", event}} {
		if err := r.try(to[0], to[1]); err != nil {
			t.Fatal(err)
		}
	}
	r.close()
	if r.expect("small", event); !slices.Equal(r.dead, []string{"denied"}) {
		t.Errorf("the dead letters are %.20q", r.dead)
	}
}

func TestAFileRefusedAfterItWasStagedIsKeptAndStopsNoOther(t *testing.T) {
	b := fakeBucket(t)
	b.setFault(when(func(r *http.Request) bool { return isPut(r) && inDir("bad")(r) }, refusing(403, "AccessDenied")))
	r := newRig(t, b).start()
	want := []string{"kept", "closes"}
	if err := r.try("bad", want...); err != nil {
		t.Fatal(err)
	}
	r.until("the refusal is reported", func() bool { return strings.Contains(r.problem(), "AccessDenied") })
	r.until("further events for it are dead letters", func() bool {
		want = append(want, rand.Text(), rand.Text())
		r.write(want[len(want)-2])
		return r.try("bad", want[len(want)-1]) == nil && len(r.dead) > 0
	})
	r.abandon()
	b.setFault(nil)
	r.start().close()
	r.expect(want[:len(want)-1]...)
}

func TestStoresWithLessGetEachEventOnce(t *testing.T) {
	tier.Medium(t)
	b := fakeBucket(t)
	conditional := func(r *http.Request) bool { return r.Header.Get("If-None-Match") != "" }
	for caveat, fault := range map[string]s3test.Fault{
		"no HEAD":               when(func(r *http.Request) bool { return !writes(r) }, refusing(403, "AccessDenied")),
		"no conditional writes": when(conditional, refusing(501, "NotImplemented")),
	} {
		t.Run(caveat, func(t *testing.T) {
			b.setFault(fault)
			v := newRig(t, b).startAs(true).sink.(api.PartialVerifier)
			err := v.Verify(t.Context())
			if checked, _ := v.Verified(); err != nil || !strings.Contains(checked, caveat) {
				t.Errorf("Verify = %v, and it says %q", err, checked)
			}
			r, event := newRig(t, b), large()
			r.properties["hdfs.rollCount"] = "0"
			r.start().write("small")
			r.abandon()
			// As if the agent crashed between the upload and the removal of the staging file.
			again := newRig(t, b)
			again.cipher, again.state, again.staging = r.cipher, maps.Clone(r.state), filepath.Join(again.staging, "copy")
			if err := os.CopyFS(again.staging, os.DirFS(r.staging)); err != nil {
				t.Fatal(err)
			}
			r.start().write(event)
			r.close()
			again.start().close()
			r.expect("small", event)
		})
	}
}

func TestVerifyMakesTheRequestsThatCreateObjects(t *testing.T) {
	b := fakeBucket(t)
	for _, method := range []string{http.MethodPut, http.MethodPost} {
		b.setFault(when(func(r *http.Request) bool { return creates(r) && r.Method == method }, refusing(403, "AccessDenied")))
		r := newRig(t, b).startAs(true)
		if err := r.sink.(api.Verifier).Verify(t.Context()); err == nil {
			t.Errorf("Verify passes although the %s that creates an object is denied", method)
		}
		r.expect()
	}
}

func TestAConflictStartsTheMultipartUploadOver(t *testing.T) {
	tier.Medium(t)
	b, event := fakeBucket(t), large()
	var spoiled atomic.Value
	b.setFault(when(func(r *http.Request) bool {
		id := r.URL.Query().Get("uploadId")
		return creates(r) && (spoiled.CompareAndSwap(nil, id) || spoiled.Load() == id)
	}, refusing(409, "ConditionalRequestConflict")))
	r := newRig(t, b).start()
	r.write(event, "rolls")
	r.until("the object exists", func() bool { return len(b.objects(t, r.prefix)) > 0 && r.problem() == "" })
	r.close()
	r.expect(event, "rolls")
}

func TestAFrozenStoreShowsWithin20Seconds(t *testing.T) {
	b := fakeBucket(t)
	for name, freezes := range map[string]func(*http.Request) bool{"all": func(*http.Request) bool { return true }, "uploads": isPut} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var frozen atomic.Bool
				r := newRig(t, b)
				r.properties["hdfs.path"] = "s3a://lake/logs"
				r.wrap = func(http.RoundTripper) http.RoundTripper {
					return roundTripper(func(q *http.Request) (*http.Response, error) {
						if frozen.Load() && freezes(q) {
							<-q.Context().Done()
							return nil, context.Cause(q.Context())
						}
						w := httptest.NewRecorder()
						if q.Method == http.MethodHead {
							w.WriteHeader(http.StatusNotFound)
						}
						_, _ = io.WriteString(w, "<Result/>")
						return w.Result(), nil
					})
				}
				if problem := r.start().problem(); problem != "" {
					t.Fatal(problem)
				}
				if frozen.Store(true); name == "uploads" {
					r.write("one", "two")
				}
				time.Sleep(20 * time.Second)
				if problem := r.problem(); !strings.Contains(problem, "does not answer") {
					t.Errorf("the problem is %q", problem)
				}
				r.abandon()
			})
		})
	}
}
