package s3_test

import (
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// bucket is the test's own access to the store that the AWS variables name.
type bucket struct {
	objects  func(t testing.TB, prefix string) map[string][]byte
	uploads  func(t testing.TB, prefix string) []string
	put      func(t testing.TB, key string, content []byte)
	setFault func(s3test.Fault)
}

func onBothStores(t *testing.T, test func(*testing.T, bucket)) {
	t.Run("fake", func(t *testing.T) { test(t, fakeBucket(t)) })
	t.Run("SeaweedFS", func(t *testing.T) { test(t, realBucket(t)) })
	t.Run("MinIO", func(t *testing.T) { test(t, minioBucket(t)) })
}

func fakeBucket(t *testing.T) bucket {
	server := s3test.Start(t)
	server.Use(t)
	return bucket{
		objects:  func(_ testing.TB, prefix string) map[string][]byte { return server.Objects(prefix) },
		uploads:  func(_ testing.TB, prefix string) []string { return server.Uploads(prefix) },
		put:      func(_ testing.TB, key string, content []byte) { server.Put(key, content) },
		setFault: server.SetFault,
	}
}

func usePeer(t testing.TB) *peers.S3 { return use(t, peers.StartS3(t)) }

func use(t testing.TB, peer *peers.S3) *peers.S3 {
	s3test.Isolate(t, peer.Endpoint)
	for _, variable := range peer.Env() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	return peer
}

func realBucket(t *testing.T) bucket {
	tier.Full(t)
	return proxied(t, usePeer(t))
}

func minioBucket(t *testing.T) bucket {
	tier.Full(t)
	return proxied(t, use(t, peers.StartMinIO(t)))
}

// proxied is a real store behind a proxy that injects the faults.
func proxied(t *testing.T, peer *peers.S3) bucket {
	front := s3test.Start(t)
	t.Setenv("AWS_ENDPOINT_URL_S3", front.URL)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: strings.TrimPrefix(peer.Endpoint, "http://")})
	proxy.Transport = &http.Transport{DisableKeepAlives: true} // the suite looks for leaked goroutines
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	setFault := func(fault s3test.Fault) {
		front.SetFault(func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
			if fault == nil {
				proxy.ServeHTTP(w, r)
			} else {
				fault(w, r, proxy)
			}
		})
	}
	setFault(nil)
	return bucket{objects: peer.Files, uploads: peer.Uploads, put: peer.Put, setFault: setFault}
}
