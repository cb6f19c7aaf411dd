package s3_test

import (
	"crypto/rand"
	"crypto/x509"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/backendtest"
	backend "github.com/sluicehq/sluice/actors/sink/internal/file/s3"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// crashing asks fault before each request and after its response.
func crashing(fault func() error) func(http.RoundTripper) http.RoundTripper {
	return func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			if fault() != nil {
				return nil, errNoRetry
			}
			response, err := next.RoundTrip(r)
			if err == nil && fault() != nil {
				_ = response.Body.Close()
				return nil, errNoRetry
			}
			return response, err
		})
	}
}

// errNoRetry is an error after which the client does not wait and retry.
var errNoRetry error = x509.UnknownAuthorityError{}

func (b bucket) destination(t *testing.T) backendtest.Destination {
	prefix, staging, cipher := rand.Text()+"/", t.TempDir(), suiteCipher(t)
	return backendtest.Destination{
		Dir: "/" + strings.TrimSuffix(prefix, "/"),
		Open: func(fault func() error) file.Open {
			return func(at file.Location) (file.Backend, error) {
				at.URL, at.StagingDir, at.StagingCipher = &url.URL{Scheme: "s3a", Host: s3test.Bucket}, staging, cipher
				config, err := s3.Configure(at.URL, nil, at.Timeout)
				if err != nil {
					return nil, err
				}
				config.WrapTransport = crashing(fault)
				return backend.OpenWith(at, config, 0)
			}
		},
		Files: func(t *testing.T) [][]byte {
			return slices.AppendSeq(backendtest.ReadFiles(t, stagedFiles(t, cipher, staging)), maps.Values(b.objects(t, prefix)))
		},
		Unpublished: func(t *testing.T) []string { return append(b.uploads(t, prefix), names(t, staging)...) },
		Break:       func(t *testing.T) func() { return sinktest.LimitFiles(t, 1000) },
	}
}

func names(t testing.TB, dir string) (all []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return all
}

func TestCrashSuite(t *testing.T) {
	tier.Long(t)
	onBothStores(t, func(t *testing.T, b bucket) {
		backendtest.Run(t, b.destination)
		t.Run("repack", func(t *testing.T) { backendtest.RepackAtEveryCall(t, b.destination, "hdfs", false) })
		t.Run("widen", func(t *testing.T) { backendtest.WidenAtEveryCall(t, b.destination, false) })
		t.Run("parquet", func(t *testing.T) { backendtest.ParquetCrashAtEveryCall(t, b.destination, "hdfs") })
	})
}
