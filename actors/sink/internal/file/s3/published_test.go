package s3_test

import (
	"crypto/rand"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/file/backendtest"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// lakeWith returns a running sink for plain JSON, whose one object has that record.
func lakeWith(t *testing.T, b bucket, body string) (r *rig, key string) {
	r = newRig(t, b)
	r.properties["serializer"], r.properties["serializer.compression"] = "parquet", "snappy"
	r.start().write(body)
	r.close()
	return r.start(), slices.Collect(maps.Keys(r.objects(t, r.prefix)))[0]
}

// expectDoubles closes the sink, and checks the column n.
func (r *rig) expectDoubles(want ...string) {
	r.t.Helper()
	r.close()
	got, types := backendtest.Values(r.t, slices.Collect(maps.Values(r.objects(r.t, r.prefix))), "n")
	if !slices.Equal(got, want) || !slices.Equal(types, []string{"double"}) {
		r.t.Errorf("n has %q of the types %q, want the doubles %q", got, types, want)
	}
	if uploads, staged := r.uploads(r.t, r.prefix), names(r.t, r.staging); len(uploads)+len(staged) > 0 {
		r.t.Errorf("left behind: uploads %q, staging files %q", uploads, staged)
	}
}

// A restored node must not upload the file again.
func TestALargeObjectIsRewrittenInPartsAndStillNamesItsFirstUpload(t *testing.T) {
	tier.Medium(t)
	onBothStores(t, func(t *testing.T, b bucket) {
		var noise strings.Builder
		for noise.Len() < s3.MinPartSize*3/2 {
			noise.WriteString(rand.Text())
		}
		r, key := lakeWith(t, b, `{"n":1,"noise":"`+noise.String()+`"}`)
		size := len(slices.Collect(maps.Values(r.objects(t, r.prefix)))[0])
		var owner atomic.Value
		r.setFault(func(w http.ResponseWriter, req *http.Request, next http.Handler) {
			if req.Method == http.MethodPost && req.URL.Query().Has("uploads") && strings.HasSuffix(req.URL.Path, key) {
				owner.Store(req.Header.Get("X-Amz-Meta-Sluice-Id"))
			}
			next.ServeHTTP(w, req)
		})
		r.write(`{"n":0.5}`)
		r.expectDoubles("0.5", "1")
		if got, _ := owner.Load().(string); !strings.HasSuffix(got, fmt.Sprint("-", size)) {
			t.Errorf("the upload's owner is %q, want one that ends in the first size, %d", got, size)
		}
	})
}

func TestAnObjectThatIsDeletedJustBeforeItsReplacementStaysAway(t *testing.T) {
	r, _ := lakeWith(t, fakeBucket(t), `{"n":1}`)
	r.setFault(func(w http.ResponseWriter, req *http.Request, next http.Handler) {
		if req.Method == http.MethodPut && req.Header.Get("If-Match") != "" {
			removal := req.Clone(req.Context())
			removal.Method, removal.Body = http.MethodDelete, http.NoBody
			removal.Header.Del("Content-Md5")
			next.ServeHTTP(httptest.NewRecorder(), removal)
		}
		next.ServeHTTP(w, req)
	})
	r.write(`{"n":0.5}`)
	r.expectDoubles("0.5")
}

func TestAStoreThatRefusesEveryIfMatchGetsAPlainWrite(t *testing.T) {
	r, _ := lakeWith(t, fakeBucket(t), `{"n":1}`)
	r.setFault(func(w http.ResponseWriter, req *http.Request, next http.Handler) {
		if req.Header.Get("If-Match") != "" {
			s3test.Refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
			return
		}
		next.ServeHTTP(w, req)
	})
	r.write(`{"n":0.5}`)
	r.expectDoubles("0.5", "1")
}

// A lifecycle rule archives the oldest objects, which each start looks at.
func TestAnArchivedObjectStopsOnlyTheRecordsThatNeedItsRewrite(t *testing.T) {
	r, key := lakeWith(t, fakeBucket(t), `{"n":1}`)
	r.setFault(func(w http.ResponseWriter, req *http.Request, next http.Handler) {
		if req.Method == http.MethodGet && strings.HasSuffix(req.URL.Path, key) {
			s3test.Refuse(w, http.StatusForbidden, "InvalidObjectState")
			return
		}
		next.ServeHTTP(w, req)
	})
	r.write(`{"n":2}`)
	r.write(`{"n":0.5}`)
	if want := []string{`{"n":0.5}`}; !slices.Equal(r.dead, want) {
		t.Errorf("the dead letters are %q, want %q", r.dead, want)
	}
}
