package s3_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/client/s3"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
)

// The signature is botocore's for the same request at the time at which a bubble begins.
func TestAnotherServiceIsSignedAsTheAWSSDKDoes(t *testing.T) {
	s3test.Start(t).Use(t)
	synctest.Test(t, func(t *testing.T) {
		signer, err := s3.NewSigner("s3tables", "eu-west-1", hadoopconf.Of(map[string]string{
			"fs.s3a.access.key": "id", "fs.s3a.secret.key": "secret", "fs.s3a.session.token": "session",
		}))
		if err != nil {
			t.Fatal(err)
		}
		defer signer.Close()
		const target = "https://s3tables.eu-west-1.amazonaws.com/iceberg/v1/arn%3Aaws%3As3tables%3Abucket%2Fb/namespaces/a%1Fb?warehouse=x%3Ay%20z"
		r, _ := http.NewRequest(http.MethodPost, target, nil) // never sent
		r.Header.Set("Content-Type", "application/json")
		if err := signer.Sign(r, []byte("{}")); err != nil {
			t.Fatal(err)
		}
		const want = "Signature=91f4f03d5d8d01e98a708501c8616bb0b0fa59fc6c34260562a60aa1ef611de8"
		if got := r.Header.Get("Authorization"); !strings.HasSuffix(got, want) || r.URL.String() != target {
			t.Errorf("signed %s with %s, want the same URL and %s", r.URL, got, want)
		}
	})
}
