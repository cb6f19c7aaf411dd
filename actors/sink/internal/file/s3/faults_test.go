package s3_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/fixture"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

func refusing(status int, code string) s3test.Fault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { s3test.Refuse(w, status, code) }
}

func hangingUp(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) }

func silent(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
	_, _ = io.Copy(io.Discard, r.Body) // else the server does not notice that the client has left
	<-r.Context().Done()
}

// when limits a fault to some requests.
func when(match func(*http.Request) bool, fault s3test.Fault) s3test.Fault {
	return func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if match(r) {
			fault(w, r, server)
		} else {
			server.ServeHTTP(w, r)
		}
	}
}

func isPut(r *http.Request) bool { return r.Method == http.MethodPut }

func writes(r *http.Request) bool { return isPut(r) || r.Method == http.MethodPost }

// creates is true of the request that makes an object appear.
func creates(r *http.Request) bool {
	return r.Method == http.MethodPost && r.URL.Query().Has("uploadId") || isPut(r) && !r.URL.Query().Has("uploadId")
}

func keyOf(r *http.Request) string { return strings.TrimPrefix(r.URL.Path, "/"+s3test.Bucket+"/") }

func TestAFailingStoreIsNamedAndHoldsTheEventsBack(t *testing.T) {
	tier.Long(t)
	onBothStores(t, func(t *testing.T, b bucket) {
		for name, test := range map[string]struct {
			fault s3test.Fault
			want  string
		}{
			"down":            {hangingUp, "check that the S3 store is up"},
			"silent":          {silent, "timeout: no response within 1s"},
			"500":             {refusing(500, "InternalError"), "HTTP 500"},
			"503":             {refusing(503, "SlowDown"), "HTTP 503"},
			"full":            {when(isPut, refusing(507, "XMinioStorageFull")), "free space in the S3 store"},
			"over quota":      {when(isPut, refusing(403, "QuotaExceeded")), "raise the quota"},
			"read-only":       {when(writes, refusing(403, "AccessDenied")), "AccessDenied"},
			"revoked":         {refusing(403, "AccessDenied"), "AccessDenied"},
			"no such feature": {when(isPut, refusing(501, "NotImplemented")), "check that the S3 store supports"},
		} {
			t.Run(name, func(t *testing.T) {
				r := newRig(t, b)
				if r.properties["hdfs.closeTries"] = "1"; name == "silent" {
					r.properties["hdfs.callTimeout"] = "1000"
				}
				r.start().until("it delivers", func() bool { return r.try("d", "one") == nil })
				b.setFault(test.fault)
				// This closes the first file, and is refused if that upload fails before the next file is begun.
				refused := r.try("d", "two")
				if refused != nil && !errors.Is(refused, api.ErrUnavailable) {
					t.Fatal(refused)
				}
				r.until("the problem is "+test.want, func() bool { return strings.Contains(r.problem(), test.want) })
				r.until("the upload has failed", func() bool { return r.logged("upload to S3 failed") })
				if err := r.try("d", "three"); !errors.Is(err, api.ErrUnavailable) {
					t.Errorf("Deliver = %v, want ErrUnavailable", err)
				}
				b.setFault(nil)
				if refused != nil {
					r.until("it takes the refused event", func() bool { return r.try("d", "two") == nil })
				}
				r.until("it delivers again", func() bool { return r.try("d", "three") == nil })
				r.until("the problem is gone", func() bool { return r.problem() == "" })
				r.close()
				if r.expect("one", "two", "three"); len(r.dead) > 0 {
					t.Errorf("an outage made dead letters of %q", r.dead)
				}
			})
		}
	})
}

func TestWrongSettingsAreNamedBeforeAnythingIsStaged(t *testing.T) {
	onBothStores(t, func(t *testing.T, b bucket) {
		for path, want := range map[string]string{
			"s3a://missing/logs":              "NoSuchBucket",
			"s3n://wrong:hush-hush@lake/logs": "check the credentials from the URL",
		} {
			r := newRig(t, b)
			r.properties["hdfs.path"] = path
			err := r.start().try("d", "one")
			if !errors.Is(err, api.ErrUnavailable) || !strings.Contains(err.Error(), want) || !strings.Contains(r.problem(), want) {
				t.Errorf("%s: Deliver = %v and problem %q, want %q in both", path, err, r.problem(), want)
			}
			if verified := r.sink.(api.Verifier).Verify(t.Context()); verified == nil || !strings.Contains(verified.Error(), want) {
				t.Errorf("%s: Verify = %v, want %q", path, verified, want)
			}
			if strings.Contains(r.problem(), "hush") || r.logged("hush") {
				t.Errorf("the secret key is in the problem %q or the log", r.problem())
			}
			r.close()
			r.expect()
		}
	})
}

func TestVerifyNeedsWriteAccessAndLeavesNothing(t *testing.T) {
	onBothStores(t, func(t *testing.T, b bucket) {
		r := newRig(t, b).startAs(true)
		if err := r.sink.(api.Verifier).Verify(t.Context()); err != nil {
			t.Error(err)
		}
		b.setFault(when(isPut, refusing(403, "AccessDenied")))
		if err := r.sink.(api.Verifier).Verify(t.Context()); err == nil || !strings.Contains(err.Error(), "PutObject") {
			t.Errorf("Verify without write access = %v", err)
		}
		b.setFault(nil)
		r.expect()
	})
}

// Each request in turn takes effect, but its response is lost.
func TestALostResponseRepeatsNothing(t *testing.T) {
	tier.Long(t)
	onBothStores(t, func(t *testing.T, b bucket) {
		for _, event := range []string{"small", large()} {
			for step, lost := int64(1), true; lost; step++ {
				var requests, created atomic.Int64
				b.setFault(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
					response := httptest.NewRecorder()
					server.ServeHTTP(response, r)
					if creates(r) && isPut(r) && response.Code == http.StatusOK {
						created.Add(1)
					}
					if requests.Add(1) == step {
						panic(http.ErrAbortHandler)
					}
					maps.Copy(w.Header(), response.Header())
					w.WriteHeader(response.Code)
					_, _ = response.Body.WriteTo(w)
				})
				r := newRig(t, b).start()
				r.write(event)
				r.close()
				lost = requests.Load() >= step
				if r.expect(event); created.Load() > 1 || t.Failed() {
					t.Fatalf("response %d lost: %d puts succeeded", step, created.Load())
				}
			}
		}
	})
}

func TestACrashAtAnyRequestLeavesNoMultipartUpload(t *testing.T) {
	tier.Long(t)
	onBothStores(t, func(t *testing.T, b bucket) {
		event := large()
		for step, crashed := int64(3), true; crashed; step++ { // two steps are the ping
			var steps atomic.Int64
			r := newRig(t, b)
			r.properties["hdfs.path"] = "s3a://lake/" + r.prefix // which is not probed
			r.wrap = crashing(func() error {
				if steps.Add(1) >= step {
					return errNoRetry
				}
				return nil
			})
			r.start().write(event)
			r.close()
			if crashed, r.wrap = steps.Load() >= step, nil; !crashed && step < 12 {
				t.Errorf("only %d steps were tried", step)
			}
			r.start().close()
			if r.expect(event); t.Failed() {
				t.Fatalf("after a crash at step %d", step)
			}
		}
	})
}

func TestAnotherWritersObjectIsNeverReplaced(t *testing.T) {
	tier.Medium(t)
	onBothStores(t, func(t *testing.T, b bucket) {
		isHead := func(r *http.Request) bool { return r.Method == http.MethodHead }
		for name, test := range map[string]struct {
			event  string
			before func(*http.Request) bool
		}{"there before": {"small", isHead}, "racing a put": {"small", creates}, "racing an upload": {large(), creates}} {
			t.Run(name, func(t *testing.T) {
				var first sync.Once
				var taken string
				b.setFault(when(test.before, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
					first.Do(func() { taken = keyOf(r); b.put(t, taken, []byte("theirs")) })
					server.ServeHTTP(w, r)
				}))
				r := newRig(t, b)
				r.unconditional = name == "there before" // as on a store that ignores If-None-Match
				r.start().write(test.event)
				r.close()
				r.expect("theirs", test.event)
				for key, content := range b.objects(t, r.prefix) {
					if !strings.HasSuffix(key, ".txt") || strings.HasSuffix(taken, key) != (string(content) == "theirs") {
						t.Errorf("%s holds %.20q; %s was taken", key, content, taken)
					}
				}
			})
		}
	})
}

func TestAnyHeaderValueMakesAKeyThatTheStoreAccepts(t *testing.T) {
	b := fakeBucket(t)
	r := newRig(t, b)
	r.properties["hdfs.path"] += strings.Repeat("/%{dir}", 5)
	r.start()
	var events []string
	for _, dir := range []string{"a b+c%2F?&#", "\xff\xfe", "../../x", strings.Repeat("x", 250), strings.Repeat("ü", 125)} {
		events = append(events, rand.Text())
		if err := r.try(dir, events[len(events)-1]); err != nil {
			t.Fatal(err)
		}
	}
	r.close()
	r.expect(events...)
	for key := range b.objects(t, r.prefix) {
		if len(key) > s3.MaxKeyBytes || !utf8.ValidString(key) || !strings.HasSuffix(key, ".txt") || strings.Contains(key, "/../") {
			t.Errorf("bad key %q", key)
		}
	}
}

func TestTheSinkWaitsAtItsBacklogLimit(t *testing.T) {
	b := fakeBucket(t)
	release := make(chan struct{})
	b.setFault(when(isPut, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		<-release
		server.ServeHTTP(w, r)
	}))
	r := newRig(t, b)
	r.backlogFiles = 2
	r.start().write("1", "2", "3")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	slab := fixture.OneRecord(t, "dir", "d")
	if err := r.sink.Deliver(ctx, &api.Batch{Views: []record.View{slab.View()}}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Deliver at the limit = %v, want it to wait", err)
	}
	close(release)
	r.write("4")
	r.close()
	r.expect("1", "2", "3", "4")
}

func TestStoppingAbortsTheUploadAndTheNextRunRepeatsIt(t *testing.T) {
	tier.Medium(t)
	b, event := fakeBucket(t), large()
	sending := make(chan struct{}, 2)
	b.setFault(when(isPut, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		sending <- struct{}{}
		silent(w, r, server)
	}))
	r := newRig(t, b).start()
	r.write(event, "next")
	<-sending
	r.abandon()
	if left := b.uploads(t, r.prefix); len(left) > 0 || !r.logged("not uploaded yet") {
		t.Errorf("uploads left: %q; log:\n%s", left, &r.log)
	}
	b.setFault(nil)
	r.start().close()
	r.expect(event, "next")
}

func TestAFullVolumeClosesTheFilesSoThatTheirUploadMakesRoom(t *testing.T) {
	r := newRig(t, fakeBucket(t))
	full := errors.New("volume is full")
	r.properties["hdfs.rollCount"] = "0"
	r.admit = func(int) error {
		if len(names(t, r.staging)) > 0 {
			return full
		}
		return nil
	}
	r.start().write("one")
	if err := r.try("d", "two"); !errors.Is(err, full) {
		t.Fatalf("Deliver = %v, want %v", err, full)
	}
	r.until("there is room", func() bool { return r.try("d", "two") == nil })
	r.close()
	r.expect("one", "two")
}

func TestALostStagingFileIsReportedAndBlocksNothing(t *testing.T) {
	for _, crash := range []bool{false, true} {
		r := newRig(t, fakeBucket(t))
		r.properties["hdfs.rollCount"] = "0"
		r.start().write("lost")
		if err := os.RemoveAll(r.staging); err != nil {
			t.Fatal(err)
		}
		if crash {
			r.abandon()
			r.start()
		}
		r.write("kept")
		r.close()
		r.expect("kept")
		if !r.logged("level=ERROR") || !r.logged("is missing") {
			t.Errorf("crash %v: the loss is not in the log:\n%s", crash, &r.log)
		}
	}
}

// A restored backup has the same files, with the same IDs, as the node it was taken of.
func TestAShorterCopyOfAFileDoesNotPassForIt(t *testing.T) {
	r := newRig(t, fakeBucket(t))
	r.properties["hdfs.rollCount"] = "0"
	r.start().write("one")
	clone := newRig(t, r.bucket)
	clone.cipher = r.cipher
	clone.state, clone.staging = maps.Clone(r.state), filepath.Join(clone.staging, "copy")
	if err := os.CopyFS(clone.staging, os.DirFS(r.staging)); err != nil {
		t.Fatal(err)
	}
	clone.start().close()
	r.write("two")
	r.close()
	r.expect("one", "one", "two")
}

func TestAPanicInTheUploadOfAPartIsTheSinks(t *testing.T) {
	r := newRig(t, fakeBucket(t))
	panics := make(chan any, 1)
	r.onPanic = func(reason any, _ []byte) { panics <- reason }
	r.wrap = func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(q *http.Request) (*http.Response, error) {
			if q.URL.Query().Has("partNumber") {
				panic("planted")
			}
			return next.RoundTrip(q)
		})
	}
	r.start().write(large(), "rolls the file")
	if reason := <-panics; fmt.Sprint(reason) != "planted" {
		t.Errorf("the sink is restarted for %v, want the planted panic", reason)
	}
}

func TestADamagedStagingFileIsKeptAndNotUploaded(t *testing.T) {
	onBothStores(t, func(t *testing.T, b bucket) {
		r := newRig(t, b)
		r.cipher, r.properties["hdfs.rollCount"] = nil, "0"
		r.start().write("one")
		r.write("two")
		r.abandon()
		overwrite := func(content string) {
			f, err := os.OpenFile(filepath.Join(r.staging, names(t, r.staging)[0]), os.O_WRONLY, 0)
			if err == nil {
				_, err = f.WriteString(content)
			}
			if err := errors.Join(err, f.Close()); err != nil {
				t.Fatal(err)
			}
		}
		overwrite("one\ntwn\n")
		r.start().until("the sink reports the damage", func() bool { return strings.Contains(r.problem(), "fails its checksum") })
		r.abandon()
		overwrite("one\ntwo\n")
		r.start().close()
		r.expect("one", "two")
	})
}
