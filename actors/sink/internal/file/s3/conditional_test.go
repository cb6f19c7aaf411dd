package s3_test

import (
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

// hasPlainName is true of a file's key without a random part.
func hasPlainName(key string) bool {
	return strings.HasSuffix(key, ".txt") && !strings.Contains(path.Base(key), "-")
}

func TestNoObjectIsReplacedInAStoreThatIgnoresIfNoneMatch(t *testing.T) {
	tier.Medium(t)
	for method, event := range map[string]string{http.MethodPut: "small", http.MethodPost: large()} {
		b := fakeBucket(t)
		b.setFault(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if r.Method == method {
				r.Header.Del("If-None-Match")
			}
			server.ServeHTTP(w, r)
			if r.Method == http.MethodHead && hasPlainName(keyOf(r)) {
				b.put(t, keyOf(r), []byte("theirs"))
			}
		})
		r := newRig(t, b)
		r.probes = true
		r.start().write(event)
		r.close()
		r.expect("theirs", event)
	}
}

func TestNamesStayPlainInAStoreThatEnforcesIfNoneMatch(t *testing.T) {
	tier.Medium(t)
	onBothStores(t, func(t *testing.T, b bucket) {
		r, events := newRig(t, b), []string{"small", large()}
		r.probes = true
		r.start().write(events...)
		r.close()
		r.expect(events...)
		for key := range b.objects(t, r.prefix) {
			if !hasPlainName(key) {
				t.Errorf("the store has %s", key)
			}
		}
	})
}

func TestAFileIsUploadedThoughTheProbeIsDenied(t *testing.T) {
	b := fakeBucket(t)
	isProbe := func(r *http.Request) bool { return path.Base(r.URL.Path) == ".sluice-probe" }
	b.setFault(when(isProbe, refusing(http.StatusForbidden, "AccessDenied")))
	r := newRig(t, b)
	r.probes = true
	r.start().write("event")
	r.close()
	r.expect("event")
}
